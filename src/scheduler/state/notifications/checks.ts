/**
 * Timed checks of a job: SLA deadlines that no run has met yet, long waits, and the end of a throttled notification
 * hour. A job's checks share one row, keyed by the earliest time. `apply` finds it through the job's status, the leader
 * by scanning keys.
 *
 *   a time is due ─► check/<ms>/<uid> ─┬─ a run meets the deadline: removed
 *                                      └─ the deadline passes: a notification is sent
 */
import { patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { Check } from '../model/notification-rows.ts';
import { keys } from '../model/row-keys.ts';

/** Deadlines closer than this fraction of their duration are merged, so a frequent job has few checks. */
const NEAR_SHARE = 1 / 100;

export function addCheck(state: State, uid: string, check: Check): void {
  const checks = checksOf(state, uid);
  const nearMs = (check.atMs - check.nominalMs) * NEAR_SHARE;
  const isNear = ({ what, atMs }: Check) => what === check.what && Math.abs(atMs - check.atMs) < nearMs;
  if (!checks.some(isNear)) store(state, uid, [...checks, check]);
}

export function takeChecks(state: State, uid: string, isOver: (check: Check) => boolean): readonly Check[] {
  const checks = checksOf(state, uid);
  const over = checks.filter(isOver);
  if (over.length > 0) {
    const rest = checks.filter((check) => !over.includes(check));
    store(state, uid, rest);
  }
  return over;
}

function checksOf(state: State, uid: string): readonly Check[] {
  const { checkMs } = statusRow(state, uid);
  return checkMs === null ? [] : (state.get(keys.check(checkMs, uid))?.checks ?? []);
}

function store(state: State, uid: string, checks: readonly Check[]): void {
  const { checkMs } = statusRow(state, uid);
  const nextMs = checks.length === 0 ? null : Math.min(...checks.map(({ atMs }) => atMs));
  if (checkMs !== null && checkMs !== nextMs) state.delete(keys.check(checkMs, uid));
  if (nextMs !== null) state.put(keys.check(nextMs, uid), { type: 'check', checks });
  if (checkMs !== nextMs) patchStatus(state, uid, { checkMs: nextMs });
}
