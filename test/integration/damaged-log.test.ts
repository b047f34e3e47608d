/** A single server has no peer to repair its log, so it must not discard the intact entries after a damaged one. */
import assert from 'node:assert/strict';
import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { segmentPath } from '../../src/store/system-segment.ts';
import { carillon, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';

/** Kills a server whose state is behind its log, and flips a bit in the entry of one job. */
async function withDamagedEntry(job: 'applied' | 'logged') {
  const first = await startDevNode();
  const { directory } = first;
  const save = async (node: typeof first, name: string): Promise<void> => {
    const body = { name, schedule: '@manually', command: `true ${name}` };
    assert.equal((await node.call('POST', '/v1/jobs', { body })).status, 201);
  };
  await save(first, 'applied');
  await first.stop();
  const older = await temporaryDirectory();
  await cp(join(directory, 'state'), older, { recursive: true });
  const second = await startDevNode({ directory });
  for (const name of ['logged', 'newest']) await save(second, name);
  await second.stop('SIGKILL');
  // The server may have flushed its state just before the kill.
  await rm(join(directory, 'state'), { recursive: true });
  await cp(older, join(directory, 'state'), { recursive: true });
  const file = segmentPath(join(directory, 'log.journal'), 1);
  const offset = (await readFile(file)).indexOf(`true ${job}`);
  assert.ok(offset > 0);
  const setByte = async (text: string) => writeFile(file, (await readFile(file)).fill(text, offset, offset + 1));
  await setByte('T');
  return { directory, repair: () => setByte('t') };
}

async function startWithAllJobs(directory: string): Promise<string> {
  const node = await startDevNode({ directory });
  const { items } = await node.call('GET', '/v1/jobs');
  await node.stop();
  assert.deepEqual(
    items.map(({ name }) => name),
    ['applied', 'logged', 'newest'],
  );
  return node.log();
}

test('a single server reports damage to an applied entry, and starts with every acknowledged write', async () => {
  const { directory } = await withDamagedEntry('applied');

  const logs = [await startWithAllJobs(directory), await startWithAllJobs(directory)] as const;

  assert.match(logs[0], /is broken in bytes .* Nothing that is still needed was lost/);
  assert.doesNotMatch(logs[1], /is broken/);
});

test('a single server that needs a damaged entry refuses to start each time, and loses nothing if the entry is repaired', async () => {
  const { directory, repair } = await withDamagedEntry('logged');

  for (let start = 0; start < 2; start += 1) {
    const { code, error } = await carillon(['dev', '--http-addr', '127.0.0.1:0', '--data-dir', directory]);
    assert.equal(code, 6, error);
    assert.match(error, /is broken in bytes[\s\S]*is missing.*The log has not been cut yet.*copy the data directory/);
  }

  await repair();
  await startWithAllJobs(directory);
});
