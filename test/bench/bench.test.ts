/** Smoke tests: each benchmark runs briefly on real nodes and must produce results, whatever their values. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { agents } from '../../bench/agents/agents.ts';
import { bulk } from '../../bench/bulk.ts';
import { burst } from '../../bench/burst.ts';
import { startCluster } from '../../bench/cluster.ts';
import type { ClusterConfig } from '../../bench/cluster-config.ts';
import { cost } from '../../bench/cost.ts';
import { findRedis } from '../../bench/debian-programs.ts';
import { repeatIfVoid } from '../../bench/due-time.ts';
import { EXPORT_TARGETS, exportRuns } from '../../bench/export.ts';
import { checkTargets, type Figure, TARGETS } from '../../bench/figure.ts';
import { file } from '../../bench/file.ts';
import { type BenchContext, type Benchmark, FULL_SCALE, waitFor } from '../../bench/harness.ts';
import { herd } from '../../bench/herd.ts';
import { idle } from '../../bench/idle.ts';
import { jobs } from '../../bench/jobs/jobs.ts';
import { Latencies } from '../../bench/latencies.ts';
import { list } from '../../bench/list.ts';
import { describeMachine, measureSync } from '../../bench/machine.ts';
import { MEMORY_TARGETS, memory } from '../../bench/memory/memory.ts';
import { startNode } from '../../bench/node.ts';
import { page } from '../../bench/page/page.ts';
import { PAYLOAD_TARGETS, payloads } from '../../bench/payloads/payloads.ts';
import { PRODUCTION_TARGETS, production } from '../../bench/production/production.ts';
import { SOAK_TARGETS, soak } from '../../bench/production/soak.ts';
import { silentProgress } from '../../bench/progress.ts';
import { put } from '../../bench/put.ts';
import { installClients } from '../../bench/queues/clients.ts';
import { REPLICAS, startReplicatedRedis } from '../../bench/queues/databases.ts';
import { importLibraries, openBullMq } from '../../bench/queues/peers.ts';
import { payloadOf } from '../../bench/queues/queue.ts';
import { queues } from '../../bench/queues/queues.ts';
import { waitForReplica } from '../../bench/queues/replica-wait.ts';
import { RANKING_TARGETS, ranking } from '../../bench/ranking.ts';
import { makeReport, writeMarkdown } from '../../bench/report.ts';
import { runAndWait } from '../../bench/run-and-wait.ts';
import { deleteJobs, measureBursts } from '../../bench/same-second.ts';
import { SCHEDULE_TARGETS, schedules } from '../../bench/schedules/schedules.ts';
import { measureLoads } from '../../bench/study/stage-cells.ts';
import { measureLoad } from '../../bench/study/workload-result.ts';
import { WORKFLOW_TARGETS, workflows } from '../../bench/workflows.ts';
import { projectRoot } from '../helpers/project-root.ts';

const BENCHMARKS: readonly (readonly [string, Benchmark])[] = [
  ['idle', idle],
  ['run-and-wait', runAndWait],
  ['bulk', bulk],
  ['workflows', workflows],
  ['put', put],
  ['file', file],
  ['list', list],
  ['ranking', ranking],
  ['page', page],
  ['jobs', (context) => jobs({ ...context, scale: { ...context.scale, loadSeconds: null } })],
  ['schedules', schedules],
  ['burst', (context) => burst({ ...context, scale: { ...context.scale, loads: ['16-slots'], loadSeconds: null } })],
  ['herd', herd],
  ['cost', cost],
  ['production', production],
  ['soak', (context) => soak({ ...context, scale: { ...context.scale, loadSeconds: 12 } })],
  ['agents', agents],
  ['memory', memory],
  ['export', exportRuns],
  ['payloads', (context) => payloads({ ...context, scale: { ...context.scale, loads: ['200kB', 'nats'] } })],
];

const SMALL_CONTEXT: BenchContext = {
  scale: {
    ...FULL_SCALE,
    seconds: 0.3,
    warmUpCalls: 20,
    warmUpSeconds: 0.2,
    clientCounts: [1, 32],
    bulkInFlight: 50,
    workflowsInFlight: 10,
    rounds: 1,
    herdJobs: 5,
    herdEverySeconds: 1,
    herdSeconds: 2,
    fileJobs: 40,
    listJobs: 60,
    pageJobs: 200,
    pageRounds: 1,
    jobCounts: [300],
    jobsAtOnce: 20,
    jobsPutSeconds: 15,
    archivedSegments: 300,
    searchedRuns: 300,
    dueSchedules: 300,
    idleSettleMs: 100,
    sides: ['cluster'],
    keptResults: 200,
    loadSeconds: 3,
    loadRate: 20,
    workers: 20,
    agents: 5,
  },
  progress: silentProgress,
  open: () => startNode(),
  startNode,
};

const PRODUCTION_TARGETS_WITHOUT_BASELINE = PRODUCTION_TARGETS.filter(({ label }) => !label.includes('baseline'));

for (const [benchmark, run] of BENCHMARKS) {
  test(`the ${benchmark} benchmark produces a result for each of its targets`, { timeout: 300_000 }, async () => {
    const targets = [
      ...TARGETS,
      ...WORKFLOW_TARGETS,
      ...PRODUCTION_TARGETS_WITHOUT_BASELINE,
      ...SCHEDULE_TARGETS,
      ...RANKING_TARGETS,
      ...SOAK_TARGETS,
      ...MEMORY_TARGETS,
      ...EXPORT_TARGETS,
      ...PAYLOAD_TARGETS.filter(({ label }) => label.includes('three servers')),
    ].filter((target) => target.benchmark === benchmark);

    const figures = await run(SMALL_CONTEXT);

    assert.ok(figures.every((figure) => figure.benchmark === benchmark));
    for (const { measures, label, note, isFailure } of figures) {
      assert.ok(!isFailure, `${label}: ${note}`);
      const values = Object.entries(measures);
      assert.ok(values.length > 0, label);
      for (const [name, value] of values) assert.ok(Number.isFinite(value) && value >= 0, `${label}: ${name} ${value}`);
    }
    const results = checkTargets(figures, targets);
    assert.equal(results.length, targets.length);
    assert.deepEqual(
      results.filter(({ verdict }) => verdict === 'not measured'),
      [],
    );
  });
}

test('the `queues` benchmark measures only the selected systems and workloads, and compares them with a baseline build', {
  timeout: 120_000,
}, async () => {
  const selection = { sides: ['node', 'baseline-node'], loads: ['steady'], baselineDirectory: projectRoot() };

  const figures = await queues({
    ...SMALL_CONTEXT,
    scale: { ...SMALL_CONTEXT.scale, ...selection, roundSeconds: 0.3 },
  });

  assert.deepEqual(
    figures.map(({ label }) => label),
    [
      'Carillon, one node: steady state with retention',
      'baseline, one node: steady state with retention',
      'Carillon, one node: peak resident memory under load',
      'baseline, one node: peak resident memory under load',
      "Carillon, one node: steady state with retention: per second as a share of the baseline's",
    ],
  );
});

for (const executor of ['http', 'shell'] as const) {
  test(`${executor} jobs that are due in the same second report their starts`, { timeout: 120_000 }, () =>
    repeatIfVoid(async (slack) => {
      const [node, bursts] = [await startNode(), { executor, jobs: 3, seconds: [0, 1] }];
      try {
        assert.equal((await measureBursts(node, bursts, slack)).length, 2);
        await deleteJobs(node, bursts);
        assert.deepEqual(await (await fetch(`${node.urls[0]}/v1/jobs`)).json(), []);
      } finally {
        await node.close();
      }
    }),
  );
}

test('on the replicated Redis, BullMQ enqueues, takes and finishes a job only while a replica responds', {
  timeout: 180_000,
}, async (context) => {
  await installClients();
  const { Redis, Worker } = await importLibraries();
  const redis = await startReplicatedRedis((await findRedis()) ?? assert.fail('requires Redis'));
  const connect = () => new Redis(redis.urls[0] ?? '', { maxRetriesPerRequest: null });
  const [observer, connection] = [connect(), connect()];
  waitForReplica(connection);
  const producer = await openBullMq({ kind: 'bullmq', urls: redis.urls });
  let worker: InstanceType<typeof Worker> | undefined;
  let finishJob = (): void => {};
  context.after(async () => {
    finishJob();
    await worker?.close();
    await Promise.all([producer.close(), observer.quit(), connection.quit()]);
    await redis.close();
  });
  const queue = await producer.create('mail');
  const isWaiting = async () => /flags=b .*cmd=wait /.test(String(await observer.call('CLIENT', 'LIST')));
  const expectWait = async (what: string, act: () => Promise<unknown>): Promise<void> => {
    for (const name of REPLICAS) redis.children.get(name).process.kill('SIGSTOP');
    let isAcknowledged = false;
    const acknowledged = act().then(() => {
      isAcknowledged = true;
    });
    await waitFor(async () => isAcknowledged || (await isWaiting()), 30_000);
    const isHeld = (await isWaiting()) && !isAcknowledged;
    redis.children.get(REPLICAS[0]).process.kill('SIGCONT');
    await acknowledged;
    assert.ok(isHeld, what);
  };

  await expectWait('enqueue', () => queue.submit(payloadOf(0)));
  const job = new Promise<void>((resolve) => {
    finishJob = resolve;
  });
  await expectWait('take', () => {
    worker = new Worker('mail', () => job, { connection, skipStalledCheck: true });
    return once(worker, 'active');
  });
  await expectWait('finish', () => {
    finishJob();
    return once(worker ?? assert.fail(), 'completed');
  });
  await worker?.close();
  await expectWait('bulk enqueue', () => queue.submitMany([payloadOf(1)], 'now'));

  await observer.call('CONFIG', 'RESETSTAT');
  await Promise.all(Array.from({ length: 32 }, (_none, number) => queue.submit(payloadOf(number))));
  assert.match(String(await observer.call('INFO', 'commandstats')), /cmdstat_wait:calls=1,/, 'callers share a wait');
});

test('the report shows whether each target is met, and describes the machine', () => {
  const figures: readonly Figure[] = [
    { benchmark: 'put', label: 'create a job, 32 clients', measures: { perSecond: 3_000, p50Ms: 1.23456 } },
    { benchmark: 'list', label: 'a page of 25, 1 client', measures: { p50Ms: 5.1 }, note: 'a note' },
  ];
  const probes = { sync: { perSecond: 1_000, p50Ms: 1, p99Ms: 2 }, wakeUp: { p50Us: 5, p99Us: 9 } };
  const sections = [
    { benchmark: 'put', ...probes, figures: figures.slice(0, 1) },
    { benchmark: 'list', ...probes, figures: figures.slice(1) },
    { benchmark: 'bulk', ...probes, figures: [], error: 'the node did not start' },
  ];
  const machine = describeMachine();

  const report = makeReport(machine, FULL_SCALE, sections);
  const text = writeMarkdown(report);

  assert.match(text, /\| put \| create a job, 32 clients \| per second at least 3,000 \| 3,000 \| met \|/);
  assert.match(text, /\| list \| a page of 25, 1 client \| p50 ms at most 5 \| 5\.1 \| \*\*not met\*\* \|/);
  assert.match(text, /\| bulk \| no-op function runs \| .* \|\s+\| not measured \|/);
  assert.match(text, /Not measured\*\*: the node did not start/);
  assert.match(text, /- a page of 25, 1 client: a note/);
  assert.ok(text.includes(machine.node) && text.includes(machine.kernel) && text.includes(machine.carillon));
});

test('the latency histogram has percentiles accurate to about 1 % and an exact maximum', () => {
  const latencies = new Latencies();

  for (let ms = 1; ms <= 1_000; ms += 1) latencies.add(ms);

  const { p50Ms, p90Ms, p99Ms, maxMs } = latencies.measures();
  for (const [value, expected] of [
    [p50Ms, 500],
    [p90Ms, 900],
    [p99Ms, 990],
  ] as const) {
    assert.ok(value >= expected && value <= expected * 1.012, `${value} for ${expected}`);
  }
  assert.equal(maxMs, 1_000);
});

test('the disk probe reports the rate and latency of synced appends', () => {
  const { perSecond, p50Ms, p99Ms } = measureSync(20);

  assert.ok(perSecond > 0 && p50Ms > 0 && p99Ms >= p50Ms);
});

test("under the performance study's workload, every scheduled run has a recorded outcome", {
  timeout: 120_000,
}, async () => {
  const start = (_side: unknown, config: ClusterConfig) => startCluster(config);

  const { load, runs, outcomes } = await measureLoad(
    { progress: silentProgress, start },
    'Carillon',
    { servers: 1, agents: 0 },
    { stageSeconds: 2, readsOutcomes: true },
  );

  const { make, run } = load.calls;
  assert.deepEqual([make.failed, run.failed], [0, 0]);
  assert(runs >= load.iterations && load.iterations > 0, `${runs} runs, ${load.iterations} iterations`);
  assert((outcomes?.expected ?? 0) > 0);
  assert.equal(outcomes?.without, 0);
});

test('the performance study records a duration for every stage of a run', { timeout: 120_000 }, async () => {
  const start = (_side: unknown, config: ClusterConfig) => startCluster({ ...config, servers: 1, agents: 1 });

  const scale = { clients: [2], rounds: 1, seconds: 0.5, warmUpSeconds: 0.5 };
  const [load] = await measureLoads({ progress: silentProgress, start }, 'Carillon', scale);

  // Merge the first two stages: the load balancer may be missing, and has only millisecond resolution.
  const { 'arrive at the balancer': arriveMs = 0, 'reach a node': reachMs = 0, ...others } = load?.stagesMs ?? {};
  const stagesMs = { ...others, 'reach a node': arriveMs + reachMs };
  assert.equal(Object.keys(stagesMs).length, 8);
  for (const [stage, ms] of Object.entries(stagesMs)) assert(ms > 0, `${stage}: ${ms} ms`);
  assert((load?.times['s1 consensus']?.busyMs ?? 0) > 0);
});

test('the factorial experiment records a cluster whose servers all died', { timeout: 120_000 }, async () => {
  const config = { servers: 1, agents: 0 };
  const system = await startCluster(config);
  let iterations = 0;
  // The load reports its progress after each iteration.
  const detail = () => {
    iterations += 1;
    if (iterations === 1) void system.children?.kill('s1');
  };

  const { load, runs, isOutage } = await measureLoad(
    { progress: { ...silentProgress, detail }, start: async () => system },
    'Carillon',
    config,
    { stageSeconds: 1, allowsOutage: true },
  );

  assert.deepEqual([isOutage, runs], [true, load.calls.run.count]);
  assert(runs > 0);
});
