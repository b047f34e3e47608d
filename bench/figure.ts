/** Benchmark results, and the performance targets that they are checked against. */

/** Columns of the report, in this order. Names end in their unit. */
export const MEASURES = [
  'perSecond',
  'p50Ms',
  'p90Ms',
  'p95Ms',
  'p99Ms',
  'p999Ms',
  'maxMs',
  'latenessMs',
  'sharePercent',
  'ratio',
  'count',
  'megabytes',
  'diskMegabytes',
  'switches',
  'messages',
  'syncedWrites',
  'writtenBytes',
  'rowsRead',
  'rowsChanged',
  'readBytes',
  'nodeCpuUs',
  'clientCpuUs',
  'othersCpuPercent',
] as const;

export type Measure = (typeof MEASURES)[number];

/** One benchmark result: a row of the report. */
export interface Figure {
  readonly benchmark: string;
  /** The operation and its concurrency, such as `shell echo, 8 clients`. */
  readonly label: string;
  readonly measures: Readonly<Partial<Record<Measure, number>>>;
  /** The measures of each round, in order, if this figure is their median. */
  readonly rounds?: readonly Figure['measures'][];
  /** Context for interpreting the result, or the reason why there is none. */
  readonly note?: string;
  /** Fails the command, but keeps the other figures. */
  readonly isFailure?: boolean;
}

export interface Target {
  readonly benchmark: string;
  readonly label: string;
  readonly measure: Measure;
  readonly bound: 'at least' | 'at most';
  readonly value: number;
}

/** The resident memory of a server under steady load. */
export const SERVER_MEGABYTES_MAX = 210;
export const DKRON_MEMORY = 'peak resident memory under load';

/** The pages in `web/pages`. */
const PAGES = ['overview', 'jobs', 'runs', 'job', 'run', 'upcoming', 'nodes', 'cluster', 'editor'];

/** One node on two cores, jobs with `my_role=web:1`. */
export const TARGETS: readonly Target[] = [
  target('run-and-wait', 'shell echo, 1 client', 'p50Ms', 'at most', 5),
  target('run-and-wait', 'shell echo, 32 clients', 'perSecond', 'at least', 500),
  target('run-and-wait', 'no-op function, 1 client', 'p50Ms', 'at most', 2),
  target('run-and-wait', 'no-op function, 32 clients', 'perSecond', 'at least', 2_000),
  target('bulk', 'no-op function runs', 'perSecond', 'at least', 3_000),
  target('herd', 'no-op function, scheduled time to start', 'sharePercent', 'at least', 100),
  target('put', 'create a job, 32 clients', 'perSecond', 'at least', 3_000),
  target('list', 'a page of 25, 1 client', 'p50Ms', 'at most', 5),
  target('page', 'lists and searches', 'p95Ms', 'at most', 200),
  ...PAGES.map((page) => target('page', `${page} usable in a browser`, 'maxMs', 'at most', 1_000)),
  target('page', 'first load, compressed, including fonts', 'megabytes', 'at most', 0.35),
  target('idle', 'resident, node process', 'megabytes', 'at most', 150),
  target('idle', "start to the sample job's first finished run", 'maxMs', 'at most', 2_000),
];

/** Three servers, two agents and their NATS, all on two cores. */
export const CLUSTER_TARGETS: readonly Target[] = [
  target('run-and-wait', 'shell echo, 1 client', 'p50Ms', 'at most', 8),
  target('run-and-wait', 'shell echo, 32 clients', 'perSecond', 'at least', 400),
  target('run-and-wait', 'no-op function, 1 client', 'p50Ms', 'at most', 4),
  target('bulk', 'no-op function runs', 'perSecond', 'at least', 2_000),
  target('herd', 'no-op function, scheduled time to start', 'sharePercent', 'at least', 100),
  target('herd', 'no-op function, scheduled time to start', 'p99Ms', 'at most', 1_000),
  ...['s1', 's2', 's3'].map((name) => target('herd', `peak resident, ${name}`, 'megabytes', 'at most', 250)),
  ...['s1', 's2', 's3'].map((name) =>
    target('steady', `peak resident, ${name}`, 'megabytes', 'at most', SERVER_MEGABYTES_MAX),
  ),
  target('file', 'job put FILE', 'maxMs', 'at most', 10_000),
  target('put', 'create a job, 32 clients', 'perSecond', 'at least', 2_000),
  ...['s1', 's2', 's3'].map((name) => target('idle', `resident, ${name}`, 'megabytes', 'at most', 150)),
  ...['a1', 'a2'].map((name) => target('idle', `resident, ${name}`, 'megabytes', 'at most', 100)),
];

