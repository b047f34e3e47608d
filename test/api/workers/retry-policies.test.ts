/** Jitter, exact delays and a run's own retry policy, from a worker's report to the stored backoff. */
import assert from 'node:assert/strict';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import { test } from '../../helpers/slow.ts';
import { stateOf } from '../../sim/runtime/node-status.ts';
import { at } from '../http-transport.ts';
import { PollingWorker } from './polling-worker.ts';
import { WorkerCluster } from './worker-cluster.ts';

const SLOW = { slow: true };
const HOUR_MS = 3_600_000;

async function queueWith(fields: object, moreServers = 0) {
  const workers = new WorkerCluster({ moreServers });
  await workers.cluster.start();
  await workers.call('PUT', '/v1/queues/mail', fields);
  const enqueue = async (options: object): Promise<string> =>
    String(at(await workers.call('POST', '/v1/jobs/mail/run?wait=false', { payload: 1, ...options }), 'run.id'));
  const run = (id: string) => findRun(workers.cluster.state, id) ?? assert.fail(id);
  const backoffMinutes = (id: string): number =>
    Math.round(((run(id).wait?.fromMs ?? 0) - workers.cluster.nowMs) / 60_000);
  return { workers, enqueue, run, backoffMinutes, worker: new PollingWorker({ cluster: workers }, {}) };
}

test('1,000 runs that fail together are spread evenly by jitter, identically on three servers', SLOW, async (t) => {
  const { workers } = await queueWith({ retry: { delay: '1h', jitter: 0.5 } }, 2);
  const ids = await workers.enqueue(1_000);
  const worker = new PollingWorker({ cluster: workers }, { slots: 1_000 });
  await worker.take(1_000);
  const failedMs = workers.cluster.nowMs;

  worker.finish(1_000, { error: 'down' });
  await worker.poll();
  await workers.runFor(3_000);

  const [first = [], ...others] = workers.cluster.servers.map((server) =>
    ids.map((id) => (findRun(stateOf(server), id)?.wait?.fromMs ?? 0) - failedMs),
  );
  assert.deepEqual(others, [first, first]);
  assert.ok(first.every((delayMs) => delayMs >= HOUR_MS / 2 && delayMs <= HOUR_MS + 3_000));
  const binOf = (delayMs: number): number => Math.min(9, Math.floor((delayMs - HOUR_MS / 2) / (HOUR_MS / 20)));
  const bins = Array.from({ length: 10 }, (_, bin) => first.filter((delayMs) => binOf(delayMs) === bin).length);
  t.diagnostic(`runs in each tenth of the window: ${bins.join(' ')}`);
  // A bin has a standard deviation of 9.5.
  assert.ok(
    bins.every((count) => count >= 65 && count <= 135),
    bins.join(),
  );
});

test('a job without jitter, or with a jitter of 0, is stored and shown without it', SLOW, async () => {
  const { workers } = await queueWith({ retry: { jitter: 0.5 } });
  const retry = async () => at(await workers.call('GET', '/v1/jobs/mail?consistent=true'), 'retry') as object;
  const { jitter, ...plain } = (await retry()) as { jitter?: number };

  await workers.call('PUT', '/v1/queues/mail', { retry: { jitter: 0 } });

  assert.deepEqual([jitter, await retry()], [0.5, plain]);
});

test("a handler's delay is a minimum unless it is exact, and an exact delay uses a retry", SLOW, async () => {
  const { enqueue, run, backoffMinutes, worker } = await queueWith({ retry: { delay: '1h', jitter: 0.1 } });

  const [minimum, longer, exact] = [await enqueue({}), await enqueue({}), await enqueue({})];
  await worker.end({ error: 'busy', retry: '5m', exact: false });
  await worker.end({ error: 'busy', retry: '2h' });
  await worker.end({ error: 'busy', retry: '5m', exact: true });
  const last = await enqueue({ retries: 0 });
  await worker.end({ error: 'busy', retry: '5m', exact: true });

  assert.ok(backoffMinutes(minimum) >= 54);
  assert.deepEqual([backoffMinutes(longer), backoffMinutes(exact), run(exact).wait?.tries], [120, 5, 1]);
  assert.equal(run(last).phase, 'failed');
});

test('exact is refused without a duration', SLOW, async () => {
  const { enqueue, worker } = await queueWith({});
  await enqueue({});
  const { execution } = await worker.take();

  for (const fields of [{ exact: true }, { exact: true, retry: false }, { exact: 'yes', retry: '1m' }]) {
    worker.fields = { runs: [{ execution, ended: true, error: 'busy', ...fields }] };

    await assert.rejects(worker.poll(), /runs\[0\]\.exact/);
  }
});

test("each part of a run's retry replaces that of its job, whose other parts follow an edit", SLOW, async () => {
  const { workers, enqueue, backoffMinutes, worker } = await queueWith({ retry: { max_delay: '1m', jitter: 1 } });
  const id = await enqueue({ retry: { delay: '10m', jitter: 0 } });
  const backoffs: number[] = [];

  for (const retry of [{ delay: '1s', factor: 3, max_delay: '2h' }, { factor: 2 }, {}]) {
    await worker.end({ error: 'down' });
    backoffs.push(backoffMinutes(id));
    await workers.call('PUT', '/v1/queues/mail', { retry });
    await workers.call('POST', `/v1/runs/${id}/now`);
  }

  assert.deepEqual(backoffs, [10, 30, 40]);
});

test(
  'a run that retries only lost attempts is repeated after a deploy and a crash, and not after a failure',
  SLOW,
  async () => {
    const { workers, enqueue, run, worker } = await queueWith({ retries: 0, on_lost: 'fail' });
    const id = await enqueue({ retries: 1, retry: { on: ['lost'] } });
    const other = await enqueue({ retries: 1, retry: { on: ['lost'] }, delay: '1h' });

    const deployed = await worker.end({ hand_back: 'shutdown' });
    const crashed = await worker.take();
    await workers.until(() => run(id).wait?.tries === 1);
    const next = new PollingWorker({ cluster: workers }, {});
    const repeated = await next.end({});
    await workers.call('POST', `/v1/runs/${other}/now`);
    await next.end({ error: 'no' });

    assert.deepEqual(
      [deployed, crashed, repeated].map((task) => [task.again, task.last_attempt, task.retries_used]),
      [
        [true, true, undefined],
        [true, true, undefined],
        [false, true, 1],
      ],
    );
    assert.deepEqual([run(id).phase, run(other).phase, run(other).attempts], ['succeeded', 'failed', 1]);
  },
);

test("a run whose retry.on omits lost is not repeated, despite its queue's on_lost, and says why", SLOW, async () => {
  const { workers, enqueue, run, worker } = await queueWith({});
  const id = await enqueue({ retry: { on: ['failed'] } });

  const task = await worker.take();
  await workers.until(() => run(id).phase === 'failed');

  assert.equal(task.again, false);
  const shown = await workers.call('GET', `/v1/runs/${id}?consistent=true`);
  assert.match(String(at(shown, 'why')), /only if retry.on names lost/);
});
