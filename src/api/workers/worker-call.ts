/**
 * The protocol between a worker and a server. Each request carries the worker's full state, so any server can take
 * over. Responses may be lost or duplicated, so the worker ignores attempts that it has already started.
 */

import type { AttemptSpec } from '../../executors/executor.ts';
import type { KeptResult } from '../../executors/result-limits.ts';
import type { AttemptContext, ParentRun } from '../../executors/run-context.ts';
import type { Excuse, RetryHint } from '../../jobs/execution.ts';
import type { Sharing } from '../../jobs/placement/queue-shares.ts';
import type { WorkerTypes } from '../../jobs/placement/worker-types.ts';
import type { WorkProgress } from '../../jobs/runs/progress.ts';
import { ATTRIBUTE_NAMES } from '../../jobs/runs/run-attributes.ts';

export const STOP_REASONS = ['cancelled', 'timeout', 'lease-expired'] as const;
export type StopReason = (typeof STOP_REASONS)[number];

export interface WorkerCall {
  /** Identifies the request, in case its response is not sent. */
  readonly id?: string;
  /** A random ID, regenerated each time the worker starts. */
  readonly worker: string;
  readonly name: string;
  readonly jobs: readonly string[];
  readonly slots: number;
  /** The request has no `slots`, so an existing lease keeps its number. */
  readonly keepsSlots?: true;
  readonly types?: WorkerTypes;
  readonly sharing?: Sharing;
  /** The worker kills a handler that outlasts its grace period. */
  readonly kills?: true;
  /** A new worker starts even if only some of its jobs exist. */
  readonly isPartial?: true;
  readonly tags: Readonly<Record<string, string>>;
  /** A token that identifies the worker's server, copied from the last response; null before the first. */
  readonly place: string | null;
  /** The worker's attempts, including finished ones that no response has confirmed yet. */
  readonly runs: readonly WorkerRun[];
  readonly waitMs: number;
  /** The worker accepts no new work and exits once its attempts finish. */
  readonly isLeaving: boolean;
  /** Only renews the lease: `runs` means nothing, and the worker gets no new work until its next ordinary call. */
  readonly isHeartbeat?: true;
  readonly stall?: StallReport;
  /** The call gets no attempts, as a stream's first line. With `here`, the stream's server wants to host the worker. */
  readonly opens?: 'here' | 'anywhere';
}

/** Part of a stalled worker's heartbeat. */
export interface StallReport {
  /** The `stall` of an earlier answer, which proves that `fence` was read after the unread attempts had expired. */
  readonly token: string;
  /** The highest fence among the attempts that the worker has read. */
  readonly fence: number;
  /** The worker also gives up the attempts that it has started. */
  readonly handsBack: boolean;
}

export interface WorkerRun {
  readonly execution: string;
  /** Output since the last request. */
  readonly output: string;
  readonly progress: WorkProgress | null;
  /** Warnings about shortened or ignored parts of this report. Each is written to the output once. */
  readonly warnings?: readonly string[];
  /** Null while running. */
  readonly end: WorkerEnd | null;
}

export interface WorkerEnd {
  /** The result of a successful attempt as compact JSON text within the limits, if any. */
  readonly result: string | null;
  /** Replaces a result that is too large to keep, and so need not travel between servers. */
  readonly omitted?: KeptResult;
  /** Null on success. */
  readonly error: string | null;
  readonly retryInMs?: RetryHint;
  readonly isExact?: true;
  readonly excuse?: Excuse;
  /** The worker has not started the attempt, and never will. */
  readonly isUnstarted?: true;
}

