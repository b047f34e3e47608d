/** An upgrade finds damage that 0.13.0 did not notice, on a single server whose log cannot rebuild the state. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import { alterStoredText } from '../helpers/damage/files.ts';
import { MARKER, recordingJob } from '../helpers/damage/supervised-cluster.ts';
import { carillon, type DevNodeOptions, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { releasedMain } from '../helpers/released-build.ts';
import { put, write } from '../suites/storage-calls.ts';

const HOLD = { CARILLON_HOLD_FEATURE_LEVEL: '13' };
const REFUSAL = /with 6.*does not match its checksum.*carillon backup FILE --jobs-only --data-dir/s;

async function releasedServer(): Promise<DevNodeOptions & { readonly directory: string }> {
  const directory = join(await temporaryDirectory(), 'data');
  const released = { directory, command: [process.execPath, await releasedMain('887c6b13')] } as const;
  const node = await startDevNode(released);
  await node.call('POST', '/v1/jobs', { body: recordingJob('pay', '/dev/null') });
  await node.stop();
  // Recovery discards the log, as compaction does on an older server.
  assert.equal((await carillon(['cluster', 'recover', '--data-dir', directory], HOLD)).code, 0);
  await assertHasJob(released);
  return released;
}

async function assertHasJob(options: DevNodeOptions): Promise<void> {
  const node = await startDevNode(options);
  assert.equal((await node.call('GET', '/v1/jobs/pay')).status, 200);
  await node.stop();
}

test('a rollback starts after the upgrade has refused a flipped bit', async () => {
  const released = await releasedServer();
  const { directory } = released;
  alterStoredText(directory, MARKER);

  await assert.rejects(startDevNode({ directory, environment: HOLD }), /with 6/);

  await assertHasJob(released);
});

test('after the first scrub has found a stale row, a rollback starts, and the jobs can be saved', async () => {
  const released = await releasedServer();
  const { directory } = released;
  const storage = await openLevelStorage(join(directory, 'state'));
  await write(storage, put('finished/zz/1', '[2,{"type":"finished","run":"s7"}]'));
  await storage.close();

  const upgraded = await startDevNode({ directory, environment: HOLD });
  await until(
    'the scrub stops it',
    async () => /the node stops: the state is damaged/.test(upgraded.log()) || undefined,
  );
  await upgraded.stop();

  await assertHasJob(released);
  await assert.rejects(startDevNode({ directory, environment: HOLD }), REFUSAL);
  const saved = await carillon(['backup', `${directory}.gz`, '--jobs-only', '--data-dir', directory]);
  assert.match(saved.error, /check the jobs/);
  const node = await startDevNode();
  assert.equal((await node.cli('restore', `${directory}.gz`, '--jobs-only')).code, 0);
  assert.equal((await node.call('GET', '/v1/jobs/pay')).status, 200);
  await node.stop();
});
