import { losslessJson } from '../base/json/lossless-json.ts';
import { SystemClock } from '../base/system-clock.ts';
import { isAttemptFailure } from '../executors/attempt-failure.ts';
import { RESULT_BYTES_MAX } from '../executors/result-limits.ts';
import { progressOf, type WorkProgress } from '../jobs/runs/progress.ts';
import { Attempt } from './work/attempt.ts';
import { CheckpointWriter, type OpenCheckpoints } from './work/checkpoints.ts';
import type { Handler, WorkContext } from './work/handler.ts';
import type { AttemptSpec } from './work/port.ts';

/** Overrides members of the handler's context, such as `attempt` or `signal`. */
export type AttemptOptions = Partial<Omit<WorkContext, 'log' | 'progress' | 'save' | 'fail' | 'snooze'>>;

export interface HandlerOutcome<Result = unknown> {
  readonly state: 'succeeded' | 'failed' | 'snoozed';
  /** If it succeeded: what a caller would receive, which is null if there is no result or it was omitted. */
  readonly result?: Result;
  /** If it failed: the reason. */
  readonly error?: string;
  /** If it failed: what the handler threw, unless it called `fail`. */
  readonly thrown?: unknown;
  /** If it failed: false if the handler ruled out a retry. */
  readonly retry?: boolean;
  /** The delay that the handler passed to `snooze` or `fail`. */
  readonly delayMs?: number;
  /** True if the handler passed `exact` to `fail`. */
  readonly exact?: true;
  /** True if `result` is null because it is too large or has no JSON form. */
  readonly isResultOmitted?: true;
  /** Why the result was omitted. */
  readonly omission?: string;
  /** Unless it succeeded: the checkpoint that the next attempt would get, if there is one. */
  readonly checkpoint?: unknown;
  /** The lines passed to `log`, warnings, and the stack trace of what the handler threw. */
  readonly output: string;
  /** All progress reports, in order. */
  readonly progress: readonly WorkProgress[];
}

/** Runs one attempt of a handler inline. The payload and the result pass through JSON, as they do in production. */
export async function runHandler<Payload, Result>(
  work: Handler<Payload, Result>,
  payload: NoInfer<Payload>,
  options: AttemptOptions = {},
): Promise<HandlerOutcome<Result>> {
  const { signal, run = 'run-1', attempt: number = 1, timeout = null, isLastAttempt = false, ...others } = options;
  const { retriesUsed, enqueuedAt, checkpoint = null, ...facts } = others;
  let saved: unknown = JSON.parse(losslessJson(checkpoint, 'checkpoint'));
  const spec: AttemptSpec = {
    job: 'test',
    run,
    execution: `${run}-${number}`,
    attempt: number,
    fence: number,
    max_result_bytes: RESULT_BYTES_MAX,
    scheduled_at: null,
    parents: [],
    again: false,
    timeout_ms: timeout,
    lease_ms: null,
    last_attempt: isLastAttempt,
    retries_used: retriesUsed ?? 0,
    enqueued_ms: (enqueuedAt ?? new Date()).getTime(),
    ...facts,
    ...(saved !== null && { checkpoint: JSON.parse(JSON.stringify(saved)) }),
    input: JSON.parse(losslessJson(payload, 'payload') ?? 'null'),
  };
  const send = async (body: string): Promise<void> => {
    saved = (JSON.parse(body) as { readonly checkpoint: unknown }).checkpoint;
  };
  const open: OpenCheckpoints = (own, warn) => new CheckpointWriter(own, send, new SystemClock(), warn);
  const attempt = new Attempt(spec, () => {}, undefined, open);
  const progress: WorkProgress[] = [];
  let thrown: unknown;
  await attempt.run(async (input, context) => {
    const record: WorkContext['progress'] = (percent, text) => {
      progress.push(progressOf(percent, text));
      context.progress(percent, text);
    };
    try {
      return await work(input as Payload, { ...context, signal: signal ?? context.signal, progress: record });
    } catch (error) {
      thrown = error;
      throw error;
    }
  }, spec);
  const {
    result = null,
    error,
    exact,
    omission,
  } = JSON.parse(`{${attempt.end}}`) as { result?: Result; error?: string; exact?: true; omission?: string };
  const end =
    error === undefined ? ({ state: 'succeeded', result: result as Result } as const) : failureOf(error, thrown);
  const kept = error !== undefined && saved !== null && { checkpoint: saved };
  return {
    ...end,
    ...(exact && { exact }),
    ...(omission !== undefined && { isResultOmitted: true, omission }),
    ...kept,
    output: attempt.output,
    progress,
  };
}

function failureOf(error: string, thrown: unknown): Omit<HandlerOutcome<never>, 'output' | 'progress'> {
  if (!isAttemptFailure(thrown)) return { state: 'failed', error, thrown, retry: true };
  const { how, retryInMs } = thrown;
  const delay = typeof retryInMs === 'number' ? { delayMs: retryInMs } : {};
  return how === 'snoozed'
    ? { state: 'snoozed', ...delay }
    : { state: 'failed', error, retry: retryInMs !== null, ...delay };
}
