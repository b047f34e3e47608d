import type { InputValues } from './inputs.ts';
import type { Job } from './job.ts';
import { joinVariables, writeVariables } from './variables.ts';

/** What a run by hand was given in place of what its job says; of the executor's options only those that differ. */
export interface RunChange extends Partial<Pick<Job, 'executor' | 'executorConfig' | 'tags' | 'targets'>> {
  /** Name or id of the only node that may run it. Known from level 9 on. */
  readonly node?: string;
}

/** A `RunChange` as the API creates it and the state stores it. */
export interface SuppliedChange extends RunChange {
  /** Known from level 10 on. */
  readonly supplied?: Supplied;
}

/** What the options of a run do not show about their origin. Permission checks and updates by key need it. */
export interface Supplied {
  /** Of a function: the values that were given for its inputs. They are also fields of `input`. */
  readonly inputs?: InputValues;
  /** No payload was given: the other fields of `input` are a copy of the job's. */
  readonly isJobInput?: true;
  /** Identifies the limits of the token that gave the command or variables. Absent: the caller had no limits. */
  readonly scope?: string;
}

/** Overrides are stored with each run, and many runs are kept. */
export const RUN_CHANGE_BYTES_MAX = 64 * 1024;

export function withoutSupplied({ supplied: _supplied, ...change }: SuppliedChange): RunChange {
  return change;
}

/** Runs of a job for which this is equal may go to the same nodes. */
export function wantedNodes(change: RunChange | undefined, job: Pick<Job, 'executor'>): string {
  const { executor = job.executor, node, tags, targets } = change ?? {};
  return JSON.stringify([executor, node, tags, targets]);
}

/** A job as one of its runs has it. */
export type JobOfRun = Job & Pick<RunChange, 'node'>;

/** The job as such a run has it: variables are added to those of the job, all else stands in place of it. */
export function withRunChange(job: Job, change: RunChange | undefined): JobOfRun {
  const given = change?.executorConfig;
  // Options of another executor, which the job may have got since, would not fit.
  if (!given || change?.executor !== job.executor) return { ...job, ...change };
  const own = job.executorConfig ?? {};
  if (given['env'] === undefined) return { ...job, ...change, executorConfig: { ...own, ...given } };
  const env = joinVariables(String(own['env'] ?? ''), writeVariables(job.env ?? {}), String(given['env']));
  return { ...job, ...change, env: null, executorConfig: { ...own, ...given, env } };
}

/** What made a run: its schedule, a client's call, its parent, a backfill, an event. The letter stands in the run's id. */
export const CAUSE = { schedule: 's', hand: 'h', parent: 'p', backfill: 'b', event: 'e' } as const;
export type Cause = (typeof CAUSE)[CauseName];
export type CauseName = keyof typeof CAUSE;
/** As clients are shown them. */
export const CAUSE_NAMES = Object.keys(CAUSE) as readonly CauseName[];

/** Runs that somebody or something asked for: they start beside others of their job, and can differ from it. */
export function isAskedFor(cause: Cause): boolean {
  return cause !== CAUSE.schedule && cause !== CAUSE.parent;
}

export function nameOfCause(cause: Cause): CauseName {
  return CAUSE_NAMES.find((name) => CAUSE[name] === cause) as CauseName;
}

/**
 *   delayed ──► pending ──► running ──► succeeded · partially-failed · failed · cancelled
 *      └───────────┴──────► cancelled · missed
 */
export type RunState =
  | 'delayed'
  | 'pending'
  | 'running'
  | 'succeeded'
  | 'partially-failed'
  | 'failed'
  | 'cancelled'
  | 'missed';

const OPEN: ReadonlySet<RunState> = new Set<RunState>(['delayed', 'pending', 'running']);

export function isFinished(state: RunState): boolean {
  return !OPEN.has(state);
}

/** How a run is judged by the last attempt of each of its targets. */
export function judgeRun(counts: {
  readonly succeeded: number;
  readonly failed: number;
  readonly cancelled: number;
}): Extract<RunState, 'succeeded' | 'partially-failed' | 'failed' | 'cancelled'> {
  const { succeeded, failed, cancelled } = counts;
  if (failed === 0 && cancelled === 0) return 'succeeded';
  if (succeeded > 0) return 'partially-failed';
  return failed > 0 ? 'failed' : 'cancelled';
}

/** Nodes that a run on all nodes has left out, since an earlier run of its job still went on there. */
export interface LeftOut {
  /** Names, some of many. */
  readonly nodes: readonly string[];
  readonly count: number;
}

/** Why there was no place for a run: the nodes that were there and had the tags of its job. */
export interface Lack {
  readonly matching: number;
  /** Without a free slot, or with too little room on their disks. */
  readonly full: number;
  readonly drained: number;
  /** Without the executor of its job, and so neither full nor drained. Absent: none. */
  readonly incapable?: number;
}
