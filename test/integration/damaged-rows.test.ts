/** A bit flips in a table file of a real server. */
import assert from 'node:assert/strict';
import { open, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';

/** Has no repetition, so that compression leaves it as it is. */
const WORD = 'QZ8317XW';

/** Returns a restarted server, whose rows are in a table file and not in memory. */
async function restartedAfter(fill: (node: DevNode) => Promise<unknown>, environment = {}): Promise<DevNode> {
  const first = await startDevNode({ environment });
  await fill(first);
  await first.stop();
  return startDevNode({ directory: first.directory, environment });
}

async function flipBit({ directory }: DevNode): Promise<void> {
  const [table = ''] = (await readdir(join(directory, 'state'))).filter((name) => name.endsWith('.ldb'));
  const file = await open(join(directory, 'state', table), 'r+');
  const bytes = await file.readFile();
  assert.ok(bytes.includes(WORD));
  for (let at = bytes.indexOf(WORD); at >= 0; at = bytes.indexOf(WORD, at + 1)) await file.write('9', at + 2);
  await file.close();
}

/** The other runs keep the word in a block that no other read brings into LevelDB's cache. */
async function enqueue(node: DevNode): Promise<void> {
  await node.call('POST', '/v1/jobs', { body: { name: 'mail', schedule: '@manually', executor: 'worker' } });
  const runs = Array.from({ length: 200 }, (_, at) => ({ payload: at === 100 ? WORD : at }));
  assert.ok((await node.call('POST', '/v1/jobs/mail/runs', { body: { runs } })).status < 300);
}

test('a command that was damaged after a clean shutdown is repaired before it runs, also while the level is held', async () => {
  const environment = { CARILLON_HOLD_FEATURE_LEVEL: '13' };
  const body = { name: 'pay', schedule: '@manually', command: `echo ${WORD}` };
  const stopped = await restartedAfter((node) => node.call('POST', '/v1/jobs', { body }), environment);
  assert.equal((await stopped.call('GET', '/v1/cluster')).body['feature_level'], 13);
  await stopped.stop();
  await flipBit(stopped);

  const node = await startDevNode({ directory: stopped.directory, environment });

  assert.match((await node.cli('job', 'run', 'pay')).out, new RegExp(WORD));
  assert.match(node.log(), /does not match its checksum/);
  await node.stop();
});

test('a payload that is damaged while the server runs is reported, and replaces no backup', async () => {
  const folder = await temporaryDirectory();
  await writeFile(join(folder, 'backup'), 'good');
  const node = await restartedAfter(enqueue);
  await flipBit(node);

  const { code, error } = await node.cli('backup', join(folder, 'backup'), '--force');

  assert.notEqual(code, 0, error);
  assert.deepEqual([await readdir(folder), await readFile(join(folder, 'backup'), 'utf8')], [['backup'], 'good']);
  await until('the damage is logged', async () => /run\/.* does not match its checksum/.test(node.log()) || undefined);
  await node.stop();
});
