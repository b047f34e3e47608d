/** Records the failures and missed times from which the leader finds a job's incidents. */

import { isInMaintenance } from '../core/acknowledgements.ts';
import { type ApplyContext, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { JobRow } from '../model/rows.ts';
import type { RunRow } from '../model/run-row.ts';
import { streakAfterFailure, streakAfterSuccess } from './failure-streak.ts';
import { QUIET_MS } from './incidents.ts';
import { hasSubscribers, notificationStateOf, patchNotificationState } from './subscribers.ts';

/** Reads a run's error, which only a job with subscribers pays for. */
export type ErrorReader = (state: State, run: RunRow) => Readonly<Record<'errorId' | 'error', string>>;

export function recordFailure({ state, loggedMs }: ApplyContext, row: JobRow, run: RunRow, errorOf: ErrorReader): void {
  if (!hasSubscribers(state, row.job, 'incident')) return;
  const status = statusRow(state, row.uid);
  const { errorId: group, error } = errorOf(state, run);
  const streak = streakAfterFailure(status.told?.streak, {
    ...{ group, error, run: run.id, inRow: status.told?.failures ?? 1 },
    atMs: loggedMs,
    ended: status.finishedNext,
    isSilenced: isInMaintenance(status, loggedMs),
  });
  patchNotificationState(state, row.uid, { streak });
}

export function recordSuccess(state: State, uid: string): void {
  const { streak } = notificationStateOf(state, uid);
  if (streak !== undefined && streak.excess > 0)
    patchNotificationState(state, uid, { streak: streakAfterSuccess(streak) });
}

export function recordMisses({ state, loggedMs }: ApplyContext, row: JobRow, added: number, reason: string): void {
  const status = statusRow(state, row.uid);
  if (!hasSubscribers(state, row.job, 'incident') || isInMaintenance(status, loggedMs)) return;
  const before = status.told?.misses;
  const { sinceMs = loggedMs, count = 0 } = before !== undefined && loggedMs - before.lastMs < QUIET_MS ? before : {};
  patchNotificationState(state, row.uid, { misses: { sinceMs, lastMs: loggedMs, count: count + added, reason } });
}

/** Lets the latest error become the cause of the job's incident. */
export function forgetCause(state: State, uid: string): void {
  const { streak } = notificationStateOf(state, uid);
  if (streak !== undefined) patchNotificationState(state, uid, { streak: { ...streak, cause: null } });
}
