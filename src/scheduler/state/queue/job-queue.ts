/** Makes runs, and the targets of runs, wait for a slot. */

import { partsOfRun } from '../../../jobs/ids.ts';
import { hasUnits } from '../../../jobs/placement/concurrency-limit.ts';
import { type ApplyContext, jobRow } from '../core/apply-context.ts';
import { storeTargetWait } from '../core/run-store.ts';
import { markWaiting } from '../core/transitions.ts';
import { fireTimeOf } from '../history/fires.ts';
import { releaseUnits } from '../limits/shared-limits.ts';
import { settledWait } from '../model/pending-jump.ts';
import { type JobRow, NEVER_MS } from '../model/rows.ts';
import { findRun, waitOf } from '../model/run-lookup.ts';
import { isFannedOut, type Run, type RunRow, type Wait, type WaitId } from '../model/run-row.ts';
import { watchWait } from '../notifications/sla-deadlines.ts';
import { laneOf } from './lanes.ts';
import { withRecheck, withStartDeadline } from './start-deadlines.ts';

/** Stores the run with a new or changed wait, which joins a lane unless it is in a backoff or behind its key. */
export function setWait(applying: ApplyContext, row: JobRow, run: Run, given: Wait): RunRow {
  const wait = { ...settledWait(given, applying.loggedMs) };
  if (wait.isBehind === undefined && wait.fromMs <= applying.loggedMs)
    wait.lane = laneOf(applying.state, row, run, wait);
  else if (wait.lane !== undefined) delete wait.lane;
  return markWaiting(applying, run, wait);
}

/** Starts a run's first wait for a slot, and with it the time until its start deadline. */
export function startWaiting(applying: ApplyContext, row: JobRow, run: Run): RunRow {
  const { state, loggedMs } = applying;
  const lacksUnits = !hasUnits(state.limits, row.job.limits, loggedMs);
  return waitAsWhole(applying, row, withStartDeadline(applying, row, run), loggedMs, lacksUnits);
}

/** Makes a run wait for all its nodes again, because none of its attempts has started. */
export function requeue(
  applying: ApplyContext,
  row: JobRow,
  { holds, judgedBy: _judgedBy, ...run }: Run,
  fromMs: number,
): void {
  releaseUnits(applying.state, holds);
  waitAsWhole(applying, row, run, fromMs, false);
}

function waitAsWhole(applying: ApplyContext, row: JobRow, run: Run, fromMs: number, lacksUnits: boolean): RunRow {
  const { id, attempts, startByMs = NEVER_MS } = run;
  if (fireTimeOf(run) !== null) watchWait(applying, row, applying.loggedMs, startByMs);
  const wait = { run: id, ordinal: null, fromMs, untilMs: startByMs, node: null, attempt: attempts + 1, tries: 0 };
  return setWait(applying, row, run, withRecheck(applying, row, run, lacksUnits ? { ...wait, lacksUnits } : wait));
}

export interface FoundWait {
  readonly row: JobRow;
  readonly run: RunRow;
  readonly wait: Wait;
}

/** If the wait or its job is gone, emits `wait-ended` so that the leader drops it. */
export function findWait({ state, events }: ApplyContext, { run: id, ordinal }: WaitId): FoundWait | undefined {
  const row = jobRow(state, partsOfRun(id)[0]);
  const run = row && findRun(state, id);
  const wait = waitOf(state, run, ordinal);
  if (wait === undefined) events.push({ type: 'wait-ended', run: id, ordinal });
  return row && run && wait && { row, run, wait };
}

/** Ends a target's wait. That of a run with one target ends with the run's next phase. */
export function endTargetWait(applying: ApplyContext, run: RunRow, ordinal: number): void {
  if (isFannedOut(run)) storeTargetWait(applying, run, ordinal, undefined);
}
