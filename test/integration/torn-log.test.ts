/** A single server starts by itself on a log that ends in zeros or in a torn write. So do earlier builds, after a kill. */
import assert from 'node:assert/strict';
import { cp, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { encodeRecord } from '../../src/store/segment-record.ts';
import { readSegment } from '../../src/store/segment-replay.ts';
import { segmentPath } from '../../src/store/system-segment.ts';
import { type DevNodeOptions, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { buildMutant } from '../helpers/mutant-build.ts';
import { LATEST_RELEASE_LEVEL, releasedMain } from '../helpers/released-build.ts';
import { changedSectors, withSectors } from '../store/torn-write.ts';

const logOf = (directory: string): string => join(directory, 'log.journal');

async function saveJobsAndKill(names: readonly string[], options: DevNodeOptions = {}): Promise<string> {
  const node = await startDevNode(options);
  for (const name of names) {
    const body = { name, schedule: '@manually', command: `true ${name} ${'x'.repeat(1_500)}` };
    assert.equal((await node.call('POST', '/v1/jobs', { body })).status, 201);
  }
  await node.stop('SIGKILL');
  return node.directory;
}

async function assertStartsWith(names: readonly string[], options: DevNodeOptions): Promise<void> {
  const node = await startDevNode(options);
  const { items } = await node.call('GET', '/v1/jobs');
  await node.stop();
  assert.deepEqual(
    items.map(({ name }) => name),
    names,
  );
  assert.doesNotMatch(node.log(), /damaged|is broken|cut short/);
}

async function copyOf(directory: string): Promise<string> {
  const copy = await temporaryDirectory();
  await cp(directory, copy, { recursive: true, filter: (path) => !/\.sock(et)?$/.test(path) });
  return copy;
}

async function assertEndsInZerosInLaterSegment(directory: string): Promise<void> {
  const newest = (await readdir(logOf(directory))).sort().at(-1) ?? '';
  assert.ok(Number.parseInt(newest, 10) > 1, newest);
  assert.equal((await readFile(join(logOf(directory), newest))).at(-1), 0);
}

test('a single server starts with every acknowledged write, whichever sectors of the next one were lost', async () => {
  const earlier = await saveJobsAndKill(['a']);
  const later = await saveJobsAndKill(['b', 'unacknowledged'], { directory: await copyOf(earlier) });
  const log = await readFile(segmentPath(logOf(later), 1));
  const offset = log.indexOf('true unacknowledged');
  const last = [...readSegment(log, 1)].find((part) => part.type === 'record' && part.record.end > offset);
  assert(offset > 0 && last?.type === 'record');
  const { sequence, previous, operations } = last.record;
  const before = log.subarray(0, last.start);
  const zeros = { type: 'put', key: 'zeros', value: Buffer.alloc(1_100) } as const;

  for (const [content, lostIndex] of [
    [operations, 0],
    [operations, 2],
    [operations, -1],
    [[...operations, zeros], 2],
  ] as const) {
    const after = Buffer.concat([before, encodeRecord(sequence, previous, content).bytes], log.length);
    const sectors = changedSectors(before, after);
    const kept = sectors.filter((sector) => sector !== sectors.at(lostIndex));
    // The state machine must not have seen the torn write.
    const directory = await copyOf(earlier);
    await cp(join(later, 'ballot'), join(directory, 'ballot'));
    await writeFile(segmentPath(logOf(directory), 1), withSectors(before, after, kept));

    await assertStartsWith(['a', 'b'], { directory });
  }
});

test('the latest release opens the log of a killed server, across a change of segment', async () => {
  const build = await buildMutant({
    file: 'store/system-journal.js',
    from: /const SEGMENT_BYTES = .*/,
    to: 'const SEGMENT_BYTES = 16384;',
  });
  const environment = { CARILLON_HOLD_FEATURE_LEVEL: `${LATEST_RELEASE_LEVEL}` };
  const names = [...'abcdefghij'];
  const directory = await saveJobsAndKill(names, { command: [process.execPath, join(build, 'main.js')], environment });
  await assertEndsInZerosInLaterSegment(directory);

  await assertStartsWith(names, { directory, command: [process.execPath, await releasedMain()], checksSchemas: false });
});
