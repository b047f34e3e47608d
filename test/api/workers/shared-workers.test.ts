/**
 * API tests of workers with several queues, workers that kill their handlers, and stalled workers. In the protocol,
 * `place` identifies the worker's server, and a heartbeat's `fence` identifies the newest task that the worker has
 * read.
 */
import assert from 'node:assert/strict';
import type { Member } from '../../../src/api/cluster/schemas.ts';
import type { WholeQueue } from '../../../src/api/queues/schemas.ts';
import type { WrittenWorkerAnswer } from '../../../src/api/workers/definitions.ts';
import type { AttemptSpec } from '../../../src/client/work/port.ts';
import { test } from '../../helpers/slow.ts';
import { WorkerCluster } from './worker-cluster.ts';

const IDENTITY = { worker: 'a'.repeat(32), jobs: ['a', 'b', 'c'] };

async function setup(worker: object, jobs: Readonly<Record<string, object>> = {}) {
  const fixture = await WorkerCluster.start();
  for (const name of IDENTITY.jobs)
    await fixture.call('POST', '/v1/jobs', { name, schedule: '@manually', executor: 'worker', ...jobs[name] });
  let place: string | null = null;
  let runningTasks: readonly AttemptSpec[] = [];
  let stall: string | undefined;
  const enqueue = async (job: string, count: number, run: object = {}): Promise<string[]> => {
    const response = await fixture.call('POST', `/v1/jobs/${job}/runs`, { runs: Array(count).fill(run) });
    return (response as { runs: { id: string }[] }).runs.map(({ id }) => id);
  };
  const poll = async (runs: readonly object[]): Promise<WrittenWorkerAnswer> => {
    const response = (await fixture.call('POST', '/v1/work', {
      ...IDENTITY,
      ...worker,
      place,
      runs,
      wait: '0s',
    })) as WrittenWorkerAnswer;
    place = response.place;
    await fixture.runFor(200);
    return response;
  };
  /** Finishes the worker's attempts, unless `ended` is false, and returns the next tasks. */
  const nextTasks = async (ended = true): Promise<readonly AttemptSpec[]> => {
    for (let tries = 0; tries < 50; tries += 1) {
      const { start } = await poll(runningTasks.map(({ execution }) => ({ execution, ended })));
      runningTasks = [...(ended ? [] : runningTasks), ...start];
      if (start.length > 0) return start;
    }
    return assert.fail('no task arrived');
  };
  /** Returns the queues of the next runs. */
  const queueOrder = async (count: number): Promise<string> => {
    const tasks: AttemptSpec[] = [];
    while (tasks.length < count) tasks.push(...(await nextTasks()));
    return tasks.map(({ job }) => job).join('');
  };
  const sendOnlyHeartbeats = async (seconds: number, fields: object): Promise<string | undefined> => {
    for (let second = 0; second < seconds; second += 1) {
      ({ stall } = (await fixture.call('POST', '/v1/work/heartbeat', { ...IDENTITY, place, stall, ...fields })) as {
        stall?: string;
      });
      await fixture.runFor(1_000);
    }
    return stall;
  };
  const outcomes = async (ids: readonly string[]) => (await fixture.summaries(ids)).map((run) => run.outcomes);
  return { fixture, enqueue, poll, nextTasks, queueOrder, sendOnlyHeartbeats, outcomes };
}

const countPerQueue = (order: string): number[] => IDENTITY.jobs.map((job) => order.split(job).length - 1);

test('a worker with strictly ordered queues empties earlier queues first, and returns to them when new runs arrive', {
  slow: true,
}, async () => {
  const { enqueue, queueOrder } = await setup({ ordered: true });
  for (const job of ['c', 'b', 'a']) await enqueue(job, 3);

  const first = await queueOrder(5);
  await enqueue('a', 2);

  assert.equal(first + (await queueOrder(6)), 'aaabbaabccc');
});

test("if a queue's runs cannot start, the worker's free slots go to later queues", { slow: true }, async () => {
  const { enqueue, queueOrder } = await setup({ ordered: true, slots: 6 }, { a: { tags: { gpu: 'yes' } } });
  await enqueue('c', 9);
  await enqueue('a', 9);
  for (const key of ['x', 'y']) await enqueue('b', 9, { concurrency_key: key });

  assert.deepEqual(countPerQueue(await queueOrder(6)), [0, 2, 4]);
});

test("runs from a worker's preferred queue still respect their concurrency limit and priority order", {
  slow: true,
}, async () => {
  const { fixture, enqueue, nextTasks } = await setup({ ordered: true, slots: 5 });
  await fixture.call('PUT', '/v1/limits/db?units=2');
  await fixture.call('POST', '/v1/jobs', { name: 'a', schedule: '@manually', executor: 'worker', limits: { db: 1 } });
  await enqueue('c', 9, { payload: 'last' });
  await enqueue('a', 9, { payload: 'low' });
  await enqueue('a', 1, { payload: 'high', priority: 9 });

  assert.deepEqual(
    (await nextTasks()).map(({ input }) => input),
    ['high', 'low', 'last', 'last', 'last'],
  );
});

