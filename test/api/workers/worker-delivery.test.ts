import assert from 'node:assert/strict';
import type { WorkContext } from '../../../src/client/work/handler.ts';
import { test } from '../../helpers/slow.ts';
import { type RunSummary, WorkerCluster, type WorkerProcess } from './worker-cluster.ts';

const AT_LEAST_ONCE = { retries: 1, on_lost: 'retry' };

function expectedRuns(count: number, state: string, ...outcomes: readonly string[]): readonly RunSummary[] {
  return Array.from({ length: count }, () => ({ state, outcomes }));
}

test('runs that arrive after an idle worker was killed are not assigned to it', async () => {
  const fixture = await WorkerCluster.start();
  const idleWorker = fixture.work(() => {});
  await fixture.runFor(3_000);

  void idleWorker.kill();
  await fixture.runFor(100);
  const ids = await fixture.enqueue(10);
  await fixture.runFor(1_000);

  assert.deepEqual(await fixture.summaries(ids), expectedRuns(10, 'pending'));
});

test('each run of a burst of schedules arrives with its own key, payload and scheduled time', {
  slow: true,
}, async () => {
  const fixture = await WorkerCluster.start({ targets: 1 });
  const seen: unknown[] = [];
  fixture.work((_process, input, context) =>
    seen.push([context.schedule_key, input, new Date(context.scheduled_at ?? 0).getUTCSeconds()]),
  );
  const keys = ['a', 'b"\\', 'c東京'];

  await fixture.call('PUT', '/v1/queues/mail/schedules', {
    schedules: keys.map((key, payload) => ({ key, payload, schedule: '20 * * * * *' })),
  });
  await fixture.until(() => seen.length === keys.length);

  assert.deepEqual(
    seen,
    keys.map((key, payload) => [key, payload, 20]),
  );
});

test('undelivered runs become pending again, and still execute under at-most-once', { slow: true }, async () => {
  const fixture = await WorkerCluster.start({ executor_config: { timeout: '2s' } });
  await stalledWorker(fixture);
  const ids = await fixture.enqueue(5);

  await fixture.runFor(17_000);
  assert.deepEqual(await fixture.summaries(ids), expectedRuns(5, 'pending', 'refused'));
  fixture.work(() => {});

  assert.deepEqual(await fixture.finished(ids), expectedRuns(5, 'succeeded', 'refused', 'succeeded'));
});

/** Registers a worker that then stops polling, with no open request. */
async function stalledWorker(fixture: WorkerCluster): Promise<void> {
  const call = { worker: 'a'.repeat(32), jobs: ['mail'], slots: 5 };
  const { place } = (await fixture.call('POST', '/v1/work', { ...call, wait: '0s' })) as { place: string };
  await fixture.call('POST', '/v1/work', { ...call, place, wait: '2s' });
}

test('a closing worker starts no new tasks, and in-flight tasks go to the next worker', async () => {
  const fixture = await WorkerCluster.start();
  const started: unknown[] = [];
  const closingWorker = fixture.work((_process, input) => started.push(input));
  await fixture.runFor(3_000);
  void closingWorker.block(1_000);
  const ids = await fixture.enqueue(3);

  void closingWorker.worker.close();
  await fixture.runFor(3_000);
  assert.deepEqual([started, await fixture.summaries(ids)], [[], expectedRuns(3, 'pending', 'refused')]);
  fixture.work(() => {});

  assert.deepEqual(await fixture.finished(ids), expectedRuns(3, 'succeeded', 'refused', 'succeeded'));
});

/** Closes a worker with a timeout while its handler hangs. The next worker fails once, then succeeds. */
async function closeWhileRunning(job: object): Promise<readonly RunSummary[]> {
  const fixture = await WorkerCluster.start(job);
  const ids = await fixture.enqueue(1);
  let signal: AbortSignal | undefined;
  const { worker } = fixture.work((_process, _input, context) => {
    signal = context.signal;
    return new Promise(() => {});
  });
  await fixture.until(() => signal !== undefined);
  let isClosed = false;
  void worker.close({ timeout: '3s' }).then(() => {
    isClosed = true;
  });
  await fixture.runFor(2_900);
  assert.deepEqual([signal?.aborted, isClosed], [false, false]);
  await fixture.runFor(600);
  assert.deepEqual([signal?.aborted, isClosed], [true, true]);
  fixture.work((_process, _input, { attempt, fail }) => attempt === 2 && fail('once'));
  return fixture.finished(ids);
}

test('when `close()` times out, the worker returns its running attempts to the queue without using up a retry', {
  slow: true,
}, async () => {
  assert.deepEqual(
    await closeWhileRunning(AT_LEAST_ONCE),
    expectedRuns(1, 'succeeded', 'cancelled', 'failed', 'succeeded'),
  );
});

