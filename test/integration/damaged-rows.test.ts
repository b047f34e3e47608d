/** A bit flips in a table file of a real server. */
import assert from 'node:assert/strict';
import { open, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { readStateNames, replaceWithEmptyState } from '../../src/scheduler/storage/state-names.ts';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import { openSystemDisk } from '../../src/store/system-disk.ts';
import { breakBlocks } from '../helpers/break-blocks.ts';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { scanRows, write } from '../suites/storage-calls.ts';

/** Has no repetition, so that compression leaves it as it is. */
const WORD = 'QZ8317XW';

/** Returns a restarted server, whose rows are in a table file and not in memory. */
async function restartedAfter(fill: (node: DevNode) => Promise<unknown>): Promise<DevNode> {
  const first = await startDevNode();
  await fill(first);
  await first.stop();
  return startDevNode({ directory: first.directory });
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

test('a command that was damaged after a clean shutdown is repaired before it runs', async () => {
  const body = { name: 'pay', schedule: '@manually', command: `echo ${WORD}` };
  const stopped = await restartedAfter((node) => node.call('POST', '/v1/jobs', { body }));
  await stopped.stop();
  await flipBit(stopped);

  const node = await startDevNode({ directory: stopped.directory });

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

test('a backup from a data directory omits a damaged job, and needs a stopped server', async () => {
  const file = join(await temporaryDirectory(), 'backup');
  const damaged = await restartedAfter(async (node) => {
    for (const [name, command] of Object.entries({ bad: `echo ${WORD}`, good: 'true' }))
      await node.call('POST', '/v1/jobs', { body: { name, command, schedule: '@manually' } });
  });
  const backUp = (...flags: string[]) => damaged.cli('backup', file, '--data-dir', damaged.directory, ...flags);
  assert.match((await backUp('--jobs-only')).error, /in use/);
  await damaged.stop();
  await flipBit(damaged);
  assert.match((await backUp()).error, /requires --jobs-only/);
  assert.match((await backUp('--jobs-only', '--data-dir', `${file}-typo`)).error, /not the data directory/);

  assert.match((await backUp('--jobs-only')).error, /is damaged, and was omitted/);

  const node = await startDevNode();
  const { code, error } = await node.cli('restore', file, '--jobs-only');
  const names = (await node.call('GET', '/v1/jobs')).items.map((job) => job['name']);
  assert.deepEqual([code, names], [0, ['good']], error);
  await node.stop();
});

test('a backup from a data directory saves the jobs around an unreadable block, and warns', async () => {
  const damaged = await restartedAfter(async (node) => {
    for (const name of ['a', 'b', 'c', 'd', 'e']) {
      // Each job fills a block.
      const command = `echo ${name === 'c' ? WORD : ''} ${name.repeat(5_000)}`;
      await node.call('POST', '/v1/jobs', { body: { name, command, schedule: '@manually' } });
    }
  });
  await damaged.stop();
  await breakBlocks(join(damaged.directory, 'state'), WORD);
  const file = join(await temporaryDirectory(), 'backup');

  const saved = await damaged.cli('backup', file, '--jobs-only', '--data-dir', damaged.directory);

  assert.match(saved.error, /part of the state is unreadable/);
  const node = await startDevNode();
  const { code, error } = await node.cli('restore', file, '--jobs-only');
  const names = (await node.call('GET', '/v1/jobs')).items.map((job) => job['name']);
  assert.deepEqual([code, names], [0, ['a', 'b', 'd', 'e']], error);
  await node.stop();
});

async function stoppedWithJob(): Promise<DevNode> {
  const node = await startDevNode();
  await node.call('POST', '/v1/jobs', { body: { name: 'pay', command: 'true', schedule: '@manually' } });
  await node.stop();
  return node;
}

/** Saves the only job of a stopped server, and returns the backup's path. */
async function saveJob(node: DevNode): Promise<string> {
  const folder = await temporaryDirectory();
  const { out, error } = await node.cli('backup', folder, '--jobs-only', '--data-dir', node.directory);
  assert.match(out + error, /1 job; jobs only/);
  return join(folder, ...(await readdir(folder)));
}

test('a backup from a data directory needs no intact node.json', async () => {
  const damaged = await stoppedWithJob();
  const { directory } = damaged;

  await writeFile(join(directory, 'node.json'), '{"format":');
  await saveJob(damaged);
  await assert.rejects(startDevNode({ directory }), /with 6.*carillon backup FILE --jobs-only --data-dir/s);
  await rm(join(directory, 'node.json'));
  const file = await saveJob(damaged);

  const node = await startDevNode();
  const { code, error } = await node.cli('restore', file, '--jobs-only');
  assert.deepEqual([code, (await node.call('GET', '/v1/jobs/pay')).status], [0, 200], error);
  await node.stop();
});

test('a backup from a data directory finds the state despite a damaged pointer file or an unfinished rebuild', async () => {
  const damaged = await stoppedWithJob();
  const pointer = join(damaged.directory, 'state-name');
  const disk = await openSystemDisk(damaged.directory);
  const { name } = await replaceWithEmptyState(disk, await readStateNames(disk));
  await disk.close();

  await saveJob(damaged);

  await rm(join(damaged.directory, name), { recursive: true });
  await writeFile(pointer, 'stXte');

  await saveJob(damaged);
});

test('a damaged token grants no access', async () => {
  const environment = { CARILLON_API_TOKEN: 't'.repeat(32) };
  const bearer = (token: unknown) => ({ headers: { Authorization: `Bearer ${token}` } });
  const first = await startDevNode({ environment });
  const admin = bearer(environment.CARILLON_API_TOKEN);
  const { body } = await first.call('POST', '/v1/tokens/reader', { ...admin, body: { role: 'viewer' } });
  assert.equal((await first.call('GET', '/v1/tokens', bearer(body['token']))).status, 403);
  await first.stop();
  const storage = await openLevelStorage(join(first.directory, 'state'));
  const rows = await scanRows(storage, { from: 'token', to: 'tokeo', limit: 10 });
  const { key, value } = rows.find((row) => Buffer.from(row.value).includes('"viewer"')) ?? assert.fail('no token');
  const altered = Buffer.from(Buffer.from(value).toString('latin1').replace('"viewer"', '"admin"'), 'latin1');
  await write(storage, { type: 'put', key, value: altered });
  await storage.close();

  const node = await startDevNode({ directory: first.directory, environment });
  const reply = await node.call('GET', '/v1/tokens', bearer(body['token'])).catch(() => undefined);

  assert.notEqual(reply?.status, 200);
  await until('the damage is logged', async () => /token.* does not match its checksum/.test(node.log()) || undefined);
  await node.stop();
});