for (const slots of [1, 7, 28])
  test(`a worker's queues share ${slots} slots in the ratio of their weights`, { slow: true }, async () => {
    const { enqueue, queueOrder } = await setup({ weights: { a: 2, c: 4 }, slots });
    for (const job of IDENTITY.jobs) await enqueue(job, 40);

    assert.deepEqual(countPerQueue(await queueOrder(28)), [8, 4, 16]);
  });

test('neither backfills nor enqueued runs are starved when the sum of the queue weights equals the length of the priority rotation', {
  slow: true,
}, async () => {
  const { fixture, enqueue, nextTasks } = await setup({ weights: { b: 4 } });
  await enqueue('a', 20);
  await enqueue('b', 80);
  for (let day = 10; day < 30; day += 1)
    await fixture.call('POST', '/v1/jobs/a/run?wait=false', { scheduled_at: `2020-01-${day}T00:00:00Z` });

  const tasks: AttemptSpec[] = [];
  while (tasks.length < 100) tasks.push(...(await nextTasks()));

  const areBackfills = tasks.filter(({ job }) => job === 'a').map((task) => task.scheduled_at !== null);
  assert.deepEqual([areBackfills.length, new Set(areBackfills.slice(2)).size], [20, 2]);
});

test('a weighted queue gets no extra share of a worker for the time during which it was empty', {
  slow: true,
}, async () => {
  const { enqueue, queueOrder } = await setup({ weights: { a: 1 } });
  await enqueue('b', 20);
  await queueOrder(10);

  await enqueue('a', 20);

  assert.equal(await queueOrder(6), 'aababa');
});

test('invalid queue weights are rejected', { slow: true }, async () => {
  for (const worker of [{ weights: { a: 0 } }, { weights: { d: 1 } }, { weights: [1] }, { weights: {}, ordered: true }])
    await assert.rejects((await setup(worker)).poll([]), /"code":"invalid"/);
});

test('if a worker can kill its handlers, a timed-out attempt keeps its slot for the grace period plus five seconds', {
  slow: true,
}, async () => {
  const { fixture, enqueue, nextTasks, outcomes } = await setup({ kills: true }, { a: { timeout: '1s', grace: '2s' } });
  const ids = await enqueue('a', 1);
  const [task] = await nextTasks();

  await fixture.runFor(7_000);
  const before = await outcomes(ids);
  await fixture.runFor(2_000);

  assert.deepEqual([task?.grace_ms, before, await outcomes(ids)], [2_000, [[null]], [['timed-out']]]);
});

test('a worker that sends only heartbeats is shown as stalled until it sends a full report', {
  slow: true,
}, async () => {
  const { fixture, poll, sendOnlyHeartbeats } = await setup({});
  const stalledFlags = async (): Promise<boolean[]> => {
    const { worker_list: workers } = (await fixture.call('GET', '/v1/queues/a')) as WholeQueue;
    return [workers, (await fixture.call('GET', '/v1/members')) as Member[]].map((all) =>
      all.some((item) => item.stalled),
    );
  };
  await poll([]);

  await sendOnlyHeartbeats(3, { fence: 0 });
  assert.deepEqual(await stalledFlags(), [false, false]);
  await sendOnlyHeartbeats(5, { fence: 0 });
  assert.deepEqual(await stalledFlags(), [true, true]);
  await poll([]);
  assert.deepEqual(await stalledFlags(), [false, false]);
});

test("a stalled worker's unread tasks are revoked once they expire, but its started tasks only if the worker gives them up", {
  slow: true,
}, async () => {
  const { enqueue, nextTasks, sendOnlyHeartbeats, outcomes } = await setup({ slots: 5 });
  const ids = await enqueue('a', 2);
  const fence = (await nextTasks()).at(-1)?.fence;
  ids.push(...(await enqueue('a', 1)));
  await nextTasks(false);

  await sendOnlyHeartbeats(6, { fence });
  assert.deepEqual(await outcomes(ids), [[null], [null], [null]]);
  await sendOnlyHeartbeats(30, { fence });
  assert.deepEqual(await outcomes(ids), [[null], [null], ['refused']]);
  await sendOnlyHeartbeats(1, { fence, hand_back: true });
  assert.deepEqual(await outcomes(ids), [['lost'], ['lost'], ['refused']]);
});

test('a delayed heartbeat from an earlier stall revokes no tasks', { slow: true }, async () => {
  const { enqueue, poll, nextTasks, sendOnlyHeartbeats, outcomes } = await setup({});
  await poll([]);
  const stall = await sendOnlyHeartbeats(8, { fence: 0 });
  const ids = await enqueue('a', 1);
  await nextTasks();

  await sendOnlyHeartbeats(30, { stall, fence: 0, hand_back: true });

  assert.deepEqual([typeof stall, await outcomes(ids)], ['string', [[null]]]);
});
