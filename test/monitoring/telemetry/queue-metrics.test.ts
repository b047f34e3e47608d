import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { Backend } from '../../../src/api/backend.ts';
import { warningsOf } from '../../../src/api/health-checks.ts';
import { QueueReader } from '../../../src/api/queues/list-queues.ts';
import { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { JobEntries } from '../../../src/api/state/job-entry.ts';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { refreshQueueMetrics } from '../../../src/monitoring/telemetry/queue-metrics.ts';
import { patchStatus } from '../../../src/scheduler/state/core/apply-context.ts';
import { storageOf } from '../../api/machine-disk.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { Machine, MINUTE_MS, NOON_MS } from '../../scheduler/machine.ts';

/** Queues `idle` and `mail`, a manual job `plain` and a scheduled job `cron`. No node takes their runs. */
function setup() {
  const machine = new Machine();
  const queue = { schedule: '@manually', executor: 'worker', executorConfig: null, targets: 1 };
  const uids = [
    ...['idle', 'mail'].map((name) => machine.put({ ...queue, name, maxBacklog: 100 })),
    machine.put({ name: 'plain', schedule: '@manually' }),
    machine.put({ name: 'cron', schedule: '@yearly' }),
  ];
  const clock = new VirtualClock(NOON_MS);
  const reader = new DiskReader(() => storageOf(machine));
  const queues = new QueueReader(reader, clock);
  const jobs = () => {
    const entries = new JobEntries(reader);
    for (const uid of uids) entries.read(uid);
    return entries.all.values();
  };
  const backend = {
    queues: { list: (filter: Parameters<Backend['queues']['list']>[0]) => queues.list(jobs(), filter) },
    cluster: { loggedMs: () => machine.state.meta.loggedMs },
  } as unknown as Backend;
  const metrics = createPromMetrics();
  return {
    machine,
    queues,
    uids,
    watch: () => queues.watch(async () => jobs()),
    names: async () =>
      (await backend.queues.list({ metadata: {}, text: '', sort: 'name', start: 0, end: 9 })).items.map(
        ({ job }) => job.job.name,
      ),
    enqueue(name: string, count: number) {
      machine.submit({ type: 'run-jobs', name, isLast: true, runs: Array.from({ length: count }, () => ({})) });
    },
    /** Lets the sampler run until the clock has advanced at least this far. */
    async advance(ms: number) {
      for (const untilMs = clock.now() + ms; clock.now() < untilMs; await turn()) {
        await turn();
        clock.runNext();
      }
      machine.nowMs = Math.round(clock.now());
    },
    async scrape(queuesMax: number, isLeader = true) {
      await refreshQueueMetrics({ backend, clock, metrics, queuesMax, isLeader: () => isLeader });
      return (await metrics.text()).split('\n').filter((line) => line.startsWith('carillon_queue'));
    },
  };
}

test('worker jobs are always listed as queues, and other jobs while they have a backlog', async () => {
  const { enqueue, names } = setup();
  const before = await names();

  enqueue('plain', 1);
  enqueue('cron', 1);

  assert.deepEqual(before, ['idle', 'mail']);
  assert.deepEqual(await names(), ['cron', 'idle', 'mail', 'plain']);
});

test('the leader exports metrics for the busiest queues and a count of omitted queues, ignoring jobs that only run on a schedule', async () => {
  const { machine, enqueue, scrape } = setup();
  machine.node('w1', { executors: ['worker mail'], slots: 0 });
  enqueue('mail', 3);
  enqueue('plain', 1);
  enqueue('cron', 5);

  const lines = await scrape(2);

  assert.deepEqual(
    new Set(lines.flatMap((line) => /job_name="(\w+)"/.exec(line)?.[1] ?? [])),
    new Set(['mail', 'plain']),
  );
  for (const line of [
    'carillon_queue_runs{job_name="mail",state="waiting"} 3',
    'carillon_queue_enqueued_total{job_name="mail"} 3',
    'carillon_queue_workers{job_name="mail"} 1',
    'carillon_queue_max_backlog{job_name="mail"} 100',
    'carillon_queues_omitted 1',
  ])
    assert.ok(lines.includes(line), line);
  assert.deepEqual(await scrape(2, false), ['carillon_queues_omitted 0']);
});

test('a queue has rates and a history before it is first queried', async () => {
  const { queues, uids, watch, enqueue, advance } = setup();
  watch();
  await advance(MINUTE_MS);

  enqueue('mail', 30);
  await advance(MINUTE_MS / 2);

  const { flow, history = [] } = (await queues.get(uids[1] ?? '')) ?? {};
  queues.close();
  assert.deepEqual([flow?.inPerMinute, flow?.outPerMinute, flow?.drainMs], [30, 0, null]);
  assert.deepEqual([history[0]?.figures.waiting, history.at(-1)?.figures.waiting], [0, 30]);
});

test('the health report warns while a run has waited for ten minutes, unless the run is blocked by a pause', async () => {
  const { machine, queues, watch, enqueue, advance } = setup();
  enqueue('mail', 1);
  watch();
  const warningsAfter = async (ms: number) => {
    await advance(ms);
    return warningsOf(queues.checks());
  };

  const [afterNineMinutes, afterThirteenMinutes] = [
    await warningsAfter(9 * MINUTE_MS),
    await warningsAfter(4 * MINUTE_MS),
  ];
  machine.submit({ type: 'set-pause', of: { type: 'job', name: 'mail' }, pause: { untilMs: null, reason: '' } });
  const paused = await warningsAfter(MINUTE_MS / 6);

  queues.close();
  assert.deepEqual([afterNineMinutes, paused], [[], []]);
  assert.deepEqual(afterThirteenMinutes, ['backlog: a run has been waiting for 13 minutes: see carillon queue list']);
});

test('evicted payloads are exported by outcome, starting at 0', async () => {
  const { machine, uids, enqueue, scrape } = setup();
  patchStatus(machine.state, uids[1] as string, { evictedFailedPayloads: 2, evictedOtherPayloads: 5 });
  enqueue('mail', 1);

  const lines = await scrape(2);

  assert.deepEqual(lines.filter((line) => line.includes('evicted')).sort(), [
    'carillon_queue_evicted_payloads_total{job_name="idle",outcome="failed"} 0',
    'carillon_queue_evicted_payloads_total{job_name="idle",outcome="other"} 0',
    'carillon_queue_evicted_payloads_total{job_name="mail",outcome="failed"} 2',
    'carillon_queue_evicted_payloads_total{job_name="mail",outcome="other"} 5',
  ]);
});
