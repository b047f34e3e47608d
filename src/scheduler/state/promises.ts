/**
 * SLA deadlines: after each scheduled time a run must start (`must_start_within`) and succeed (`must_succeed_by`) in
 * time. Each deadline is a check that a run removes by meeting it. If the leader reports it due first, a notification
 * is sent.
 */
import { partsOfRun, runIdOf } from '../../jobs/ids.ts';
import { CAUSE } from '../../jobs/run.ts';
import { type Applying, jobRow, patchRun } from './applying.ts';
import { addCheck, takeChecks } from './checks.ts';
import type { Command } from './command.ts';
import { isAtLevel } from './feature-level.ts';
import type { NewFire } from './fires.ts';
import { pausesNow } from './held-runs.ts';
import { runsThatWaitLong } from './long-waits.ts';
import type { Check } from './message-rows.ts';
import { containUnlessSuspended } from './quarantine.ts';
import { keys } from './row-keys.ts';
import type { JobRow, RunRow } from './rows.ts';
import { LONG_WAIT_MS } from './start-by.ts';
import { lackOf } from './tell.ts';
import { isWanted, patchTold, sumUp, tell } from './told.ts';
import { toldRun } from './told-run.ts';
import { ledgerTimeOf } from './triggers.ts';

/**
 * Adds the deadlines of a scheduled time, unless it was skipped deliberately. Call it before creating the run, which
 * may meet them immediately. `succeedByMs` is computed by the leader.
 */
export function addPromises(
  { state }: Applying,
  { uid, job }: JobRow,
  { lastMs: nominalMs, outcome, reason }: Pick<NewFire, 'lastMs' | 'outcome' | 'reason'>,
  succeedByMs?: number,
): void {
  if (outcome === 'skipped' && reason !== 'overlap') return;
  const promise = (what: Check['what'], atMs: number): void => {
    if (isWanted(state, job, what)) addCheck(state, uid, { what, nominalMs, atMs });
  };
  const { mustStartWithinMs, mustSucceedBy } = job;
  if (mustStartWithinMs !== null) promise('not-started', nominalMs + mustStartWithinMs);
  const byMs = typeof mustSucceedBy === 'number' ? nominalMs + mustSucceedBy : succeedByMs;
  if (mustSucceedBy !== null && byMs !== undefined) promise('not-succeeded', byMs);
}

/** Waits that become long within the same minute share one check at the end of that minute. */
const TOGETHER_MS = 60_000;

/**
 * Schedules a `waiting` notification for when a run's or retry's wait becomes long. There is none if the wait expires
 * first (`untilMs`), since the miss is reported instead.
 */
export function watchWait({ state }: Applying, { uid, job }: JobRow, fromMs: number, untilMs: number): void {
  const atMs = Math.ceil((fromMs + LONG_WAIT_MS) / TOGETHER_MS) * TOGETHER_MS;
  if (isAtLevel(state, 9) && atMs < untilMs && isWanted(state, job, 'waiting'))
    addCheck(state, uid, { what: 'waiting', nominalMs: fromMs, atMs });
}

/** Two leaders may both report a due check or a slow run; the first wins. */
export function applyChecks(applying: Applying, command: Extract<Command, { type: 'check-times' }>): void {
  const { checks, slow, held = [] } = command;
  const { state } = applying;
  for (const key of checks) {
    const row = state.has(key) ? jobRow(state, keys.uidAtEnd(key)) : undefined;
    if (row !== undefined) containUnlessSuspended(applying, row.uid, () => tellDueChecks(applying, row, held));
  }
  for (const { run, limitMs } of slow)
    containUnlessSuspended(applying, partsOfRun(run)[0], () => tellSlow(applying, run, limitMs));
}

function tellDueChecks(applying: Applying, row: JobRow, held: readonly string[]): void {
  const due = takeChecks(applying.state, row.uid, ({ atMs }) => atMs <= applying.loggedMs);
  for (const what of new Set(due.map((check) => check.what)))
    if (what !== 'waiting' || !held.includes(row.uid))
      tellCheck(applying, row, due.findLast((check) => check.what === what) as Check);
}

function tellSlow(applying: Applying, id: string, limitMs: number): void {
  const { state } = applying;
  const [uid, key] = partsOfRun(id);
  const row = jobRow(state, uid);
  const run = state.get<RunRow>(keys.run(uid, key));
  if (row === undefined || run?.state !== 'running' || run.isSlow === true) return;
  patchRun(state, uid, key, { isSlow: true });
  tell(applying, row, { happening: 'slow', nominalMs: run.scheduledAtMs, run: toldRun(state, run), limitMs });
}

/** Sends the notification for a due check. Of several due checks of one kind, the caller passes the last. */
function tellCheck(applying: Applying, row: JobRow, { what, nominalMs, atMs }: Check): void {
  const { mustStartWithinMs, mustSucceedBy } = row.job;
  if (what === 'summary') return sumUp(applying, row);
  if (what === 'waiting') return tellWaiting(applying, row);
  // The job may have been changed since.
  if ((what === 'not-started' ? mustStartWithinMs : mustSucceedBy) === null) return;
  const { state } = applying;
  const run = state.get<RunRow>(keys.run(...partsOfRun(runIdOf(row.uid, CAUSE.schedule, nominalMs))));
  const lack = run?.state === 'pending' ? lackOf(row, run) : {};
  patchTold(state, row.uid, { isTroubled: true });
  tell(applying, row, { happening: what, nominalMs, limitMs: atMs - nominalMs, ...lack });
}

/** Ignores paused jobs, and pending manual runs, since hundreds of those may be queued deliberately. */
function tellWaiting(applying: Applying, row: JobRow): void {
  const { state, loggedMs } = applying;
  if (pausesNow(state, row.uid, loggedMs).length > 0) return;
  const run = runsThatWaitLong(state, row.uid).find((one) => one.state === 'running' || ledgerTimeOf(one) !== null);
  if (run === undefined) return;
  patchTold(state, row.uid, { isTroubled: true });
  const { scheduledAtMs: nominalMs, reason } = run;
  tell(applying, row, { happening: 'waiting', nominalMs, run: toldRun(state, run), reason, limitMs: LONG_WAIT_MS });
}
