/** What a question answers with, and the floors that the project has set itself. */

/** Columns of the report, in this order. Names end in their unit. */
export const MEASURES = [
  'perSecond',
  'p50Ms',
  'p90Ms',
  'p95Ms',
  'p99Ms',
  'p999Ms',
  'maxMs',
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

/** One line of the report. */
export interface Figure {
  readonly question: string;
  /** What was done, with how many clients: `shell echo, 8 clients`. */
  readonly label: string;
  readonly measures: Readonly<Partial<Record<Measure, number>>>;
  /** What a reader must know to judge the line; a failure to measure is said here too. */
  readonly note?: string;
  /** Fails the command, but keeps the other figures. */
  readonly isFailure?: boolean;
}

export interface Floor {
  readonly question: string;
  readonly label: string;
  readonly measure: Measure;
  readonly bound: 'at least' | 'at most';
  readonly value: number;
}

/** The resident memory of a server under steady load. */
export const SERVER_MEGABYTES_MAX = 210;
export const DKRON_MEMORY = 'peak resident memory under load';

/** Of `web/pages`. */
const PAGES = ['overview', 'jobs', 'runs', 'job', 'run', 'upcoming', 'nodes', 'cluster', 'editor'];

/** One node on two cores, jobs with `my_role=web:1`. */
export const FLOORS: readonly Floor[] = [
  floor('run-and-wait', 'shell echo, 1 client', 'p50Ms', 'at most', 5),
  floor('run-and-wait', 'shell echo, 32 clients', 'perSecond', 'at least', 500),
  floor('run-and-wait', 'no-op function, 1 client', 'p50Ms', 'at most', 2),
  floor('run-and-wait', 'no-op function, 32 clients', 'perSecond', 'at least', 2_000),
  floor('bulk', 'no-op function runs', 'perSecond', 'at least', 3_000),
  floor('herd', 'no-op function, nominal to start', 'sharePercent', 'at least', 100),
  floor('put', 'put a new job, 32 clients', 'perSecond', 'at least', 3_000),
  floor('list', 'a page of 25, 1 client', 'p50Ms', 'at most', 5),
  floor('page', 'lists and searches', 'p95Ms', 'at most', 200),
  ...PAGES.map((page) => floor('page', `${page} usable in a browser`, 'maxMs', 'at most', 1_000)),
  floor('page', 'first load, zipped, fonts included', 'megabytes', 'at most', 0.35),
  floor('idle', 'resident, node process', 'megabytes', 'at most', 150),
  floor('idle', 'start to the first finished run of the sample', 'maxMs', 'at most', 2_000),
];

/** Three servers, two agents and their NATS, all on two cores. */
export const CLUSTER_FLOORS: readonly Floor[] = [
  floor('run-and-wait', 'shell echo, 1 client', 'p50Ms', 'at most', 8),
  floor('run-and-wait', 'shell echo, 32 clients', 'perSecond', 'at least', 400),
  floor('run-and-wait', 'no-op function, 1 client', 'p50Ms', 'at most', 4),
  floor('bulk', 'no-op function runs', 'perSecond', 'at least', 2_000),
  floor('herd', 'no-op function, nominal to start', 'sharePercent', 'at least', 100),
  floor('herd', 'no-op function, nominal to start', 'p99Ms', 'at most', 1_000),
  ...['s1', 's2', 's3'].map((name) => floor('herd', `resident at most, ${name}`, 'megabytes', 'at most', 250)),
  ...['s1', 's2', 's3'].map((name) =>
    floor('steady', `resident at most, ${name}`, 'megabytes', 'at most', SERVER_MEGABYTES_MAX),
  ),
  floor('file', 'job put FILE', 'maxMs', 'at most', 10_000),
  floor('put', 'put a new job, 32 clients', 'perSecond', 'at least', 2_000),
  ...['s1', 's2', 's3'].map((name) => floor('idle', `resident, ${name}`, 'megabytes', 'at most', 150)),
  ...['a1', 'a2'].map((name) => floor('idle', `resident, ${name}`, 'megabytes', 'at most', 100)),
];

/** Three Raft hosts or servers with their nats-server, and the load, on two cores. */
export const RAFT_FLOORS: readonly Floor[] = [
  floor('raft', 'commit 256 B, 1 client', 'p50Ms', 'at most', 1.2),
  floor('raft', 'commit 256 B, 256 in flight', 'perSecond', 'at least', 20_000),
  floor('raft', 'commit 256 B, 256 in flight', 'p99Ms', 'at most', 40),
  floor('raft', 'event loop delay of the leading consensus thread, 256 in flight', 'p999Ms', 'at most', 60),
  floor('raft-slow-disk', 'elections meanwhile', 'count', 'at most', 0),
  floor('job-put', 'job.put over NATS, 256 in flight', 'perSecond', 'at least', 5_000),
  floor('failover', 'kill -9 of the leader to the first acknowledged write', 'p50Ms', 'at most', 300),
  floor('failover', 'kill -9 of the leader to the first acknowledged write', 'p99Ms', 'at most', 1_500),
  floor('failover', 'SIGSTOP of the leader to the first acknowledged write', 'p50Ms', 'at most', 1_200),
];

const STORED = ['10,000', '150,000', '1,000,000'];

/** Three servers, an agent and their NATS on two cores; jobs that are not due cost a leader nothing. */
export const JOBS_FLOORS: readonly Floor[] = STORED.flatMap((stored) => [
  floor('jobs', `${stored} jobs stored: 10,000 due at once, until the last has fired`, 'maxMs', 'at most', 1_000),
  floor('jobs', `${stored} jobs stored: kill -9 of the leader to the first time on time`, 'maxMs', 'at most', 2_000),
]);

/** Three servers and their NATS on two cores. One job's backlog must not slow down anything. */
export function backlogFloors(sizes: readonly number[]): readonly Floor[] {
  return sizes.flatMap((size) => {
    const atMost = (label: string, measure: Measure, value: number): Floor =>
      floor('backlog', `${size.toLocaleString('en')} waiting: ${label}`, measure, 'at most', value);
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
export const ENTRY_FLOORS: readonly Floor[] = [
  floor('entries', 'the most of all', 'maxMs', 'at most', 20),
  floor('entries', 'the most of all', 'megabytes', 'at most', 10),
];

const IS_OLDEST_NODE = process.versions.node.startsWith('20.');

/** Medians of rounds in turns. A run costs more on the oldest Node. */
export const DKRON_FLOORS: readonly Floor[] = [
  floor(
    'dkron',
    "32 clients: per second as a share of Dkron's",
    'sharePercent',
    'at least',
    IS_OLDEST_NODE ? 400 : 700,
  ),
  floor('dkron', "1 client: p50Ms as a share of Dkron's", 'sharePercent', 'at most', 50),
  floor('dkron', "nothing to do, each second: nodeCpuUs as a share of Dkron's", 'sharePercent', 'at most', 100),
  floor('dkron', "32 clients: per second as a share of the shortest way's", 'sharePercent', 'at least', 50),
  floor('dkron', `Carillon, ${DKRON_MEMORY}`, 'megabytes', 'at most', SERVER_MEGABYTES_MAX),
];

export function failureFigure(question: string, label: string, error: unknown): Figure {
  const note = error instanceof Error ? error.message : String(error);
  return { question, label, measures: {}, note, isFailure: true };
}

export interface Judged {
  readonly floor: Floor;
  readonly value: number | null;
  readonly verdict: 'met' | 'not met' | 'not measured';
}

export function judge(figures: readonly Figure[], floors = FLOORS): readonly Judged[] {
  return floors.map((asked) => {
    const figure = figures.find(({ question, label }) => question === asked.question && label === asked.label);
    const value = figure?.measures[asked.measure];
    if (value === undefined) return { floor: asked, value: null, verdict: 'not measured' };
    const isMet = asked.bound === 'at least' ? value >= asked.value : value <= asked.value;
    return { floor: asked, value, verdict: isMet ? 'met' : 'not met' };
  });
}

export function floor(question: string, label: string, measure: Measure, bound: Floor['bound'], value: number): Floor {
  return { question, label, measure, bound, value };
}
