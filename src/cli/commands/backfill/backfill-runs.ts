/** Finds the times to backfill in the job's history or current schedule, and runs the job for each, oldest first. */

import type { BackfillTimeJson } from '../../../api/backfills/schemas.ts';
import type { MissedLine } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { pollUntilFinished } from '../../../client/client.ts';
import { fetchWorkflow, pollWorkflow } from '../../../client/workflows.ts';
import { countedAs, BACKFILL_TIMES_MAX as TIMES_MAX } from '../../../jobs/runs/backfill.ts';
import { type BackfillNeeds, backfillRefusal, type Period, PeriodTimes } from '../../../jobs/runs/backfill-rules.ts';
import { writeInstant } from '../../../jobs/schedule/time/instant.ts';
import { answerOf, type Session } from '../common/session.ts';
import { fetchMissed, type MissedFlags, type MissedQuery } from './missed-times.ts';

/** How long the request that starts a run waits for the result. Most runs finish within this time. */
const FIRST_WAIT = '5s';

export interface Outcome {
  readonly succeeded: number;
  readonly failed: number;
  /** Runs not started because the job was paused during the backfill. */
  readonly left: number;
  /** Workflow runs that need a parent from elsewhere. Absent if there are none. */
  readonly waiting?: number;
}

interface BackfillOptions {
  readonly parallel: number;
  readonly waitWorkflow: boolean;
  readonly isMissingOnly: boolean;
  readonly inputs?: object | undefined;
  onFinished(result: BackfillTimeJson): void;
}

/** Requests each run itself, so that the backfill ends with the command. */
export async function backfillTimes(
  session: Session,
  name: string,
  times: readonly string[],
  { parallel, waitWorkflow, inputs, isMissingOnly, onFinished }: BackfillOptions,
): Promise<Outcome> {
  const startedMs = Date.now();
  if (times.length > 0) await checkJob(session, name, { inputValues: inputs, isSingleRun: times.length === 1 });
  const counts = { succeeded: 0, failed: 0, left: times.length, waiting: 0 };
  let [isPaused, skipped] = [false, 0];
  const next = times.values();
  const worker = async (): Promise<void> => {
    while (!isPaused) {
      const { value: time } = next.next();
      if (time === undefined) return;
      const started = await runFor(session, name, time, { inputs, isMissingOnly }).catch((error: unknown) => {
        if (!(error instanceof CodedError && error.reason === 'time-not-missing')) throw error;
      });
      counts.left -= 1;
      if (started === undefined) {
        skipped += 1;
        continue;
      }
      const { job, ...filled } = started;
      const { workflow } = filled;
      const whole = waitWorkflow && workflow !== undefined ? await workflowState(session, workflow) : undefined;
      counts[countedAs(filled.state, whole)] += 1;
      onFinished({ scheduled_at: time, ...filled, ...(whole === undefined ? {} : { workflow_state: whole }) });
      const current = whole === undefined ? job : answerOf(await session.ask({ operation: 'get', name }));
      // A pause that predates the backfill is ignored; a later one stops it.
      isPaused ||= Date.parse(current.paused?.since ?? '') > startedMs;
    }
  };
  await Promise.all(Array.from({ length: parallel }, worker));
  if (skipped > 0) session.note(skippedText(name, skipped));
  const { waiting, ...outcome } = counts;
  return waiting === 0 ? outcome : counts;
}

/** The server sees only single runs, so it cannot refuse the backfill as a whole. */
async function checkJob({ ask }: Session, name: string, needs: BackfillNeeds): Promise<void> {
  const { ephemeral, inputs = null, approve_within: approval } = answerOf(await ask({ operation: 'get', name }));
  const job = {
    name,
    ephemeral: ephemeral === true,
    inputs,
    approveWithinMs: approval || null,
  };
  const refusal = backfillRefusal(job, needs);
  if (refusal !== undefined) throw new CodedError(refusal.code, refusal.message);
}

const APPROVAL_POLL_MS = 2_000;

