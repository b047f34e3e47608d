/**
 * SLA deadlines: after each scheduled time a run must start (`must_start_within`) and succeed (`must_succeed_by`) in
 * time. Each deadline is a check that a run removes by meeting it. If the leader reports it due first, a notification
 * is sent, and the job needs attention until its next success.
 */
import type { Job } from '../../../jobs/job.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { NewFire } from '../history/fires.ts';
import type { Check } from '../model/notification-rows.ts';
import type { JobRow } from '../model/rows.ts';
import { addCheck } from './checks.ts';
import { hasSubscribers } from './subscribers.ts';

/**
 * Adds the deadlines of a scheduled time, unless it was skipped deliberately. Call it before creating the run, which
 * may meet them immediately. `succeedByMs` is computed by the leader.
 */
export function addDeadlines(
  { state }: ApplyContext,
  { uid, job }: JobRow,
  { lastMs: nominalMs, outcome, reason }: Pick<NewFire, 'lastMs' | 'outcome' | 'reason'>,
  logicalMs: number | undefined,
  succeedByMs?: number,
): void {
  if (outcome === 'skipped' && reason !== 'overlap') return;
  const addDeadline = (what: Check['what'], atMs: number): void =>
    addCheck(state, uid, { what, nominalMs, atMs, ...(logicalMs !== undefined && { logicalMs }) });
  const { mustStartWithinMs, mustSucceedBy } = job;
  if (mustStartWithinMs !== null) addDeadline('not-started', nominalMs + mustStartWithinMs);
  const byMs = typeof mustSucceedBy === 'number' ? nominalMs + mustSucceedBy : succeedByMs;
  if (mustSucceedBy !== null && byMs !== undefined) addDeadline('not-succeeded', byMs);
}

export function hasDeadline({ mustStartWithinMs, mustSucceedBy }: Job, what: Check['what']): boolean {
  return (what === 'not-started' ? mustStartWithinMs : mustSucceedBy) !== null;
}

export function recordMissedDeadline(state: State, uid: string, { nominalMs, atMs, ...check }: Check): void {
  const { missedDeadline: earlier, lastSuccessMs } = statusRow(state, uid);
  // The late run may have succeeded before the leader reported the deadline.
  if ((lastSuccessMs ?? 0) > atMs) return;
  patchStatus(state, uid, {
    missedDeadline: { ...check, limitMs: atMs - nominalMs, sinceMs: earlier?.sinceMs ?? atMs },
  });
}

/** After waiting this long for a slot, a run causes a notification. */
export const LONG_WAIT_MS = 600_000;
/** Waits that become long within the same minute share one check at the end of that minute. */
const CHECK_ROUNDING_MS = 60_000;

/**
 * Schedules a `waiting` notification for when a run's or retry's wait becomes long. There is none if the wait expires
 * first (`untilMs`), since the miss is reported instead.
 */
export function watchWait({ state }: ApplyContext, { uid, job }: JobRow, fromMs: number, untilMs: number): void {
  const atMs = Math.ceil((fromMs + LONG_WAIT_MS) / CHECK_ROUNDING_MS) * CHECK_ROUNDING_MS;
  if (atMs < untilMs && hasSubscribers(state, job, 'waiting'))
    addCheck(state, uid, { what: 'waiting', nominalMs: fromMs, atMs });
}
