/**
 * Reopens an acknowledged problem when a new or returning error group joins it, and lets it be notified again. Errors
 * are compared only while an acknowledgement covers the problem, so other failures cost nothing more.
 */

import { MINUTE_MS } from '../../../base/time-units.ts';
import type { AttentionKind } from '../../../jobs/attention.ts';
import { acknowledgedKinds, coverSplitGroup, endAcknowledgement, uncoverGroup } from '../core/acknowledgements.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { attemptsOfTarget } from '../history/large-run.ts';
import { keys } from '../model/row-keys.ts';
import type { AttemptRow } from '../model/rows.ts';
import { idsIn, SECTION } from '../model/run-index.ts';
import { attemptOf, findRun } from '../model/run-lookup.ts';
import type { RunRow } from '../model/run-row.ts';
import type { StatusRow } from '../model/status-row.ts';
import { forgetCause } from '../notifications/incident-facts.ts';
import { reportAgain } from '../notifications/subscribers.ts';
import { groupOfAttempt, groupsOf, recordedGroupOf } from './error-groups.ts';

/** After this time, a group is present only if a retrying run still has it. */
const RECENT_MS = 5 * MINUTE_MS;
/** With this many recent groups, errors differ too much to tell a new one. */
export const RECENT_GROUPS_MAX = 50;
const SAMPLED_RANGES = [
  { prefix: SECTION.started },
  { prefix: SECTION.started, isReversed: true },
  { prefix: SECTION.running },
] as const;
const RUNS_PER_RANGE = 50;
const SAMPLED_FAILURES = 50;

/** Call once a kept failure has joined its group. */
export function noteKeptError(state: State, uid: string, group: string): void {
  if (!isAcknowledged(statusRow(state, uid), 'unretried-failures')) return;
  const groups = groupsOf(state, uid);
  if (groups.find(({ id }) => id === group)?.count !== 1) return;
  const others = groups.flatMap(({ id }) => (id === group ? [] : id));
  const former = formerGroup(state, uid, group);
  if (former !== undefined) coverSplitGroup(state, uid, { former, group, others });
  else if (uncoverGroup(state, uid, group, others)) notifyAgain(state, uid, 'unretried-failures');
}

/** The group in which one of the newest kept failures has the same error: it may have joined a coarser group. */
function formerGroup(state: State, uid: string, group: string): string | undefined {
  let number = statusRow(state, uid).newestFailure;
  for (let count = 0; number !== null && count < SAMPLED_FAILURES; count += 1) {
    const row = state.get(keys.failure(uid, number));
    const run = row && state.get(keys.run(uid, row.run));
    if (run && recordedGroupOf(state, run).group === group) return row.group;
    number = row?.older ?? null;
  }
  return undefined;
}

/** The error ID of the job's last failed run, if that problem is acknowledged. */
export function acknowledgedRunError(state: State, status: StatusRow): string | undefined {
  if (status.lastFailure === null || !isAcknowledged(status, 'failed-run')) return undefined;
  const run = findRun(state, status.lastFailure.run);
  return run && recordedGroupOf(state, run).errorId;
}

/** `before` is the `acknowledgedRunError` from before a run ended, whose end may have removed the earlier run. */
export function noteRunError(state: State, uid: string, before: string): void {
  if ((acknowledgedRunError(state, statusRow(state, uid)) ?? before) !== before) reopen(state, uid, 'failed-run');
}

/** Call for a failed attempt that will be retried. A run's last attempt belongs to one of the other problems. */
export function noteAttemptError(
  { state, loggedMs }: ApplyContext,
  uid: string,
  run: RunRow,
  failed: { readonly row: AttemptRow; readonly ordinal: number; readonly attempt: number },
): void {
  const status = statusRow(state, uid);
  const { trend } = status;
  if (trend === null || !isAcknowledged(status, 'failing-attempts')) return;
  const group = groupOfAttempt(state, failed.row);
  const recent = (trend.groups ?? []).filter(({ lastMs }) => loggedMs - lastMs < RECENT_MS);
  const seen = new Set([group]);
  if (!recent.some(({ id }) => id === group)) {
    if (recent.length >= RECENT_GROUPS_MAX) return;
    const previous = attemptOf(state, run, failed.ordinal, failed.attempt - 1);
    const present =
      previous && groupOfAttempt(state, previous) === group ? [group] : retryingGroups(state, uid, run.id);
    for (const id of present) seen.add(id);
    if (!present.includes(group) && seen.size <= RECENT_GROUPS_MAX) reopen(state, uid, 'failing-attempts');
  }
  const groups = [...[...seen].map((id) => ({ id, lastMs: loggedMs })), ...recent.filter(({ id }) => !seen.has(id))];
  patchStatus(state, uid, { trend: { ...trend, groups: groups.slice(0, RECENT_GROUPS_MAX) } });
}

/** A group that this sample lacks counts as new, so a doubt is reported rather than silenced. */
function retryingGroups(state: State, uid: string, except: string): readonly string[] {
  const ids = new Set<string>();
  for (const range of SAMPLED_RANGES) {
    let count = 0;
    for (const { run } of idsIn(state, uid, range)) {
      if (run !== except) ids.add(run);
      if (++count === RUNS_PER_RANGE) break;
    }
  }
  return [...ids].flatMap((id) => {
    const run = findRun(state, id);
    if (run === undefined) return [];
    const last = attemptOf(state, run, 0, attemptsOfTarget(state, run, 0) - Number(run.attempt?.state === 'assigned'));
    return last === undefined ? [] : groupOfAttempt(state, last);
  });
}

function isAcknowledged(status: StatusRow, kind: AttentionKind): boolean {
  return acknowledgedKinds(status).includes(kind);
}

function reopen(state: State, uid: string, kind: AttentionKind): void {
  endAcknowledgement(state, uid, kind);
  notifyAgain(state, uid, kind);
}

function notifyAgain(state: State, uid: string, kind: AttentionKind): void {
  // For the other kinds, `failed` reports the new error.
  if (kind === 'failing-attempts') reportAgain(state, uid, kind);
  else forgetCause(state, uid);
  const { told } = statusRow(state, uid);
  if (told?.attention?.includes(kind))
    patchStatus(state, uid, { told: { ...told, attention: told.attention.filter((one) => one !== kind) } });
}
