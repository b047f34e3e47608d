import assert from 'node:assert/strict';
import type { QueuePeriod } from '../../../src/api/queues/schemas.ts';
import { activityPeriod, readActivity } from '../../../src/api/state/queue-activity.ts';
import { test } from '../../helpers/slow.ts';
import { Machine, MINUTE_MS } from '../../scheduler/machine.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const HOUR_MS = 60 * MINUTE_MS;
const QUEUE = { executor: 'worker', executorConfig: null };

test("a new queue's run counts, errors and latency are still available after a crash and twelve hours of downtime", async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const call = async (method: string, url: string, body?: unknown) => {
    const [reply] = await cluster.send([{ method, url, body }]);
    assert.ok(reply !== undefined && reply.status < 300, reply?.text);
    return reply.json;
  };
  let attempts = 0;
  cluster.fateOf = () => ({ runMs: 2_000, outcome: ++attempts === 1 ? 'failed' : 'succeeded', outputBytes: 0 });
  await call('PUT', '/v1/queues/mail', { executor: 'shell', command: 'true', retries: 0 });
  await call('POST', '/v1/jobs/mail/runs', { runs: [...Array(3).fill({ concurrency_key: 'ann' }), { delay: '10s' }] });
  await cluster.runFor(15_000);

  cluster.crash(cluster.server);
  cluster.jump(12 * HOUR_MS);
  await cluster.start();
  const { summary, items, step_ms: stepMs } = (await call('GET', '/v1/queues/mail/history')) as QueuePeriod;

  assert.ok(summary !== null);
  assert.deepEqual([summary.enqueued, summary.finished, summary.failed_attempts, summary.delayed], [4, 4, 1, 1]);
  const latencies = [summary.max_wait_ms, summary.mean_duration_ms];
  assert.deepEqual(
    latencies.map((ms) => Math.round(Number(ms) / 1_000)),
    [4, 2],
  );
  assert.deepEqual([stepMs, items.length, items[0]?.in_per_minute, items[1]?.waiting], [10 * MINUTE_MS, 73, 0.4, 0]);
});

function activityKeys(machine: Machine): readonly string[] {
  return [...machine.rows().keys()].filter((key) => key.startsWith('activity/'));
}

test('queue activity matches the enqueued runs at every time resolution, and uses a bounded number of rows that are deleted with the job', {
  slow: true,
}, () => {
  const machine = new Machine();
  const uid = machine.put(QUEUE);
  const times: number[] = [];
  for (let index = 0; index < 1_200; index += 1) {
    machine.nowMs += [1_000, 70_000, 7 * MINUTE_MS, 131 * MINUTE_MS, 0][index % 5] as number;
    machine.submit({ type: 'run-job', name: 'job' });
    times.push(machine.nowMs);
  }
  const enqueuedBefore = (atMs: number): number => times.filter((ms) => ms < atMs).length;

  for (const [hours, points, length] of [
    [3, 400, 181],
    [48, 400, 289],
    [999, 400, 337],
    [24, 30, 25],
    [3, 40, 37],
  ] as const) {
    const period = activityPeriod(machine.nowMs - hours * HOUR_MS, machine.nowMs, points, machine.nowMs);
    const intervals = readActivity(machine.state, uid, period);
    assert.equal(intervals.length, length);
    for (const [atMs, , [waiting], [enqueued]] of intervals) {
      const total = enqueuedBefore(atMs + period.stepMs);
      assert.deepEqual([waiting, enqueued], [total, total - enqueuedBefore(atMs)], `${hours} h, at ${atMs}`);
    }
  }
  assert.equal(activityKeys(machine).length, 71);
  machine.submit({ type: 'delete-job', name: 'job' });
  assert.deepEqual(activityKeys(machine), []);
});

test('no activity is stored for an idle queue or a scheduled job', () => {
  const machine = new Machine();

  machine.put({ ...QUEUE, name: 'idle' });
  machine.put({ schedule: '@daily' }, true);

  assert.deepEqual(activityKeys(machine), []);
});