test("an at-most-once attempt that is interrupted by the worker's `close()` is not retried", async () => {
  assert.deepEqual(await closeWhileRunning({}), expectedRuns(1, 'failed', 'failed'));
});

/** Eight runs take three seconds each. The first attempt of one of them blocks the event loop for 20 s. */
async function blockEventLoop(job: object, isAbortable: boolean, workers = 1): Promise<readonly RunSummary[]> {
  const fixture = await WorkerCluster.start(job);
  const ids = await fixture.enqueue(8);
  let started = 0;
  const handler = async (process: WorkerProcess, input: unknown, { signal, attempt }: WorkContext) => {
    started += 1;
    await process.sleep(1_000);
    if (input === 0 && attempt === 1) return process.block(20_000);
    for (let step = 0; step < 2; step += 1) await process.sleep(1_000, isAbortable ? signal : undefined);
  };
  fixture.work(handler);
  await fixture.until(() => started === 8);
  for (let count = 1; count < workers; count += 1) fixture.work(handler);
  return fixture.finished(ids);
}

test("with a long `lease`, attempts survive a worker's blocked event loop and are not moved to an idle worker", {
  slow: true,
}, async () => {
  const runs = await blockEventLoop({ ...AT_LEAST_ONCE, lease: '30s' }, true, 2);

  assert.deepEqual(runs, expectedRuns(8, 'succeeded', 'succeeded'));
});

test("at-most-once attempts survive a worker's blocked event loop only if the job sets `lease`", {
  slow: true,
}, async () => {
  assert.deepEqual(await blockEventLoop({ lease: '30s' }, true), expectedRuns(8, 'succeeded', 'succeeded'));
  assert.deepEqual(await blockEventLoop({}, true), expectedRuns(8, 'failed', 'lost'));
});

test('late results are accepted if no other attempt has started', { slow: true }, async () => {
  assert.deepEqual(await blockEventLoop(AT_LEAST_ONCE, false), expectedRuns(8, 'succeeded', 'succeeded'));
});

test('attempts that were aborted because of a blocked event loop run again', { slow: true }, async () => {
  const runs = await blockEventLoop(AT_LEAST_ONCE, true);

  assert.deepEqual(runs, [
    ...expectedRuns(1, 'succeeded', 'succeeded'),
    ...expectedRuns(7, 'succeeded', 'lost', 'succeeded'),
  ]);
});

test('a late result is ignored once another attempt has started', { slow: true }, async () => {
  assert.deepEqual(await blockEventLoop(AT_LEAST_ONCE, false, 2), expectedRuns(8, 'succeeded', 'lost', 'succeeded'));
});

test('a run that crashes its workers does not use up the retries of other runs on those workers', {
  slow: true,
}, async () => {
  const fixture = await WorkerCluster.start(AT_LEAST_ONCE);
  const ids = await fixture.enqueue(10);
  const handler = async (process: WorkerProcess, input: unknown): Promise<void> => {
    await process.sleep(input === 4 ? 500 : 2_000);
    if (input !== 4) return;
    void process.kill();
    fixture.work(handler);
    await new Promise(() => {});
  };

  fixture.work(handler);
  const runs = await fixture.finished(ids);

  assert.deepEqual(
    runs.map(({ state }) => state),
    ids.map((_, payload) => (payload === 4 ? 'failed' : 'succeeded')),
  );
  assert.equal(runs[4]?.outcomes.filter((outcome) => outcome === 'lost').length, 4);
});

test('at-most-once attempts that are lost together in a worker crash are not retried', async () => {
  const fixture = await WorkerCluster.start({ retries: 3 });
  const ids = await fixture.enqueue(3);

  fixture.work((process) => process.sleep(500).then(() => process.kill()));
  await fixture.runFor(3_000);
  fixture.work(() => {});
  await fixture.runFor(16_000);

  assert.deepEqual(await fixture.summaries(ids), expectedRuns(3, 'failed', 'lost'));
});

test('a snoozed run starts again after the delay, though its job has no retries', async () => {
  const fixture = await WorkerCluster.start();
  const ids = await fixture.enqueue(1);
  const startsMs: number[] = [];

  fixture.work((_process, _input, { snooze }) => startsMs.push(fixture.cluster.nowMs) < 3 && snooze('4s'));

  assert.deepEqual(await fixture.finished(ids), expectedRuns(1, 'succeeded', 'cancelled', 'cancelled', 'succeeded'));
  assert.equal(Math.floor(((startsMs[2] ?? 0) - (startsMs[0] ?? 0)) / 1_000), 8);
  const { error_count: errors } = (await fixture.call('GET', '/v1/jobs/mail')) as { error_count: number };
  assert.equal(errors, 0);
});

test('a `lease` that is too short to cover a long poll is rejected', async () => {
  await assert.rejects(WorkerCluster.start({ lease: '5s' }), /is below 15s/);
});
