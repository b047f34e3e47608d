/** `carillon run wait`, and helpers with which other commands wait for a run or cancel it on Ctrl-C. */
import type { Command } from 'commander';
import type { Batch } from '../../../api/runs/batch-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { parseExactly } from '../../../base/json/json-parts.ts';
import { isRequestError, LONG_POLL_MS, pollUntilFinished, RUN_TIMEOUT } from '../../../client/client.ts';
import { retrying } from '../../../client/retry.ts';
import { isFinished } from '../../../jobs/run.ts';
import type { RunProblem } from '../../../jobs/runs/describe-refusals.ts';
import { parseDuration } from '../../../jobs/schedule/time/duration.ts';
import { exitCodeOfRun, INTERRUPTED, TERMINATED } from '../../exit-codes.ts';
import { requireUnit } from '../common/output.ts';
import { answerOf, type ClientFlags, cellText, type Session, sessionAction } from '../common/session.ts';
import { printFinishedRun, type RunResponse } from './finished-run.ts';
import { waitText } from './waiting-notes.ts';

/** How long to wait for a cancelled run to exit. A run that takes longer is still cancelled. */
export const STOP_WAIT = '25s';

export function addRunWait(run: Command): void {
  const wait = run
    .command('wait')
    .description('wait for a run to finish, print its output and exit with its exit code')
    .argument('<run>', 'run ID, as shown by carillon run list')
    .option('--batch', 'treat the ID as a batch ID from job run-many, and wait for all its runs and the job in --then')
    .option('--timeout <duration>', 'how long to wait; the run continues after the timeout', RUN_TIMEOUT);
  type Flags = ClientFlags & { readonly timeout: string; readonly batch?: boolean };
  sessionAction<Flags>(wait, async (session, { timeout, batch = false }, id) => {
    readTimeout(timeout);
    // Check the address with a quick request first: a blocking one cannot tell a wrong address from a server restart.
    await session.ask({ operation: batch ? 'batch' : 'run-get', id });
    if (batch) return waitForBatch(session, id, timeout);
    const advice = `run ${id} may still be running; to wait for it: carillon run wait ${id}${session.where}`;
    return waitForRun(acrossRestarts(session, advice), id, timeout);
  });
}

/** Waits for all runs of a batch and returns the exit code. Call it only after the server has responded once. */
export async function waitForBatch(session: Session, id: string, timeout?: string): Promise<number> {
  const advice = `the runs of batch ${id} may still be running; to wait for them: carillon run wait --batch ${id}${session.where}`;
  const { ask } = acrossRestarts(session, advice);
  const untilMs = performance.now() + (timeout === undefined ? Number.POSITIVE_INFINITY : readTimeout(timeout));
  do {
    const waitMs = Math.max(1, Math.min(LONG_POLL_MS, Math.ceil(untilMs - performance.now())));
    const reply = await ask({ operation: 'batch', id, query: { wait: `${waitMs}ms` } });
    const found = answerOf(reply);
    const followUp = found.follow_up;
    if (found.ended_at === null || followUp?.state === 'waiting') continue;
    if (session.isJson) session.print(`${reply.text}\n`);
    const counts = (['succeeded', 'failed', 'cancelled', 'missed'] as const).map(
      (field) => `${cellText(found[field])} ${field}`,
    );
    const ended = found.runs === 1 ? 'the run has ended' : `all ${cellText(found.runs)} runs have ended`;
    session.note(`${ended}: ${counts.join(', ')}`);
    const isFollowed = followUp === undefined || (await hasSucceeded({ ...session, ask }, followUp, untilMs));
    return isFollowed && found.succeeded === found.runs ? 0 : 1;
  } while (performance.now() < untilMs);
  throw new CodedError('deadline', `batch ${id} has not finished within ${timeout}: its runs continue`);
}

