import { format } from 'node:util';
import { messageOf } from '../base/errors.ts';
import { AttemptFailure, failWork, snoozeWork } from '../executors/attempt-failure.ts';
import { keepResult, NO_RESULT } from '../executors/result-limits.ts';
import { progressOf, type WorkProgress } from '../jobs/runs/progress.ts';
import type { Work, WorkContext } from './worker.ts';

/** Overrides members of the handler's context, such as `attempt` or `signal`. */
export type AttemptOptions = Partial<Omit<WorkContext, 'log' | 'progress' | 'fail' | 'snooze'>>;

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
  /** The lines passed to `log`. */
  readonly output: string;
  /** All progress reports, in order. */
  readonly progress: readonly WorkProgress[];
}

/** Runs one attempt of a handler inline. The payload and the result pass through JSON, as they do in production. */
export async function runHandler<Payload, Result>(
  work: Work<Payload, Result>,
  payload: NoInfer<Payload>,
  options: AttemptOptions = {},
): Promise<HandlerOutcome<Result>> {
  const input = (JSON.parse(JSON.stringify(payload) ?? 'null') ?? undefined) as Payload;
  const progress: WorkProgress[] = [];
  let output = '';
  const context: WorkContext = {
    job: 'test',
    run: 'run-1',
    execution: `${options.run ?? 'run-1'}-${options.attempt ?? 1}`,
    attempt: 1,
    fence: options.attempt ?? 1,
    scheduled_at: null,
    parents: [],
    signal: new AbortController().signal,
    ...options,
    log: (...values) => {
      output += `${format(...values)}\n`;
    },
    progress: (percent, text) => void progress.push(progressOf(percent, text)),
    fail: failWork,
    snooze: snoozeWork,
  };
  try {
    const returned = await work(input, context);
    const { result, note } = returned === undefined ? NO_RESULT : keepResult(() => JSON.stringify(returned));
    return { state: 'succeeded', result: JSON.parse(result ?? 'null') as Result, output: output + note, progress };
  } catch (thrown) {
    return { ...failureOf(thrown), output, progress };
  }
}

function failureOf(thrown: unknown): Omit<HandlerOutcome<never>, 'output' | 'progress'> {
  if (!(thrown instanceof AttemptFailure))
    return {
      state: 'failed',
      error: thrown instanceof Error ? messageOf(thrown) : format(thrown),
      thrown,
      retry: true,
    };
  const { how, reason, retryInMs } = thrown;
  const delay = typeof retryInMs === 'number' ? { delayMs: retryInMs } : {};
  return how === 'snoozed'
    ? { state: 'snoozed', ...delay }
    : { state: 'failed', error: reason, retry: retryInMs !== null, ...delay };
}
