/**
 * An attempt is one try of a run on one node; the API calls it an execution. Its states:
 *
 *   assigned ──► started ──► succeeded · failed · timed-out · cancelled · refused · lost
 *      └───────► refused · lost · cancelled
 *
 * `started` is never replicated: the row stays `assigned` until `finish` reports the start time.
 */
import type { WorkProgress } from './runs/progress.ts';

export type AttemptState = 'assigned' | 'started' | AttemptOutcome;

export const ATTEMPT_OUTCOMES = ['succeeded', 'failed', 'timed-out', 'cancelled', 'refused', 'lost'] as const;
export type AttemptOutcome = (typeof ATTEMPT_OUTCOMES)[number];

/** Finish reason: the node terminated the attempt because it was shutting down. */
export const NODE_STOPPED = 'node-stopped';
/** Finish reason: the attempt was terminated by one of its job's blackout calendars. */
export const BLACKOUT = 'blackout';

/** Finish reason: the job's code asked to run again later. */
export const SNOOZED = 'snoozed';

/** How long a worker may be silent before its attempts are lost: the default and the minimum of a job's `lease`. */
export const WORKER_TIMEOUT_MS = 15_000;

export const RESULT_TOO_LARGE = 'result too large';
/** The `reason` of a successful attempt whose result could not be kept. */
export type OmissionReason = `result ${string}`;

/** A piece of a large result's JSON text. */
export interface ResultPart {
  readonly execution: string;
  readonly index: number;
  readonly text: string;
}

/** Starts a line that the node adds to the output about what it has shortened or ignored. It is never the error. */
export const WARNING_PREFIX = 'carillon: warning: ';

/** Limit for a failure reason supplied by user code. */
export const REASON_CHARACTERS_MAX = 200;

/** Whether the attempt may have had side effects. A refused attempt never started, so it can safely be reassigned. */
export function mayHaveStarted(outcome: AttemptOutcome): boolean {
  return outcome !== 'refused';
}

/** The minimum retry delay in ms that user code asked for, or null for no retry. Absent: the job's policy applies. */
export type RetryHint = number | null;

/**
 * Why an unsuccessful attempt may not be at fault; `retry.ts` decides whether it then uses up a retry. `shutdown`: its
 * worker was closed. `shared-loss`: its worker stalled or died, and another attempt may be the cause.
 */
export type Excuse = 'snooze' | 'shutdown' | 'shared-loss';

/** Why an attempt failed, timed out or was lost (`fingerprint.ts`). Either both fields are present, or neither. */
export interface RecordedError {
  /** One line, without secrets. */
  readonly error?: string;
  /** The error with placeholders for IDs, times and counts. Failures with the same fingerprint form a group. */
  readonly fingerprint?: string;
}

/** How an attempt ended, and what it produced. */
export interface AttemptReport {
  readonly reason: string;
  /** Absent if `reason` is empty. An outbox may have stored a result without it, so the leader adds it (`reason-code.ts`). */
  readonly reasonCode?: ReasonCode;
  readonly exitCode: number | null;
  readonly signal: string | null;
  readonly result: string | null;
  /** The last 4 KiB of the output, as text (bytes that are not UTF-8 become U+FFFD). */
  readonly outputTail: string;
  readonly outputBytes: number;
  /** How many bytes from the end of the output were stored separately; 0 if `outputTail` is the whole output. */
  readonly storedBytes: number;
  /** The last report of an unsuccessful attempt. */
  readonly progress?: WorkProgress;
}

/** The result of an attempt, as written to the Raft log. The leader adds the error if the node has not. */
export interface Finish extends AttemptReport, RecordedError {
  readonly execution: string;
  /** Set by the leader if the reporting node is not trusted. The finish then counts only if that node ran the attempt. */
  readonly reporter?: string;
  readonly outcome: AttemptOutcome;
  /** By the node's wall clock. Null if the attempt never started or the time is unknown. */
  readonly startedAtMs: number | null;
  readonly finishedAtMs: number;
  /** The result was sent ahead in this many parts. Unless they are stored, it is omitted as `RESULT_TOO_LARGE`. */
  readonly resultParts?: number;
  /** What the job's code asked for about a retry. */
  readonly retryInMs?: RetryHint;
  /** `retryInMs` replaces the backoff, instead of being its minimum. Only from workers. */
  readonly isExact?: true;
  readonly excuse?: Excuse;
}

export const UNKNOWN_FINISH = {
  reason: '',
  startedAtMs: null,
  exitCode: null,
  signal: null,
  result: null,
  outputTail: '',
  outputBytes: 0,
  storedBytes: 0,
} as const;

/**
 * Why an attempt never started (cancellation is a separate outcome). `node-gone` means that the node had left, or that
 * no NATS subscriber received the message that dispatched the attempt. `undelivered` means that its worker never
 * received it, or returned it unstarted.
 */
export const REFUSAL_REASONS = [
  'session',
  'start-by',
  'no-slot',
  'no-executor',
  'outbox-full',
  'storage-low',
  'never-started',
  'draining',
  'blackout',
  'node-gone',
  'undelivered',
] as const;
export type RefusalReason = (typeof REFUSAL_REASONS)[number];

/** `work-lost`: the node is alive, but its worker or remote work is gone. `other`: only the text says why. */
export const REASON_CODES = [
  'exit-status',
  'time-limit',
  'memory-limit',
  'host-failed',
  NODE_STOPPED,
  'node-lost',
  'work-lost',
  'restored',
  SNOOZED,
  ...REFUSAL_REASONS,
  'other',
] as const;
export type ReasonCode = (typeof REASON_CODES)[number];
