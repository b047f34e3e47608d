/** Corrupts one server's state so that only the comparison with other servers can detect it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { State } from '../../src/scheduler/state/core/state.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { openCurrentState } from '../../src/scheduler/storage/state-names.ts';
import { openSystemDisk } from '../../src/store/system-disk.ts';
import { Cluster } from '../helpers/cluster.ts';
import { type DevNode, metricOf, until } from '../helpers/dev-node.ts';

const JOBS = ['first', 'second', 'third'];
/** Servers compare their states every ten seconds. */
const COMPARISON_TIMEOUT_MS = 60_000;

test('a server whose state has diverged stops, and has the correct state after a restart', async (t) => {
  const cluster = await Cluster.start({});
  t.after(() => cluster.close());
  for (const name of JOBS) await putJob(cluster, name);
  const directory = cluster.servers.get('s3')?.directory ?? '';
  await cluster.stop('s3');
  await deleteJobNameRow(directory, 'second');

  // Send it no request: if a comparison fell due while it was down, it exits as soon as it has caught up.
  const diverged = await cluster.spawn('server', 's3');
  t.after(() => diverged.kill());
  let hasExited = false;
  void diverged.ended.then(() => {
    hasExited = true;
  });
  await untilWithWrites(cluster, 's3 has exited', async () => hasExited);
  const { code, error } = await diverged.ended;
  const recovered = await cluster.startServer('s3');

  assert.equal(code, 7, error);
  assert.match(
    error,
    /the state of this server is wrong: after entry \d+ it differed from the state of s[12] and s[12]/,
  );
  assert.match(recovered.log(), /cannot be used: after entry \d+ .* Rebuilding it from the local log/);
  await until('s3 has all jobs', async () => (/^first second third/.test(await jobsOf(recovered)) ? true : undefined));
  assert.equal((await recovered.call('GET', '/v1/jobs/second')).status, 200);
  const comparisons = (outcome: string) =>
    metricOf(recovered, `carillon_state_comparisons_total{outcome="${outcome}"}`);
  await untilWithWrites(cluster, 's3 has compared its state', async () => (await comparisons('equal')) >= 2);
  assert.equal(await comparisons('different'), 0);
});

/** Deletes a job's name row, and adjusts the row hash to match. */
async function deleteJobNameRow(directory: string, name: string): Promise<void> {
  const disk = await openSystemDisk(directory);
  const { storage } = await openCurrentState(disk);
  const state = new State(storage);
  const uid = state.get(keys.name(name));
  assert(uid !== undefined);
  state.delete(keys.name(name));
  await new Promise<void>((resolve, reject) => state.flush((error) => (error === null ? resolve() : reject(error))));
  await disk.close();
}

async function putJob(cluster: Cluster, name: string): Promise<void> {
  await cluster.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', command: 'true' }, status: 201 });
}

async function jobsOf(server: DevNode): Promise<string> {
  const { items } = await server.call('GET', '/v1/jobs');
  return items.map((job) => job['name']).join(' ');
}

/** Keeps writing while it waits, because the time in the Raft log advances only with new entries. */
async function untilWithWrites(cluster: Cluster, description: string, isTrue: () => Promise<boolean>): Promise<void> {
  let count = 0;
  await until(
    description,
    async () => {
      count += 1;
      if (count % 20 === 0) await putJob(cluster, 'z-tick');
      return (await isTrue()) ? true : undefined;
    },
    COMPARISON_TIMEOUT_MS,
  );
}
