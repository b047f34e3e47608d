/** A save that omits `defaults` keeps those of the job, even if its server has read an outdated version. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at, setup } from '../http-transport.ts';
import { type ApiRequest, VirtualCluster } from '../virtual-cluster.ts';

const JOB = { name: 'report', schedule: '@manually', command: 'true' };
const CREATE = { method: 'POST', url: '/v1/jobs', body: { ...JOB, defaults: 2027 } };
const SAVE = { method: 'POST', url: '/v1/jobs', body: { ...JOB, displayname: 'saved again' } };

/** Repeats a save that was refused as `overloaded`, and returns the fields that it must keep or set. */
async function savedFields(cluster: VirtualCluster, status: number | undefined): Promise<readonly unknown[]> {
  if (status === 429) await cluster.send([SAVE]);
  const read: ApiRequest = { method: 'GET', url: '/v1/jobs/report?consistent=true' };
  const [job] = await cluster.send([read]);
  return ['displayname', 'defaults', 'targets'].map((field) => at(job?.json, field));
}

test('a leader that was replaced during a stall keeps the defaults of a job that it has not seen', async () => {
  const cluster = new VirtualCluster(1, { moreServers: 2 });
  await cluster.start();
  const { backend, system } = cluster.servers.find((node) => node !== cluster.server)?.running ?? assert.fail();
  const other = setup({ backend: backend ?? assert.fail(), clock: system.clock });
  const resume = cluster.server.block('process') ?? assert.fail();
  await cluster.runFor(5_000);
  assert.equal((await cluster.settled(other.call(CREATE.method, CREATE.url, CREATE.body))).status, 201);

  // The request is the first thing that the old leader handles after its stall.
  system.clock.after(100, resume);
  const [saved] = await cluster.send([SAVE]);

  assert.deepEqual(await savedFields(cluster, saved?.status), ['saved again', 2027, 1]);
});

test('a save keeps the defaults that a concurrent request has just set', async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();

  const [, saved] = await cluster.send([CREATE, SAVE]);

  assert.deepEqual(await savedFields(cluster, saved?.status), ['saved again', 2027, 1]);
});

test('concurrent requests for one queue both succeed, although only one specifies defaults', async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const put = (body: object): ApiRequest => ({ method: 'PUT', url: '/v1/queues/mail', body });

  const replies = await cluster.send([put({ defaults: 2027 }), put({ retries: 7 })]);

  assert.deepEqual(
    replies.map(({ json }) => at(json, 'outcome')),
    ['created', 'updated'],
  );
});
