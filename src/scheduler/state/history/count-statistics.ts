/**
 * Counts outcomes in a job's open day. That is part of its status row, which the end of a run changes anyway. The first
 * outcome of a later day closes it, so there is no timer, and an idle job writes nothing.
 */
import type { FireOutcome } from '../../../jobs/fire.ts';
import { dayOf } from '../../../jobs/statistics.ts';
import { type ApplyContext, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { EndedRun } from '../model/run-row.ts';
import { dayFromStored, pageOf, type StoredDay } from '../model/statistics-rows.ts';
import type { StatusRow } from '../model/status-row.ts';
import { ATTEMPTS_PER_ENTRY_MAX, lastOfTarget, workingTimeOf } from './large-run.ts';
import { closeDays } from './statistics-pages.ts';

/** Positions in a `StoredDay`. */
const COUNT = { succeeded: 1, failed: 5, skipped: 6, missed: 7, cancelled: 8, 'partially-failed': 9 } as const;
const [DURATIONS, DURATION_SUM, DURATION_MAX] = [2, 3, 4] as const;

/** Records when the cluster began to count. Call at the end of each entry. */
export function beginStatistics(state: State): void {
  if (state.meta.statistics === undefined) state.setMeta('statistics', { sinceMs: state.meta.loggedMs });
}

export function countRunEnd(applying: ApplyContext, uid: string, status: StatusRow, run: EndedRun): void {
  const today = editToday(applying, uid, status);
  today[COUNT[run.phase]] += 1;
  const durationMs = run.phase === 'succeeded' ? durationOf(applying.state, run) : undefined;
  if (durationMs === undefined) return;
  today[DURATIONS] += 1;
  today[DURATION_SUM] += durationMs;
  today[DURATION_MAX] = Math.max(today[DURATION_MAX], durationMs);
}

/** Counts scheduled times or triggers that get no run. The others count when their run ends. */
export function countTimes(
  applying: ApplyContext,
  uid: string,
  { outcome, count }: { readonly outcome: FireOutcome; readonly count: number },
): void {
  if (outcome === 'skipped' || outcome === 'missed')
    editToday(applying, uid, statusRow(applying.state, uid))[COUNT[outcome]] += count;
}

/** Returns a new copy of today's figures, which the status row already refers to. */
function editToday({ state, loggedMs }: ApplyContext, uid: string, current: StatusRow): [...StoredDay] {
  const status = state.editStatus(uid, current);
  const [open, day] = [status.openDay, dayOf(loggedMs)];
  const isOngoing = open !== null && open[0] >= day;
  if (open !== null && !isOngoing) closeDays(state, uid, pageOf(open[0]), [dayFromStored(open)]);
  const today: [...StoredDay] = isOngoing ? [...open] : [day, 0, 0, 0, 0, 0, 0, 0, 0, 0];
  status.openDay = today;
  return today;
}

/** The duration of all attempts together, on the slowest node. */
function durationOf(state: State, run: EndedRun): number | undefined {
  let longestMs: number | undefined;
  for (let ordinal = 0; ordinal < Math.min(run.targets, ATTEMPTS_PER_ENTRY_MAX); ordinal += 1) {
    const workedMs = workingTimeOf(ordinal === 0 ? run.attempt : lastOfTarget(state, run, ordinal));
    if (workedMs !== undefined) longestMs = Math.max(longestMs ?? 0, workedMs);
  }
  return longestMs;
}
