/** Each question is asked for a moment on a real node. What matters here is that it answers, not what. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { agents } from '../../bench/agents/agents.ts';
import { bulk } from '../../bench/bulk.ts';
import { startCluster } from '../../bench/cluster.ts';
import { cost } from '../../bench/cost.ts';
import { type Figure, FLOORS, judge } from '../../bench/figure.ts';
import { file } from '../../bench/file.ts';
import { formatSwitch, formatSwitchFloors } from '../../bench/format-switch/format-switch.ts';
import { type BenchContext, FULL_SCALE, type Question } from '../../bench/harness.ts';
import { herd } from '../../bench/herd.ts';
import { idle } from '../../bench/idle.ts';
import { jobs } from '../../bench/jobs.ts';
import { Latencies } from '../../bench/latencies.ts';
import { list } from '../../bench/list.ts';
import { describeMachine, measureSync } from '../../bench/machine.ts';
import { startNode } from '../../bench/node.ts';
import { page } from '../../bench/page.ts';
import { PRODUCTION_FLOORS, production } from '../../bench/production/production.ts';
import { SOAK_FLOORS, soak } from '../../bench/production/soak.ts';
import { silentProgress } from '../../bench/progress.ts';
import { put } from '../../bench/put.ts';
import { queues } from '../../bench/queues.ts';
import { makeReport, writeMarkdown } from '../../bench/report.ts';
import { runAndWait } from '../../bench/run-and-wait.ts';
import type { Shape } from '../../bench/shape.ts';
import { measureLoad } from '../../bench/study/loaded.ts';
import { measureLoads } from '../../bench/study/stage-cells.ts';
import { WORKFLOW_FLOORS, workflows } from '../../bench/workflows.ts';
import { projectRoot } from '../helpers/project-root.ts';

const QUESTIONS: readonly (readonly [string, Question])[] = [
  ['idle', idle],
  ['run-and-wait', runAndWait],
  ['bulk', bulk],
  ['workflows', workflows],
  ['put', put],
  ['file', file],
  ['list', list],
  ['page', page],
  ['jobs', jobs],
  ['format-switch', formatSwitch],
  ['herd', herd],
  ['cost', cost],
  ['production', production],
  ['soak', (context) => soak({ ...context, scale: { ...context.scale, loadSeconds: 12 } })],
  ['agents', agents],
];

const SMALL: BenchContext = {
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
    switchRuns: 300,
    switchServers: 1,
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

const OWN_PRODUCTION_FLOORS = PRODUCTION_FLOORS.filter(({ label }) => !label.includes('baseline'));

for (const [question, ask] of QUESTIONS) {
  test(`the bench measures every floor of ${question}`, { timeout: 300_000 }, async () => {
    const floors = [
      ...FLOORS,
      ...WORKFLOW_FLOORS,
      ...OWN_PRODUCTION_FLOORS,
      ...SOAK_FLOORS,
      ...formatSwitchFloors(SMALL.scale),
    ].filter((floor) => floor.question === question);

    const figures = await ask(SMALL);

    assert.ok(figures.every((figure) => figure.question === question));
    for (const { measures, label, note, isFailure } of figures) {
      assert.ok(!isFailure, `${label}: ${note}`);
      const values = Object.entries(measures);
      assert.ok(values.length > 0, label);
      for (const [name, value] of values) assert.ok(Number.isFinite(value) && value >= 0, `${label}: ${name} ${value}`);
    }
    const judged = judge(figures, floors);
    assert.equal(judged.length, floors.length);
    assert.deepEqual(
      judged.filter(({ verdict }) => verdict === 'not measured'),
      [],
    );
  });
}

test('queues measures only the selected sides and loads, and compares with a baseline', {
  timeout: 120_000,
}, async () => {
  const selection = { sides: ['node', 'baseline-node'], loads: ['steady'], baselineDirectory: projectRoot() };

  const figures = await queues({ ...SMALL, scale: { ...SMALL.scale, ...selection, roundSeconds: 0.3 } });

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

test('the report says for every floor whether it is met, and on what machine', () => {
  const figures: readonly Figure[] = [
    { question: 'put', label: 'put a new job, 32 clients', measures: { perSecond: 3_000, p50Ms: 1.23456 } },
    { question: 'list', label: 'a page of 25, 1 client', measures: { p50Ms: 5.1 }, note: 'a note' },
  ];
  const thatMinute = { sync: { perSecond: 1_000, p50Ms: 1, p99Ms: 2 }, wakeUp: { p50Us: 5, p99Us: 9 } };
  const sections = [
    { question: 'put', ...thatMinute, figures: figures.slice(0, 1) },
    { question: 'list', ...thatMinute, figures: figures.slice(1) },
    { question: 'bulk', ...thatMinute, figures: [], error: 'the node did not start' },
  ];
  const machine = describeMachine();

  const report = makeReport(machine, FULL_SCALE, sections);
  const text = writeMarkdown(report);

  assert.match(text, /\| put \| put a new job, 32 clients \| per second at least 3,000 \| 3,000 \| met \|/);
  assert.match(text, /\| list \| a page of 25, 1 client \| p50 ms at most 5 \| 5\.1 \| \*\*not met\*\* \|/);
  assert.match(text, /\| bulk \| no-op function runs \| .* \|\s+\| not measured \|/);
  assert.match(text, /Not measured\*\*: the node did not start/);
  assert.match(text, /- a page of 25, 1 client: a note/);
  assert.ok(text.includes(machine.node) && text.includes(machine.kernel) && text.includes(machine.carillon));
});

test('a histogram tells percentiles to about one percent and the greatest exactly', () => {
  const latencies = new Latencies();

  for (let ms = 1; ms <= 1_000; ms += 1) latencies.add(ms);

  const { p50Ms, p90Ms, p99Ms, maxMs } = latencies.measures();
  for (const [value, wanted] of [
    [p50Ms, 500],
    [p90Ms, 900],
    [p99Ms, 990],
  ] as const) {
    assert.ok(value >= wanted && value <= wanted * 1.012, `${value} for ${wanted}`);
  }
  assert.equal(maxMs, 1_000);
});

test('the disk is measured by appends that it has confirmed', () => {
  const { perSecond, p50Ms, p99Ms } = measureSync(20);

  assert.ok(perSecond > 0 && p50Ms > 0 && p99Ms >= p50Ms);
});

test('the load of the study leaves no nominal time without an outcome', { timeout: 120_000 }, async () => {
  const start = (_side: unknown, shape: Shape) => startCluster(shape);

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

test('the study sees runs in each stage of their way', { timeout: 120_000 }, async () => {
  const start = (_side: unknown, shape: Shape) => startCluster({ ...shape, servers: 1, agents: 1 });

  const scale = { clients: [2], rounds: 1, seconds: 0.5, warmUpSeconds: 0.5 };
  const [load] = await measureLoads({ progress: silentProgress, start }, 'Carillon', scale);

  // Not each machine has a balancer, which tells whole milliseconds.
  const { 'arrive at the balancer': arriveMs = 0, 'reach a node': reachMs = 0, ...others } = load?.stagesMs ?? {};
  const stagesMs = { ...others, 'reach a node': arriveMs + reachMs };
  assert.equal(Object.keys(stagesMs).length, 8);
  for (const [stage, ms] of Object.entries(stagesMs)) assert(ms > 0, `${stage}: ${ms} ms`);
  assert((load?.times['s1 consensus']?.busyMs ?? 0) > 0);
});
