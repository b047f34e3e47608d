/** Sends the notifications for missed SLA deadlines, long waits and slow runs, when the leader reports them. */

import { partsOfRun, runIdOf } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { type ApplyContext, jobRow } from '../core/apply-context.ts';
import { containUnlessSuspended } from '../core/quarantine.ts';
import { patchRun } from '../core/run-store.ts';
import { fireTimeOf } from '../history/fires.ts';
import type { Command } from '../model/command.ts';
import type { Check } from '../model/notification-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { reasonOf, stateOf } from '../model/run-row.ts';
import { takeChecks } from '../notifications/checks.ts';
import { shortageFields } from '../notifications/run-notifications.ts';
import { summarizeRun } from '../notifications/run-summary.ts';
import { hasDeadline, LONG_WAIT_MS, recordMissedDeadline } from '../notifications/sla-deadlines.ts';
import {
  hasSubscribers,
  notifySubscribers,
  patchNotificationState,
  sendSummaries,
} from '../notifications/subscribers.ts';
import { longWaitingRuns } from '../queue/long-waits.ts';
import { activePauses, pauseOfRun } from '../queue/pauses.ts';

/** Two leaders may both report a due check or a slow run; the first wins. */
export function applyChecks(applying: ApplyContext, command: Extract<Command, { type: 'check-times' }>): void {
  const { checks, slow, held = [] } = command;
  const { state } = applying;
  for (const key of checks) {
    const row = state.has(key) ? jobRow(state, keys.uidAtEnd(key)) : undefined;
    if (row !== undefined) containUnlessSuspended(applying, row.uid, () => notifyDueChecks(applying, row, held));
  }
  for (const { run, limitMs } of slow)
    containUnlessSuspended(applying, partsOfRun(run)[0], () => notifySlow(applying, run, limitMs));
}

function notifyDueChecks(applying: ApplyContext, row: JobRow, held: readonly string[]): void {
  const due = takeChecks(applying.state, row.uid, ({ atMs }) => atMs <= applying.loggedMs);
  for (const what of new Set(due.map((check) => check.what)))
    if (what !== 'waiting' || !held.includes(row.uid))
      notifyCheck(applying, row, due.findLast((check) => check.what === what) as Check);
}

function notifySlow(applying: ApplyContext, id: string, limitMs: number): void {
  const { state } = applying;
  const [uid, key] = partsOfRun(id);
  const row = jobRow(state, uid);
  const run = state.get(keys.run(uid, key));
  if (row === undefined || run === undefined || stateOf(run) !== 'running' || run.isSlow === true) return;
  patchRun(state, uid, key, { isSlow: true });
  notifySubscribers(applying, row, {
    happening: 'slow',
    nominalMs: run.scheduledAtMs,
    run: summarizeRun(state, run),
    limitMs,
  });
}

/** Sends the notification for a due check. Of several due checks of one kind, the caller passes the last. */
function notifyCheck(applying: ApplyContext, row: JobRow, check: Check): void {
  const { what, nominalMs, atMs } = check;
  if (what === 'summary') return sendSummaries(applying, row);
  if (what === 'waiting') return notifyWaiting(applying, row);
  // The job may have been changed since.
  if (!hasDeadline(row.job, what)) return;
  const { state } = applying;
  recordMissedDeadline(state, row.uid, check);
  // Otherwise `recovered` would follow a problem that nobody was notified of.
  if (!hasSubscribers(state, row.job, what)) return;
  const run = state.get(keys.run(...partsOfRun(runIdOf(row.uid, CAUSE.schedule, nominalMs))));
  const lack = run !== undefined && stateOf(run) === 'pending' ? shortageFields(row, run) : {};
  patchNotificationState(state, row.uid, { isTroubled: true });
  notifySubscribers(applying, row, { happening: what, nominalMs, limitMs: atMs - nominalMs, ...lack });
}

/** Ignores paused jobs, and pending manual runs, since hundreds of those may be queued deliberately. */
function notifyWaiting(applying: ApplyContext, row: JobRow): void {
  const { state, loggedMs } = applying;
  const pauses = activePauses(state, row.uid, loggedMs);
  if (pauses.some(({ runType }) => runType === undefined)) return;
  const run = longWaitingRuns(state, row.uid).find(
    (one) => (stateOf(one) === 'running' || fireTimeOf(one) !== null) && pauseOfRun(row.job, one, pauses) === null,
  );
  if (run === undefined) return;
  patchNotificationState(state, row.uid, { isTroubled: true });
  const [nominalMs, reason] = [run.scheduledAtMs, reasonOf(run)];
  notifySubscribers(applying, row, {
    happening: 'waiting',
    nominalMs,
    run: summarizeRun(state, run),
    reason,
    limitMs: LONG_WAIT_MS,
  });
}
