/** A run's own `start_within` and `expires_in` on real servers: nothing stale reaches a handler, and nothing needs attention. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { PollingWorker, startQueue } from './polling-worker.ts';
import type { WorkerCluster } from './worker-cluster.ts';

const SLOW = { slow: true };
const HOUR_MS = 3_600_000;
const SENTENCE = /it expired: its first attempt did not start within its own start_within/;

const read = async (workers: WorkerCluster, path: string, field: string) =>
  at(await workers.call('GET', `/v1/${path}${path.includes('?') ? '&' : '?'}consistent=true`), field);

test('an expired run is explained and counted, and is no problem, failure or work to retry', SLOW, async () => {
  const { cluster: workers } = await startQueue();
  await workers.call('POST', '/v1/jobs', { name: 'child', parent_job: 'mail', command: 'true' });
  const runs = [{ payload: 1, start_within: '2s' }];
  const response = await workers.call('POST', '/v1/jobs/mail/runs', { runs });

  await workers.runFor(3_000);

  const run = `runs/${at(response, 'runs.0.id')}`;
  assert.deepEqual([await read(workers, run, 'state'), await read(workers, run, 'reason')], ['missed', 'expired']);
  assert.match(String(await read(workers, run, 'why')), SENTENCE);
  assert.equal(await read(workers, `batches/${at(response, 'batch')}`, 'missed'), 1);
  assert.deepEqual(
    [await read(workers, 'queues/mail', 'expired'), await read(workers, 'queues/mail', 'failed')],
    [1, 0],
  );
  for (const list of ['attention', 'failures', 'runs?phase=owed'])
    assert.deepEqual(await read(workers, list, 'items'), [], list);
  assert.deepEqual(at(await workers.call('POST', '/v1/runs/again?job=mail'), 'items'), []);
  assert.equal(at(await workers.call('POST', '/v1/runs/retry?job=mail'), 'changed'), 0);
  assert.equal(at(await workers.call('POST', '/v1/runs/retry?job=mail&phase=missed'), 'changed'), 1);
});

test('a worker that has stalled past the validity of a response is not offered its stale run again', SLOW, async () => {
  const queue = await startQueue({ lease: '1m' });
  const workers = queue.cluster;
  const started: unknown[] = [];
  const process = workers.work((_process, payload) => started.push(payload));
  await workers.runFor(1_000);
  const stall = process.block(30_000);

  const ids = await queue.enqueue([{ payload: 'stale', start_within: '5s' }, { payload: 'fresh' }]);
  await workers.cluster.settled(stall);

  const states = (await workers.finished(ids)).map(({ state }) => state);
  assert.deepEqual([states, started], [['missed', 'succeeded'], ['fresh']]);
});

test('a worker that was given a run, but polls too late, does not get it', SLOW, async () => {
  const queue = await startQueue();
  const worker = new PollingWorker(queue, { slots: 2 });
  await worker.poll();
  const ids = await queue.enqueue([{ start_within: '3s' }, { start_within: '1m' }]);

  await queue.cluster.runFor(5_000);
  await worker.drain();

  assert.deepEqual(await queue.summaries(ids), [
    { state: 'missed', outcomes: ['refused'] },
    { state: 'succeeded', outcomes: ['succeeded'] },
  ]);
});

test('a run that its worker hands back unstarted still expires', SLOW, async () => {
  const queue = await startQueue();
  const worker = new PollingWorker(queue, {});
  const ids = await queue.enqueue([{ start_within: '3s' }]);
  await worker.take();
  await queue.cluster.runFor(4_000);

  await worker.end({ hand_back: 'unstarted' });

  assert.equal((await worker.drain()).length, 1);
  assert.deepEqual(await queue.summaries(ids), [{ state: 'missed', outcomes: ['refused'] }]);
});

test('a run whose retry would be too late shows its expiry, its last error and its progress', SLOW, async () => {
  const queue = await startQueue();
  const worker = new PollingWorker(queue, {});
  const [id] = await queue.enqueue([{ expires_in: '1m', retries: 1, retry: { delay: '2m' } }]);

  await worker.end({ error: 'the provider is down', progress: { percent: 60, text: 'sending' } });

  assert.deepEqual(await queue.summaries([id as string]), [{ state: 'missed', outcomes: ['failed'] }]);
  const run = await queue.cluster.call('GET', `/v1/runs/${id}?consistent=true`);
  assert.match(String(at(run, 'why')), /^it expired: .* expires_in; last attempt: the provider is down$/);
  assert.equal(Date.parse(String(at(run, 'expires_at'))) - Date.parse(String(at(run, 'created_at'))), 60_000);
  assert.deepEqual(at(run, 'executions.0.progress'), { percent: 60, text: 'sending' });
});

test("a queue schedule's run that expires after an attempt counts as having run", SLOW, async () => {
  const queue = await startQueue();
  const workers = queue.cluster;
  const schedule = `@at ${new Date(workers.cluster.nowMs + 5_000).toISOString().replace(/\.\d+/, '')}`;
  await workers.call('PUT', '/v1/queues/mail/schedules', { schedules: [{ key: 'k', schedule, expires_in: '1m' }] });
  await workers.runFor(6_000);

  const { run } = await new PollingWorker(queue, {}).end({ snooze: '5m' });

  assert.deepEqual(await queue.summaries([run]), [{ state: 'missed', outcomes: ['cancelled'] }]);
  assert.equal(await read(workers, 'queues/mail/schedules/fires?key=k', 'items.0.outcome'), 'ran');
});

test('runs that went stale while the cluster was down do not start', SLOW, async () => {
  const queue = await startQueue();
  const { cluster } = queue.cluster;
  const stale = { start_within: '10m' };
  const ids = await queue.enqueue([
    stale,
    { ...stale, delay: '30m' },
    { ...stale, concurrency_key: 'a' },
    { start_within: '2h' },
  ]);

  cluster.crash(cluster.server);
  cluster.jump(HOUR_MS);
  await cluster.start();
  const received = await new PollingWorker(queue, { slots: 4 }).drain();

  assert.deepEqual(
    received.map(({ run }) => run),
    ids.slice(3),
  );
});

test("a queue schedule's run counts from its time plus jitter, also when it is enqueued late", SLOW, async () => {
  const queue = await startQueue();
  const workers = queue.cluster;
  const { cluster } = workers;
  const schedule = `@at ${new Date(cluster.nowMs + 10_000).toISOString().replace(/\.\d+/, '')}`;
  const late = `@at ${new Date(cluster.nowMs + HOUR_MS / 2).toISOString().replace(/\.\d+/, '')}`;
  const schedules = [
    { key: 'spread', schedule, jitter: '20s', start_within: '2s' },
    { key: 'stale', schedule: late, start_within: '10m' },
    { key: 'fresh', schedule: late, start_within: '40m' },
  ];
  await workers.call('PUT', '/v1/queues/mail/schedules', { schedules });
  const received: unknown[] = [];
  const first = workers.work((_process, _payload, context) => received.push(context.schedule_key));
  await workers.runFor(35_000);
  void first.kill();

  cluster.crash(cluster.server);
  cluster.jump(HOUR_MS);
  await cluster.start();
  workers.work((_process, _payload, context) => received.push(context.schedule_key));
  await workers.runFor(30_000);

  assert.deepEqual(received, ['spread', 'fresh']);
  assert.match(String(await read(workers, 'queues/mail/schedules/why?key=stale', 'answer')), SENTENCE);
  assert.deepEqual(await read(workers, 'attention', 'items'), []);
});
