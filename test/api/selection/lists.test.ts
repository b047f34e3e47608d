import assert from 'node:assert/strict';
import type { KeptFailures } from '../../../src/api/failures/schemas.ts';
import type { WholeQueue } from '../../../src/api/queues/schemas.ts';
import type { ChangedRuns } from '../../../src/api/selection/actions/schemas.ts';
import type { FoundRuns, RunPage } from '../../../src/api/selection/schemas.ts';
import { test } from '../../helpers/slow.ts';
import { type Queues, startQueues } from './resting-queues.ts';

const idsOf = (runs: readonly { readonly id: string }[]): string[] => runs.map(({ id }) => id);

async function pageOf({ call }: Queues, query: string): Promise<RunPage> {
  return (await call('GET', `/v1/runs/page?${query}`)) as RunPage;
}

for (const order of ['aging', 'strict'])
  test(`waiting runs are listed in the order in which they start, with ${order} priorities`, async () => {
    const queues = await startQueues();
    const { cluster, call, enqueue, find, attempts } = queues;
    await call('PUT', '/v1/queues/mail', { priority_order: order });
    // On several nodes, runs would not start in the order of their assignment.
    await call('POST', '/v1/nodes/a1/drain');
    await call('POST', '/v1/jobs/mail/pause');
    const wave = [0, 2, 0, 9, 1, 2].map((priority, at) => ({ priority, type: ['a', 'b/c', undefined][at % 3] }));
    for (const waitMs of [150_000, 1_000]) {
      await enqueue('mail', wave);
      await cluster.runFor(waitMs);
    }

    const found = idsOf(await find({ job: 'mail', phase: 'waiting', limit: '1' }));
    const pages = [0, 5, 10, 15].map((offset) => `job=mail&phase=waiting&limit=5&offset=${offset}`);
    const paged: RunPage[] = [];
    for (const query of pages) paged.push(await pageOf(queues, query));
    const sorted = await pageOf(queues, 'phase=active');
    await call('POST', '/v1/jobs/mail/resume');
    await cluster.runFor(5_000);

    const started = attempts.map(({ run }) => run);
    assert.equal(started.length, 12);
    assert.deepEqual(found, started);
    assert.deepEqual(idsOf(paged.flatMap(({ items }) => items)), started);
    assert.deepEqual(idsOf(sorted.items), started);
    assert.deepEqual(new Set(paged.map(({ total }) => total)), new Set([12]));
  });

test('runs behind a concurrency key follow the others, in the order of their turns', async () => {
  const { enqueue, find } = await startQueues();
  const { ids } = await enqueue('video', [...Array(4).fill({ concurrency_key: 'k' }), {}]);

  const found = await find({ job: 'video', phase: 'waiting', limit: '1' });

  assert.deepEqual(idsOf(found), [ids[0], ids[4], ids[1], ids[2], ids[3]]);
  assert.deepEqual(idsOf(await find({ phase: 'waiting', order: 'newest' })), ids.toReversed());
  await assert.rejects(find({ order: 'queue' }), /400 .*requires phase=waiting/);
});

test('a page orders runs of all phases as a queue, or by age across jobs', async () => {
  const queues = await startQueues();
  const ids: string[] = [];
  for (const [job, run] of [
    ['mail', { payload: 'apple' }],
    ['video', { delay: '2h' }],
    ['mail', { payload: 'declined', retries: 1 }],
    ['video', {}],
    ['mail', { payload: 'endless' }],
    ['mail', { payload: 'declined' }],
  ] as const) {
    ids.push(...(await queues.enqueue(job, [run])).ids);
    await queues.cluster.runFor(1_000);
  }

  const [queue, newest] = [await pageOf(queues, ''), await pageOf(queues, 'order=newest&offset=1&limit=2')];

  assert.deepEqual(
    queue.items.map(({ phase }) => phase),
    ['running', 'waiting', 'retrying', 'delayed', 'failed', 'succeeded'],
  );
  assert.deepEqual([idsOf(newest.items), newest.total], [[ids[4], ids[3]], 6]);
  assert.deepEqual(idsOf((await pageOf(queues, 'order=oldest')).items), ids);
  await assert.rejects(pageOf(queues, 'offset=100001'), /400 /);
});

test("a page of a queue's waiting runs reads no other run", async () => {
  const queues = await startQueues();
  await queues.enqueue('video', Array(300).fill({}));

  const { total, scanned } = await pageOf(queues, 'job=video&phase=waiting&offset=200&limit=10');

  assert.deepEqual({ total, scanned }, { total: 300, scanned: 10 });
});