/** Three Raft hosts or servers with their nats-server, and the load, on two cores. */
export const RAFT_TARGETS: readonly Target[] = [
  target('raft', 'commit 256 B, 1 client', 'p50Ms', 'at most', 1.2),
  target('raft', 'commit 256 B, 256 in flight', 'perSecond', 'at least', 20_000),
  target('raft', 'commit 256 B, 256 in flight', 'p99Ms', 'at most', 40),
  target('raft', "event loop delay of the leader's consensus thread, 256 in flight", 'p999Ms', 'at most', 60),
  target('raft-slow-disk', 'elections during the load', 'count', 'at most', 0),
  target('job-put', 'job.put over NATS, 256 in flight', 'perSecond', 'at least', 5_000),
  target('failover', 'kill -9 of the leader to the first acknowledged write', 'p50Ms', 'at most', 300),
  target('failover', 'kill -9 of the leader to the first acknowledged write', 'p99Ms', 'at most', 1_500),
  target('failover', 'SIGSTOP of the leader to the first acknowledged write', 'p50Ms', 'at most', 1_200),
];

const STORED_JOB_COUNTS = ['10,000', '150,000', '1,000,000'];

/** Three servers, an agent and their NATS on two cores; jobs that are not due cost a leader nothing. */
export const JOBS_TARGETS: readonly Target[] = STORED_JOB_COUNTS.flatMap((stored) => [
  target('jobs', `${stored} jobs stored: 10,000 due at once, until the last has fired`, 'maxMs', 'at most', 1_000),
  target('jobs', `${stored} jobs stored: kill -9 of the leader until a job fires on time`, 'maxMs', 'at most', 2_000),
]);

/** Three servers and their NATS on two cores. One job's backlog must not slow down anything. */
export function backlogTargets(sizes: readonly number[]): readonly Target[] {
  return sizes.flatMap((size) => {
    const atMost = (label: string, measure: Measure, value: number): Target =>
      target('backlog', `${size.toLocaleString('en')} waiting: ${label}`, measure, 'at most', value);
    return [
      ...['CPU time per run', "another job's start", "another job's start by run-many", 'job list'].map((label) =>
        atMost(label, 'ratio', 2),
      ),
      ...['s1', 's2', 's3'].map((name) => atMost(`peak resident, ${name}`, 'megabytes', 500)),
      atMost("kill -9 of the leader to another job's start", 'maxMs', 2_000),
      atMost('missed times of a job due every second', 'count', 0),
    ];
  });
}

/** The state machine alone. No server does anything else while it applies an entry. */
export const ENTRY_TARGETS: readonly Target[] = [
  target('entries', 'maximum over all commands', 'maxMs', 'at most', 20),
  target('entries', 'maximum over all commands', 'megabytes', 'at most', 10),
];

/** Medians of alternating rounds. */
export const DKRON_TARGETS: readonly Target[] = [
  target('dkron', "32 clients: per second as a share of Dkron's", 'sharePercent', 'at least', 700),
  target('dkron', "1 client: p50Ms as a share of Dkron's", 'sharePercent', 'at most', 50),
  target('dkron', "per idle second: nodeCpuUs as a share of Dkron's", 'sharePercent', 'at most', 100),
  target('dkron', "32 clients: per second as a share of the minimal baseline's", 'sharePercent', 'at least', 50),
  target('dkron', `Carillon, ${DKRON_MEMORY}`, 'megabytes', 'at most', SERVER_MEGABYTES_MAX),
];

export function failureFigure(benchmark: string, label: string, error: unknown): Figure {
  const note = error instanceof Error ? error.message : String(error);
  return { benchmark, label, measures: {}, note, isFailure: true };
}

export interface TargetResult {
  readonly target: Target;
  readonly value: number | null;
  readonly verdict: 'met' | 'not met' | 'not measured';
}

export function checkTargets(figures: readonly Figure[], targets = TARGETS): readonly TargetResult[] {
  return targets.map((target) => {
    const figure = figures.find(({ benchmark, label }) => benchmark === target.benchmark && label === target.label);
    const value = figure?.measures[target.measure];
    if (value === undefined) return { target: target, value: null, verdict: 'not measured' };
    const isMet = target.bound === 'at least' ? value >= target.value : value <= target.value;
    return { target: target, value, verdict: isMet ? 'met' : 'not met' };
  });
}

export function target(
  benchmark: string,
  label: string,
  measure: Measure,
  bound: Target['bound'],
  value: number,
): Target {
  return { benchmark, label, measure, bound, value };
}