/** Waits for the follow-up of a batch that has ended, and reports its outcome. */
async function hasSucceeded(
  session: Session,
  { job, run: id, problem }: NonNullable<Batch['follow_up']>,
  untilMs: number,
): Promise<boolean> {
  if (id === null) {
    session.warn(`job ${job} did not start: ${problemOf(problem).detail}`);
    return false;
  }
  const { run } = await pollUntilFinished(session, id, Math.max(1, Math.ceil(untilMs - performance.now())));
  const text = `run ${id} of job ${job}`;
  if (!isFinished(run.state)) throw new CodedError('deadline', `${text} has not finished in time: it continues`);
  session.note(`${text} has ended: ${run.state}`);
  return run.state === 'succeeded';
}

/** The API's schemas leave the problem of a refused run untyped. */
export function problemOf(problem: unknown): RunProblem {
  if (typeof problem !== 'object' || problem === null) return {};
  return {
    ...('code' in problem && { code: String(problem.code) }),
    ...('detail' in problem && { detail: String(problem.detail) }),
  };
}

/** Retries requests across restarts of a server that has already responded. `advice` is appended to the final error. */
export function acrossRestarts(session: Session, advice: string): Session {
  session.retryPolicy.onResponse();
  const { ask } = withRetries(session);
  const giveUp = (cause: unknown): never => {
    if (!(cause instanceof CodedError) || isRequestError(cause)) throw cause;
    throw new CodedError(cause.code, `${cause.message}\n${advice}${session.where}`, { cause });
  };
  return { ...session, ask: (call, subject) => ask(call, subject).catch(giveUp) };
}

export async function waitForRun(session: Session, id: string, timeout: string): Promise<number> {
  const { run, text } = await waitUntilFinished(session, id, timeout);
  if (session.isJson) session.print(`${text}\n`);
  else printFinishedRun(run);
  return exitCodeOfRun(run.state, run.executions ?? []);
}

export async function waitUntilFinished(
  session: Session,
  id: string,
  timeout?: string,
): Promise<{ readonly run: RunResponse; readonly text: string }> {
  const timeoutMs = timeout === undefined ? Number.POSITIVE_INFINITY : readTimeout(timeout);
  const { run, text } = await pollUntilFinished(session, id, timeoutMs);
  if (isFinished(run.state)) return { run: parseExactly(text) as RunResponse, text };
  const now =
    run.state === 'pending'
      ? `has not started within ${timeout}: it ${waitText(run, session.where)}`
      : `is ${run.state}, and has not finished within ${timeout}: it continues`;
  throw new CodedError('deadline', `run ${id} ${now}`);
}

export function readTimeout(text: string): number {
  const timeoutMs = parseDuration(text) ?? 0;
  if (timeoutMs > 0) return timeoutMs;
  requireUnit('--timeout', text);
  throw new CodedError('invalid', `--timeout ${text}: write a duration such as 90s or 10m`);
}

interface StoppedRun {
  readonly id: string;
  /** A workflow run to cancel with it. */
  readonly workflow?: string | undefined;
}

/**
 * Stops the run on Ctrl-C or SIGTERM (as sent by `timeout` and CI systems) and waits for it to exit, unless the signal
 * is repeated. `run` may be a function that fetches the IDs.
 */
export function stopOnInterrupt(session: Session, run: StoppedRun | (() => Promise<StoppedRun>)): void {
  const stop = async (): Promise<void> => {
    const { id, workflow } = typeof run === 'function' ? await run() : run;
    session.note(`${workflow === undefined ? `run ${id}` : `workflow run ${workflow}`} is being cancelled`);
    if (workflow !== undefined) await session.ask({ operation: 'workflow-cancel', id: workflow });
    await session.ask({ operation: 'run-stop', id, query: { timeout: STOP_WAIT } });
  };
  for (const [signal, exitCode] of [
    ['SIGINT', INTERRUPTED],
    ['SIGTERM', TERMINATED],
  ] as const)
    process.once(signal, () => {
      void stop()
        .catch(() => undefined)
        .finally(() => process.exit(exitCode));
    });
}

/** Returns a session that retries requests, but only after a first response has shown the address to be right. */
export function withRetries(session: Session): Session {
  return { ...session, ask: retrying(session.ask, session.retryPolicy) };
}