export interface WorkerAnswer {
  readonly place: string;
  readonly start: readonly WorkerAttemptSpec[];
  readonly stop: readonly string[];
  /** Absent if `stop` is empty. */
  readonly stopReasons?: Readonly<Record<string, StopReason>>;
  /** Attempts whose outcome the cluster has recorded. The worker can forget them. */
  readonly done: readonly string[];
  /**
   * The response is valid for this long after the request was sent. After that, the worker starts none of its specs and
   * stops those with `isTriedAgain`, since another worker may have them by then.
   */
  readonly validMs: number;
  /** The reply to `opens: here`: this server has stopped giving work to the worker, and a takeover loses nothing. */
  readonly isReleased?: true;
  /** In the reply to a heartbeat; see `StallReport`. */
  readonly stall?: string;
}

export interface WorkerAttemptSpec
  extends AttemptContext,
    Pick<AttemptSpec, 'retries' | 'isLastAttempt' | 'enqueuedMs' | 'retriesUsed'> {
  /** JSON text, or empty. */
  readonly input: string;
  /** JSON text. */
  readonly checkpoint?: string;
  readonly parents: readonly ParentRun[];
  readonly timeoutMs: number | null;
  readonly isTriedAgain: boolean;
  /** The job's `lease`, or null if it has none. */
  readonly leaseMs?: number | null;
  /** Only for a worker that `kills`. */
  readonly graceMs?: number;
}

/** Returns a request that can be handled a second time without repeating its output. */
export function withoutOutput(call: WorkerCall): WorkerCall {
  return { ...call, runs: call.runs.map((run) => ({ ...run, output: '' })) };
}

/** Limit per response. NATS messages, including those between servers, are limited to 1 MiB. */
const WORK_BYTES_MAX = 400_000;

/** Returns the attempts that fit in one response. The rest follow in later responses. */
export function firstSpecs(specs: readonly WorkerAttemptSpec[]): readonly WorkerAttemptSpec[] {
  if (specs.length === 1 || specs.reduce((sum, spec) => sum + bytesAtMost(spec), 0) <= WORK_BYTES_MAX) return specs;
  let bytes = 0;
  const past = specs.findIndex((spec, index) => {
    // The input is JSON, so escaping can at most double it.
    bytes += Buffer.byteLength(JSON.stringify({ ...spec, input: '' })) + 2 * Buffer.byteLength(spec.input);
    return index > 0 && bytes > WORK_BYTES_MAX;
  });
  return past === -1 ? specs : specs.slice(0, past);
}

/** Whether the spec has none of the fields that may be large, apart from its input and its schedule key. */
export function isPlainTask({ parents, workflow, batch, headers, event, checkpoint }: WorkerAttemptSpec): boolean {
  return (parents[0] ?? workflow ?? batch ?? headers ?? event ?? checkpoint) === undefined;
}

/** Saves serializing a plain spec. */
function bytesAtMost(spec: WorkerAttemptSpec): number {
  if (!isPlainTask(spec)) return Number.POSITIVE_INFINITY;
  let bytes = 1_000 + 3 * spec.input.length + 6 * (spec.scheduleKey?.length ?? 0);
  for (const name of ATTRIBUTE_NAMES) bytes += spec[name]?.length ?? 0;
  return bytes;
}

/** Whether the attempt has a stored payload that may not fit in one NATS message. It is then alone in its response. */
export function isLargeSpec(spec: WorkerAttemptSpec): boolean {
  return Buffer.byteLength(JSON.stringify(spec)) > WORK_BYTES_MAX;
}

/** Messages between servers, used when a request reaches a server other than the one that the worker is attached to. */
export type WorkerRelayMessage =
  | {
      readonly type: 'worker-call';
      readonly server: string;
      readonly question: number;
      /** The worker's latest incarnation number known to the requesting server. It grows with each takeover. */
      readonly boot: number;
      readonly call: WorkerCall;
      /** The response to the request `call.id` was not sent. */
      readonly isAbandoned?: true;
    }
  /** The worker is attached here, and the response follows within `heldMs`. */
  | { readonly type: 'worker-heard'; readonly question: number; readonly heldMs: number }
  /** `answer` is null if the worker is not attached here. */
  | { readonly type: 'worker-answer'; readonly question: number; readonly answer: WorkerAnswer | null };
