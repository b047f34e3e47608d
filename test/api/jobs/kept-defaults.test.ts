/** A save that omits `targets: all` keeps it, even if its server has read an outdated version. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Submission } from '../../../src/scheduler/state/model/intent.ts';
import { at, setup } from '../http-transport.ts';
import { type ApiRequest, VirtualCluster } from '../virtual-cluster.ts';

const JOB = { name: 'report', schedule: '@manually', command: 'true' };
const CREATE = { method: 'POST', url: '/v1/jobs', body: { ...JOB, targets: 'all' } };
const SAVE = { method: 'POST', url: '/v1/jobs', body: { ...JOB, displayname: 'saved again' } };

const KEPT = ['saved again', 'all'];

/** Returns the stored fields that the save must set or keep. */
async function savedFields(cluster: VirtualCluster): Promise<readonly unknown[]> {
  const [job] = await cluster.send([{ method: 'GET', url: '/v1/jobs/report?consistent=true' }]);
  return ['displayname', 'targets'].map((field) => at(job?.json, field));
}

function otherJobs(count: number): readonly object[] {
  return Array.from({ length: count }, (_, index) => ({ ...JOB, name: `other-${index}` }));
}

function putList(body: readonly object[]): ApiRequest {
  return { method: 'PUT', url: '/v1/jobs', body, headers: { 'Idempotency-Key': 'list' } };
}

function outcomesOf(list: unknown): readonly unknown[] {
  assert.ok(Array.isArray(list), JSON.stringify(list));
  return list.map((item) => at(item, 'outcome'));
}

test('a leader that was replaced during a stall keeps the targets of a job that it has not seen', async () => {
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

  assert.equal(saved?.status, 201);
  assert.deepEqual(await savedFields(cluster), KEPT);
});

test('a save keeps the targets that a concurrent request has just set', async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();

  const [, saved] = await cluster.send([CREATE, SAVE]);

  assert.equal(saved?.status, 201);
  assert.deepEqual(await savedFields(cluster), KEPT);
});

test('a save with If-None-Match fails its precondition if a concurrent request creates the job', async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();

  const [, saved] = await cluster.send([CREATE, { ...SAVE, headers: { 'If-None-Match': '*' } }]);

  assert.deepEqual([saved?.status, at(saved?.json, 'job.targets')], [412, 'all']);
});

test('a list keeps the targets that a concurrent request sets while the list is in the log', async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  // The list is prepared and checked before the creation is applied, and is applied after it.
  const [, saved] = await cluster.send([putList([CREATE.body]), { ...putList([SAVE.body]), headers: {} }]);

  assert.deepEqual(outcomesOf(saved?.json), ['changed']);
  assert.deepEqual(await savedFields(cluster), KEPT);
});

for (const rivals of [1, 8])
  test(`a list keeps the targets of ${rivals} of its jobs that another client creates one by one`, async (t) => {
    const cluster = new VirtualCluster(1);
    await cluster.start();
    const { backend, system } = cluster.server.running ?? assert.fail();
    assert.ok(backend);
    const other = setup({ backend, clock: system.clock });
    const jobs = [SAVE.body, ...otherJobs(50)];
    const toCreate = jobs.slice(0, rivals);
    const submit = backend.submit.bind(backend);
    t.mock.method(backend, 'submit', async (submission: Submission) => {
      const job = submission.intent.type === 'put-jobs' ? toCreate.shift() : undefined;
      if (job !== undefined) await other.call('POST', '/v1/jobs', { ...job, targets: 'all', retries: 1 });
      return submit(submission);
    });

    const [saved] = await cluster.send([putList(jobs)]);

    // The first batch is tried at most five times, and its jobs are then saved individually.
    const raced = Math.min(rivals, 5);
    assert.deepEqual(outcomesOf(saved?.json), [...Array(raced).fill('changed'), ...Array(51 - raced).fill('created')]);
    assert.equal(at(saved?.json, `${raced - 1}.job.targets`), 'all');
    assert.deepEqual(await savedFields(cluster), KEPT);
  });

test('concurrent requests for one queue both succeed, although only one specifies targets', async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const put = (body: object): ApiRequest => ({ method: 'PUT', url: '/v1/queues/mail', body });

  const replies = await cluster.send([put({ targets: 'all' }), put({ retries: 7 })]);

  assert.deepEqual(
    replies.map(({ json }) => at(json, 'outcome')),
    ['created', 'updated'],
  );
});