/** Waits for approvals, but not for a parent from elsewhere, which may be backfilled only after this job. */
async function workflowState({ ask }: Session, id: string): Promise<string> {
  for (;;) {
    const polled = await pollWorkflow(ask, id, { timeoutMs: Number.POSITIVE_INFINITY, stopsAtWaiting: true });
    if (polled.state !== 'waiting') return polled.state;
    const { state, steps } = await fetchWorkflow(ask, id);
    if (state === 'waiting' && !steps.some((step) => step.awaits_approval)) return state;
    await pollWorkflow(ask, id, { timeoutMs: APPROVAL_POLL_MS });
  }
}

export function notAwaitedText({ where }: Session, name = ''): string {
  return `dependent jobs may still be running or have failed: carillon workflow list${name && ` ${name}`}${where} shows them, and --wait-workflow waits for them`;
}

export function skippedText(name: string, count: number): string {
  return `skipped ${pluralize(count, 'time')} of job ${name} that another repair has taken over`;
}

export function stoppedText(name: string, { left }: Outcome, advice = 'repeat the command to continue'): string {
  return `job ${name} was paused meanwhile, with ${pluralize(left, 'time')} left: ${advice}`;
}

async function runFor(
  session: Session,
  name: string,
  time: string,
  { inputs, isMissingOnly }: Pick<BackfillOptions, 'inputs' | 'isMissingOnly'>,
) {
  const query = { timeout: FIRST_WAIT, ...(isMissingOnly && { missing: 'true' }) };
  const body = JSON.stringify({ scheduled_at: time, inputs });
  // Start and wait in one request: retention (`keep_runs`) could delete the run before a second request reads it.
  const job = answerOf(await session.ask({ operation: 'run', name, body, query }));
  const { id, workflow, ...run } = job.run;
  const state = run.executions === undefined ? await finalState(session, id) : run.state;
  return { job, run: id, state, ...(workflow === undefined ? {} : { workflow }) };
}

async function finalState(session: Session, id: string): Promise<string> {
  try {
    return (await pollUntilFinished(session, id, Number.POSITIVE_INFINITY)).run.state;
  } catch (cause) {
    // The run finished between two polls, and retention has already deleted it.
    if (cause instanceof CodedError && cause.code === 'not-found') return 'unknown';
    throw cause;
  }
}

const PREVIEW_MAX = 100;
const TIMES_PAGE_MAX = 1_000;

/** Expands a job's summary of missed times (`whole`) into the individual times, oldest first. */
export async function recordedTimes(
  session: Pick<Session, 'ask'>,
  whole: MissedLine,
  flags: MissedFlags,
): Promise<readonly string[]> {
  const { job: name, count, last } = whole;
  checkTimesLimit(count, `${name} has`);
  const times: string[] = [];
  for (let toMs = Date.parse(String(last)); times.length < count; toMs = Date.parse(times.at(-1) as string) - 1) {
    const missedQuery = { ...queryFor(whole, flags), to: String(toMs) };
    const [line] = await fetchMissed(session, missedQuery, { times: String(TIMES_PAGE_MAX), limit: '1' });
    // A concurrent backfill may have run the rest.
    if (line === undefined || line.times.length === 0) break;
    times.push(...line.times);
  }
  return times.reverse();
}

export function queryFor({ job: name, first, last }: MissedLine, flags: MissedFlags): MissedQuery {
  return { ...flags, name, from: String(Date.parse(String(first))), to: String(Date.parse(String(last))) };
}

export function checkTimesLimit(count: number, whose: string): void {
  if (count <= TIMES_MAX) return;
  const advice = 'use --from and --to to backfill a shorter period at a time';
  throw new CodedError(
    'invalid',
    `${whose} ${count} times to backfill, but the limit is ${TIMES_MAX}; nothing was run: ${advice}`,
  );
}

/** Lists the times of the job's current schedule within a period, oldest first. */
export async function scheduledTimes({ ask }: Session, name: string, period: Period): Promise<readonly string[]> {
  const found = new PeriodTimes(period);
  for (;;) {
    const query = { from: String(found.cursorMs), count: String(PREVIEW_MAX) };
    const page = answerOf(await ask({ operation: 'preview', name, query })).times;
    if (!found.add(page.map(({ utc }) => Date.parse(utc)))) return found.times.map((atMs) => writeInstant(atMs));
  }
}
