/** A run is one invocation of a job. This file defines its causes, its states and what a caller can override. */
import type { Job } from './job-fields.ts';
import type { InputValues } from './values/inputs.ts';

/**
 * What a request sets for one run. `executor` and `executorConfig` are present only for a command or environment
 * variables. The payload and inputs become executor options when an order is built (`payload-options.ts`).
 */
export interface RunOverrides extends Partial<Pick<Job, 'executor' | 'executorConfig' | 'tags' | 'targets'>> {
  /** Compact JSON text, which the state machine never parses. It is literal, unless `hasReferences` is set. */
  readonly payload?: string;
  /** The payload has secret references that its caller was allowed to use, and may have escapes. */
  readonly hasReferences?: true;
  /** The fields of a function's payload that are also inputs, for a workflow run to pass on. Null if too large. */
  readonly payloadInputs?: Readonly<Record<string, InputValues[string] | null>>;
  /** Values for the job's inputs. As in variables, literal text that looks like a secret reference is escaped. */
  readonly inputValues?: InputValues;
  /** The job's executor when the payload or inputs were accepted. The run keeps it if a later one cannot take them. */
  readonly acceptedFor?: string;
  /** Identifies the restrictions of the token that gave the command or variables. Absent if it was unrestricted. */
  readonly scope?: string;
  /** An operator gave the command, variables or tags (`exposure.ts`). From feature level 18. */
  readonly isByOperator?: true;
  /** The name or id of the node that the run is pinned to. */
  readonly node?: string;
  /** The name of the webhook event that triggered the run. */
  readonly event?: string;
  /** Takes the place of `payload`. */
  readonly storedPayload?: StoredPayload;
}

/** Refers to a payload that is stored apart from its run (`stored-payload.ts`). */
export interface StoredPayload {
  readonly id: string;
  /** The size of the JSON text. */
  readonly bytes: number;
  /** The number of payloads, if the run receives them as an array. */
  readonly count?: number;
  /** Only in the request that creates it: how many parts were staged, and the part that follows them. */
  readonly upload?: { readonly staged: number; readonly last: string };
}

/** The limit for a payload in a run's row, and for its other overrides together. Many runs are kept. */
export const RUN_OVERRIDES_BYTES_MAX = 64 * 1024;
/** Webhooks have a higher limit, `EVENT_BYTES_MAX`. */
export const PAYLOAD_BYTES_MAX = 1024 * 1024;

/** The run header with the subject of the NATS message that triggered the run. */
export const SUBJECT_HEADER = 'Carillon-Subject';

export function hasPayload(overrides: RunOverrides | undefined): boolean {
  return (overrides?.payload ?? overrides?.storedPayload) !== undefined;
}

/** Whether the run has a payload, inputs, variables or a command, which running the job again would not bring back. */
export function hasOwnInput(overrides: RunOverrides | undefined): boolean {
  return hasPayload(overrides) || (overrides?.inputValues ?? overrides?.executorConfig) !== undefined;
}

/** The overrides that restrict a run's nodes and are not job fields. */
export const PLACEMENT_OVERRIDES = ['node'] as const;

/** A job with one run's overrides applied, and with that run's type. */
export type JobOfRun = Job & Pick<RunOverrides, (typeof PLACEMENT_OVERRIDES)[number]> & { readonly runType?: string };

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
/** A run's lifecycle phase, from which its state is derived. */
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
  /** How many of the `full` nodes are low on disk space. Absent if none, and below the feature `full-disks`. */
  readonly diskFull?: number;
  readonly drained: number;
  /** Nodes without the job's executor, which are not counted as full or drained. Absent if there are none. */
  readonly incapable?: number;
  /** The name of the unavailable agent that could have taken the run. From the feature `stoppage-kinds`. */
  readonly lostNode?: string;
  /** The run's type, if no worker takes it. Empty for a run without a type. */
  readonly runType?: string;
}
