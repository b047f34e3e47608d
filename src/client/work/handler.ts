/** The types of a worker's handler. */

import type { FailOptions } from '../../executors/attempt-failure.ts';
import type { AttemptSpec } from './port.ts';

/** A worker's handler. Its return value becomes the run's result; if it throws, the attempt fails with that error. */
export type Work<Payload = unknown, Result = unknown> = (
  input: Payload,
  context: WorkContext,
) => Result | PromiseLike<Result>;

/** Like `Work`, with a context that always has `save`. Every function that takes a handler accepts both. */
export type Handler<Payload = unknown, Result = unknown, Checkpoint = Undeclared> = (
  input: Payload,
  context: HandlerContext<Checkpoint>,
) => Result | PromiseLike<Result>;

/** Annotate a handler's context with this to declare the type of its checkpoint. */
export interface HandlerContext<Checkpoint = Undeclared> extends Omit<WorkContext, 'checkpoint' | 'save'> {
  /** The latest checkpoint from an earlier attempt of the run. */
  readonly checkpoint?: Checkpoint;
  /** Saves up to 16 KiB of JSON for the run's next attempt. Null deletes the checkpoint. */
  readonly save: (checkpoint: Checkpoint | null) => PendingSave;
}

// biome-ignore lint/suspicious/noExplicitAny: with `unknown`, a handler that declares the type would fit no parameter.
type Undeclared = any;

/** Await it to write the checkpoint now, and to wait until it is durable. Otherwise it is written within five seconds. */
export type PendingSave = Pick<Promise<void>, 'then' | 'catch' | 'finally'>;

/** The second argument of a worker's handler. */
export interface WorkContext
  extends Omit<
    AttemptSpec,
    | 'input'
    | 'again'
    | 'timeout_ms'
    | 'lease_ms'
    | 'grace_ms'
    | 'max_result_bytes'
    | 'last_attempt'
    | 'enqueued_ms'
    | 'retries_used'
  > {
  /** Unlike `attempt`, it does not count snoozes and deploys. */
  readonly retriesUsed?: number | null;
  /** When the run was enqueued. */
  readonly enqueuedAt?: Date | null;
  /** The attempt's time limit in milliseconds, or null if it has none. */
  readonly timeout?: number | null;
  /** No retry follows if this attempt fails. */
  readonly isLastAttempt?: boolean;
  /** Aborted with an `AttemptAbortedError` when the attempt must stop. The server then waits for the job's `grace` period. */
  readonly signal: AbortSignal;
  /** Appends a line to the run's output. */
  readonly log: (...values: readonly unknown[]) => void;
  /** Reports progress from 0 to 100, with an optional description. */
  readonly progress: (percent: number, text?: string) => void;
  /** Optional, so that a test can build a context without it; see `HandlerContext`. */
  readonly save?: (checkpoint: unknown) => PendingSave;
  /** Fails the attempt with the given reason. */
  readonly fail: (reason: string, options?: FailOptions) => never;
  /** Ends the attempt without using up a retry. The run starts again after `delay`, such as `5m` or milliseconds. */
  readonly snooze: (delay: string | number) => never;
}
