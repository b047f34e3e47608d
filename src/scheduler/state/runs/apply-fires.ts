/**
 * Applies the leader's plan for a range of a job's scheduled times: run, skip or miss. The range must start at the
 * job's cursor (the last time that has an outcome), so that no scheduled time is lost or repeated.
 */

import type { FireReason } from '../../../jobs/fire.ts';
import { forbidsOverlap } from '../../../jobs/job.ts';
import { hasPauseEnded, pausedThroughMs, pausesOf } from '../../../jobs/pause.ts';
import { CAUSE, isRequestedCause } from '../../../jobs/run.ts';
import { type ApplyContext, jobRow, moveDue, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { parentFieldsOf } from '../dependencies/parent-runs.ts';
import { appendFire, type NewFire } from '../history/fires.ts';
import { mustShed } from '../limits/backlog-caps.ts';
import { isDiskScarce } from '../limits/backpressure.ts';
import { countRun, hasReachedMaxRuns } from '../limits/max-runs.ts';
import type { FireItem } from '../model/command.ts';
import { RESTORED } from '../model/meta-fields.ts';
import type { JobRow } from '../model/rows.ts';
import type { StatusRow } from '../model/status-row.ts';
import { notifyMiss } from '../notifications/run-notifications.ts';
import { addDeadlines } from '../notifications/sla-deadlines.ts';
import { placeOnFreeNodes } from '../queue/busy-nodes.ts';
import { longWaitingRuns, longWaits } from '../queue/long-waits.ts';
import { missRoot } from '../workflows/end-steps.ts';
import { isBlockedByOverlap, overtakeLongWaits, prepareExclusiveRun } from './apply-ends.ts';
import { abandonWait } from './apply-expiries.ts';
import { createRun, nextRunOrder, recordNodeShortage } from './apply-runs.ts';

export function applyFireItem(applying: ApplyContext, item: FireItem): void {
  const { state, events } = applying;
  const row = jobRow(state, item.uid);
  if (row === undefined) return;
  const before = statusRow(state, item.uid);
  if (!continuesChain(item, before)) {
    events.push({ type: 'due-moved', uid: item.uid, nextMs: before.nextMs });
    return;
  }
  if (item.plan === 'run' && before.openRuns > 0 && !isPaused(state, row, before, item)) expireLongWaits(applying, row);
  const status = statusRow(state, item.uid);
  const nextMs = hasReachedMaxRuns(row.job, status) ? null : item.nextMs;
  const isPauseOver = status.paused !== null && hasPauseEnded(status.paused, item.lastMs);
  patchStatus(state, item.uid, {
    cursorMs: item.lastMs,
    nextMs,
    ...(isPauseOver ? { paused: null } : {}),
  });
  moveDue(applying, item.uid, status.nextMs, nextMs);

  // A delayed run checks for overlap when its delay ends.
  const isDelayed = item.beginsMs !== undefined;
  const overlaps = !isDelayed && isBlockedByOverlap(state, row, status);
  const freeNodes = item.plan === 'run' && overlaps ? placeOnFreeNodes(state, row, item.targets) : null;
  const fire = decideFire(applying, row, item, whySkipped(applying, item, row, status, overlaps && freeNodes === null));
  appendFire(applying, item.uid, row.generation, fire);
  addDeadlines(applying, row, fire, item.succeedByMs);
  const time = { logicalMs: item.lastMs, ...(item.offsetMs === undefined ? {} : { offsetMs: item.offsetMs }) };
  if (fire.outcome === 'open') {
    const isQueued = !isDelayed && freeNodes === null && prepareExclusiveRun(applying, row);
    const begins = item.beginsMs === undefined ? {} : { beginsMs: item.beginsMs };
    const origin = { cause: CAUSE.schedule, scheduledAtMs: item.firstMs, ...begins } as const;
    const needs = item.dayStartMs === undefined ? null : parentFieldsOf(state, row, item.dayStartMs);
    const targets = needs?.needsSinceMs === undefined ? (freeNodes?.targets ?? item.targets) : [];
    const fields = { ...(freeNodes === null ? {} : { leftOut: freeNodes.leftOut }), ...needs };
    const run = createRun(applying, row, { ...origin, fields, lineage: { type: 'root', ...time } }, targets, isQueued);
    recordNodeShortage(state, run, item.lack);
    countRun(applying, row);
  } else if (fire.outcome === 'missed') notifyMiss(applying, row, fire);
  events.push({
    type: 'fired',
    uid: item.uid,
    firstMs: fire.firstMs,
    count: fire.count,
    outcome: fire.outcome,
    reason: fire.reason,
  });
  // Times that a restore has missed may have run, with their children.
  const isMiss = fire.outcome === 'missed' && fire.reason !== RESTORED && !isDiskScarce(state);
  if (isMiss && status.children.length > 0)
    missRoot(applying, row, { time, order: nextRunOrder(applying, row.uid), reason: fire.reason });
}

/**
 * For jobs that forbid overlap: expires long waits so that they do not block this scheduled time. Normally the leader
 * has just expired them, unless it is new or the schedule has changed.
 */
function expireLongWaits(applying: ApplyContext, row: JobRow): void {
  const { state } = applying;
  if (!forbidsOverlap(row.job) || row.job.concurrency === 'replace') return;
  const isScanned = applying.work.scannedJob === row.uid;
  applying.work.scannedJob = row.uid;
  for (const run of isScanned ? [] : longWaitingRuns(state, row.uid)) {
    if (isRequestedCause(run.cause)) continue;
    // Dropping the waiting target could make the run succeed, which would delete the job in the middle of this entry.
    if (row.job.ephemeral && run.state === 'running') continue;
    for (const waiting of longWaits(state, run)) abandonWait(applying, waiting);
  }
  overtakeLongWaits(applying, row);
}

function continuesChain(item: FireItem, status: StatusRow): boolean {
  return (
    item.generation === status.generation &&
    item.previousMs === status.cursorMs &&
    item.firstMs > item.previousMs &&
    item.lastMs >= item.firstMs &&
    item.count >= 1 &&
    (item.plan !== 'run' || item.firstMs === item.lastMs) &&
    (item.nextMs === null || item.nextMs > item.lastMs)
  );
}

/** A pause may have been committed since the leader planned the fire. */
function isPaused(state: State, { job }: JobRow, { paused }: StatusRow, { firstMs }: FireItem): boolean {
  return pausedThroughMs(pausesOf(job, paused, state.pauses)) >= firstMs;
}

function whySkipped(
  { state }: ApplyContext,
  item: FireItem,
  row: JobRow,
  status: StatusRow,
  isOverlap: boolean,
): FireReason {
  // A plan may contain more runs than `max_runs` still allows.
  if (hasReachedMaxRuns(row.job, status) || status.isSpent) return 'expired';
  if (isPaused(state, row, status, item)) return 'paused';
  return isOverlap ? 'overlap' : '';
}

/** Overrides the leader's plan where the committed state requires it: restores, late skips and load shedding. */
function decideFire(applying: ApplyContext, row: JobRow, item: FireItem, skipReason: FireReason): NewFire {
  const { firstMs, lastMs, count } = item;
  const at = { firstMs, lastMs, count };
  // The old cluster may have run it before the restore, so it must not run again.
  if (item.plan === 'run' && firstMs <= (applying.state.meta.restored?.untilMs ?? 0))
    return { ...at, outcome: 'missed', reason: RESTORED };
  if (item.plan !== 'run') return { ...at, outcome: item.plan, reason: item.reason };
  if (skipReason !== '') return { ...at, outcome: 'skipped', reason: skipReason };
  if (isDiskScarce(applying.state) || (item.targets.length === 0 && mustShed(applying.state, row)))
    return { ...at, outcome: 'missed', reason: 'shed' };
  return { ...at, outcome: 'open', reason: '' };
}
