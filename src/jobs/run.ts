/** A run is one invocation of a job. This file defines its causes, its states and what a caller can override. */
import type { Job } from './job-fields.ts';
import type { InputValues } from './values/inputs.ts';
import { joinVariables, writeVariables } from './values/variables.ts';

/** A manual run's overrides of its job. `executorConfig` contains only the options that differ. */
export interface RunOverrides extends Partial<Pick<Job, 'executor' | 'executorConfig' | 'tags' | 'targets'>> {
  /** The name or id of the node that the run is pinned to. */
  readonly node?: string;
  /** The name of the webhook event that triggered the run. */
  readonly event?: string;
  /** Takes the place of the payload in `executorConfig`. */
  readonly storedPayload?: StoredPayload;
}

/** Refers to an event's payload that is stored apart from its run (`stored-payload.ts`). */
export interface StoredPayload {
  readonly id: string;
  /** The size of the JSON text. */
  readonly bytes: number;
  /** The number of payloads, if the run receives them as an array. */
  readonly count?: number;
  /** Only in the request that creates it: how many parts were staged, and the part that follows them. */
  readonly upload?: { readonly staged: number; readonly last: string };
}

/** The overrides together with a note of what the caller supplied. This is the form that is stored with a run. */
export interface SuppliedOverrides extends RunOverrides {
  readonly supplied?: Supplied;
}

/** What the caller supplied. Needed to check permissions, and to merge a later request into a waiting run. */
export interface Supplied {
  /** The input values given for a function. They are also merged into `input`. */
  readonly inputs?: InputValues;
  /** The caller gave no payload, so apart from `inputs`, the option `input` is a copy of the job's. */
  readonly isJobInput?: true;
  /** The payload is a string that looks like JSON, which an executor that takes text stores like the value itself. */
  readonly isText?: true;
  /** Identifies the restrictions of the token that gave the command or variables. Absent if it was unrestricted. */
  readonly scope?: string;
}

/** Overrides are stored with each run, and many runs are kept. */
export const RUN_OVERRIDES_BYTES_MAX = 64 * 1024;

export function withoutSupplied({ supplied: _supplied, ...change }: SuppliedOverrides): RunOverrides {
  return change;
}

/** Returns a key for the run's placement constraints. Runs of a job with equal keys can use the same nodes. */
export function placementKey(change: RunOverrides | undefined, job: Pick<Job, 'executor'>): string {
  const { executor = job.executor, node, tags, targets } = change ?? {};
  return JSON.stringify([executor, node, tags, targets]);
}

/** A job with one run's overrides applied. */
export type JobOfRun = Job & Pick<RunOverrides, 'node'>;

/** Applies a run's overrides. Environment variables are merged with the job's; everything else is replaced. */
export function withRunOverrides(job: Job, change: RunOverrides | undefined): JobOfRun {
  const given = change?.executorConfig;
  // A run that could not follow a change of executor (`follow-executor.ts`) gets none of the job's options.
  if (!given || change?.executor !== job.executor) return { ...job, ...change };
  const own = job.executorConfig ?? {};
  if (given['env'] === undefined) return { ...job, ...change, executorConfig: { ...own, ...given } };
  const env = joinVariables(String(own['env'] ?? ''), writeVariables(job.env ?? {}), String(given['env']));
  return { ...job, ...change, env: null, executorConfig: { ...own, ...given, env } };
}

/** What triggered a run; `hand` is a manual or enqueued run. The letter is part of the run id. */
export const CAUSE = { schedule: 's', hand: 'h', parent: 'p', backfill: 'b', event: 'e' } as const;
export type Cause = (typeof CAUSE)[CauseName];
export type CauseName = keyof typeof CAUSE;
export const CAUSE_NAMES = Object.keys(CAUSE) as readonly CauseName[];

/** Whether the run was requested explicitly. Such runs can overlap other runs of their job and can have overrides. */
export function isRequestedCause(cause: Cause): boolean {
  return cause !== CAUSE.schedule && cause !== CAUSE.parent;
}

/** A scheduled time may be skipped, since another follows. Every other run is owed: it waits, and its failure is kept. */
export function isOwed({ cause }: { readonly cause: Cause }): boolean {
  return cause !== CAUSE.schedule;
}

export function nameOfCause(cause: Cause): CauseName {
  return CAUSE_NAMES.find((name) => CAUSE[name] === cause) as CauseName;
}

/**
 * The states of a run in the API. Code that depends on what kind of state a run is in asks this
 * table, or has its own with every state, so that a new state does not compile until it is handled.
 */
const RUN_STATES = {
  delayed: { isFinished: false, hasFailed: false, isProblem: false },
  pending: { isFinished: false, hasFailed: false, isProblem: false },
  running: { isFinished: false, hasFailed: false, isProblem: false },
  succeeded: { isFinished: true, hasFailed: false, isProblem: false },
  'partially-failed': { isFinished: true, hasFailed: true, isProblem: true },
  failed: { isFinished: true, hasFailed: true, isProblem: true },
  cancelled: { isFinished: true, hasFailed: false, isProblem: false },
  missed: { isFinished: true, hasFailed: false, isProblem: true },
} as const satisfies Record<string, Record<'isFinished' | 'hasFailed' | 'isProblem', boolean>>;

export type RunState = keyof typeof RUN_STATES;
export const RUN_STATE_NAMES = Object.keys(RUN_STATES) as readonly RunState[];

export const RUN_PHASES = [
  ...(['delayed', 'waiting', 'running', 'retrying'] as const),
  ...(['succeeded', 'partially-failed', 'failed', 'cancelled', 'missed'] as const),
];
/** Where a run is in its life. Its state follows from that. */
export type RunPhase = (typeof RUN_PHASES)[number];
export type RunEnd = Exclude<RunState, 'delayed' | 'pending' | 'running'>;

/** A state that a newer server reports is taken as finished, so that no client waits for ever. */
export function isFinished(state: RunState): boolean {
  return RUN_STATES[state]?.isFinished ?? true;
}

/** Whether the run has started, and failed on at least one node. */
export function hasFailed(state: RunState): boolean {
  return RUN_STATES[state]?.hasFailed ?? false;
}

/** Whether the run has failed or was missed, so that its work is not done although nobody cancelled it. */
export function isProblem(state: RunState): boolean {
  return RUN_STATES[state]?.isProblem ?? false;
}

/** Derives a run's final state from the last attempt on each of its targets. */
export function finalRunState(counts: {
  readonly succeeded: number;
  readonly failed: number;
  readonly cancelled: number;
}): Extract<RunState, 'succeeded' | 'partially-failed' | 'failed' | 'cancelled'> {
  const { succeeded, failed, cancelled } = counts;
  if (failed === 0 && cancelled === 0) return 'succeeded';
  if (succeeded > 0) return 'partially-failed';
  return failed > 0 ? 'failed' : 'cancelled';
}

/** The nodes that a run on all nodes skipped because an earlier run of the job was still running there. */
export interface SkippedNodes {
  /** Node names; may be truncated. */
  readonly nodes: readonly string[];
  readonly count: number;
}

/** Why no node could take a run: how many live nodes matched the job's tags, and why they were unavailable. */
export interface NodeShortage {
  readonly matching: number;
  /** Nodes without a free slot, or low on disk space. */
  readonly full: number;
  readonly drained: number;
  /** Nodes without the job's executor, which are not counted as full or drained. Absent if there are none. */
  readonly incapable?: number;
}