test('a page beyond its payload budget still has all its runs', async () => {
  const queues = await startQueues();
  for (const size of [20, 20]) await queues.enqueue('video', Array(size).fill({ payload: 'x'.repeat(60_000) }));

  const { items } = await pageOf(queues, 'job=video&payloads=true');

  const withheld = items.filter(({ payload, payload_withheld }) => payload === undefined && payload_withheld);
  assert.deepEqual([items.length, withheld.length], [40, 5]);
});

test('a list with payloads has the results, without secrets for a viewer', async () => {
  const { cluster, enqueue, find, token } = await startQueues();
  await enqueue('mail', [{ payload: 'apple' }]);
  await cluster.runFor(1_000);
  const admin = await token('admin', { role: 'admin' });
  const viewer = await token('viewer', { role: 'viewer' }, admin);
  const resultOf = async (payloads: string, as: string) => (await find({ payloads }, as))[0]?.result;

  assert.deepEqual(await resultOf('true', admin), { receipt: 'paid', env: { TOKEN: 'swordfish' } });
  assert.deepEqual(await resultOf('true', viewer), { receipt: 'paid', env: { TOKEN: '***' } });
  assert.equal(await resultOf('false', admin), undefined);
});

test('lists, counts, failures and bulk actions take several types', async () => {
  const queues = await startQueues();
  const { cluster, call, enqueue, find, count } = queues;
  const types = ['a', 'b', 'c', undefined];
  for (const job of ['video', 'mail'])
    await enqueue(
      job,
      types.map((type) => ({ type, payload: 'declined' })),
    );
  await cluster.runFor(1_000);

  const waiting = await find({ phase: 'waiting', type: 'c,a' });

  assert.deepEqual(
    waiting.map(({ type }) => type),
    ['a', 'c'],
  );
  assert.equal((await count({ type: 'a,b' }))[0]?.count, 4);
  assert.equal((await pageOf(queues, 'job=video&phase=waiting&type=a,b&limit=1')).total, 2);
  assert.equal(((await call('GET', '/v1/runs?type=a,b')) as FoundRuns).items.length, 4);
  assert.equal(((await call('GET', '/v1/queues/mail/failures?type=a,b')) as KeptFailures).count, 2);
  assert.equal(((await call('POST', '/v1/runs/cancel?type=a,b')) as ChangedRuns).changed, 2);
});

test('a queue that does not exist yet is empty, and the response says so', async () => {
  const { call } = await startQueues();

  for (const [route, field] of [
    ['GET find', 'scanned'],
    ['GET page', 'total'],
    ['GET count', 'count'],
    ['POST cancel', 'matched'],
    ['POST retry', 'matched'],
  ] as const) {
    const [method = '', verb] = route.split(' ');
    const body = (await call(method, `/v1/runs/${verb}?job=new&since=1h`)) as Record<string, unknown>;
    assert.deepEqual([body[field], body['unknown_job']], [0, 'new'], route);
  }
  assert.equal(((await call('GET', '/v1/queues/new?missing=empty')) as WholeQueue).waiting, 0);
  assert.equal(((await call('GET', '/v1/queues/new/failures?missing=empty')) as KeptFailures).count, 0);
  await assert.rejects(call('GET', '/v1/queues/new'), /404 /);
  await assert.rejects(call('POST', '/v1/runs/delete?job=new&since=1h'), /404 /);
});

test('a scan whose job is deleted meanwhile fails instead of seeming complete', async () => {
  const { call, enqueue } = await startQueues();
  await enqueue('video', [{}, {}]);
  const { next } = (await call('GET', '/v1/runs/find?job=video&limit=1')) as FoundRuns;

  await call('DELETE', '/v1/jobs/video');

  await assert.rejects(call('GET', `/v1/runs/find?job=video&cursor=${next}`), /404 /);
});

test('a backlog without a worker has no time to drain, even if it has just shrunk', async () => {
  const { cluster, call, enqueue } = await startQueues();
  await enqueue('video', [{ type: 'a' }, { type: 'b' }]);
  await call('GET', '/v1/queues/video');
  await cluster.runFor(10_000);

  await call('POST', '/v1/runs/cancel?type=a');

  const { waiting, drain_ms: drainMs } = (await call('GET', '/v1/queues/video')) as WholeQueue;
  assert.deepEqual({ waiting, drainMs }, { waiting: 1, drainMs: null });
});
