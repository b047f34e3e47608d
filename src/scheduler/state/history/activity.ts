/**
 * Records the history of queues, once per log entry and queue. There is no timer: the first change in a later interval
 * closes the previous one.
 *
 *   entry ─► open minute ─► open ten minutes ─► open hour
 *                └► ring of pages   └► ring          └► ring
 */

import type { Finish } from '../../../jobs/execution.ts';
import { type ApplyContext, type AttemptTally, findStatus, jobRow } from '../core/apply-context.ts';
import type { Mutable, State } from '../core/state.ts';
import {
  type Activity,
  depthOf,
  flowOf,
  type Latency,
  mergeActivity,
  NO_LATENCY,
  peakOf,
  RESOLUTIONS,
  type Resolution,
  recordsActivity,
  startOfInterval,
} from '../model/activity-rows.ts';
import type { Command } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import type { Run } from '../model/run-row.ts';
import type { StatusRow } from '../model/status-row.ts';

/** Call at the end of an entry, with the status rows that it has changed, as they were before. */
export function recordActivity(
  applying: ApplyContext,
  earlier: ReadonlyMap<string, StatusRow>,
  command: Command,
): void {
  const { state, work } = applying;
  for (const [uid, before] of earlier) {
    const job = jobRow(state, uid)?.job;
    if (job === undefined || !recordsActivity(job)) continue;
    // The leader refills slots before it logs the results that freed them, which would double the peak.
    const from = state.get(keys.activity(uid))?.unlogged ?? 0;
    const to =
      command.type === 'finish'
        ? Math.max(0, from - (work.attempts?.get(uid)?.ended ?? 0))
        : (command.unlogged?.[uid] ?? 0);
    const activity = activityOfEntry(applying, uid, before, { from, to });
    if (activity !== undefined) addActivity(state, uid, activity, to);
  }
}

/** Call at a run's first attempt. Its delay is no wait, but its time behind a concurrency key is. */
export function tallyStart(applying: ApplyContext, uid: string, { line, linedUpMs, beginsMs, createdMs }: Run): void {
  const dueMs = (line === undefined ? beginsMs : linedUpMs) ?? createdMs;
  addLatency(tallyOf(applying, uid).wait, applying.loggedMs - dueMs);
}

export function tallyAttempt(
  applying: ApplyContext,
  uid: string,
  { outcome, startedAtMs, finishedAtMs }: Finish,
): void {
  const tally = tallyOf(applying, uid);
  tally.ended += 1;
  if (outcome !== 'succeeded') tally.failed += 1;
  if (startedAtMs !== null) addLatency(tally.duration, finishedAtMs - startedAtMs);
}

export function deleteActivity(state: State, uid: string): void {
  if (!state.has(keys.activity(uid))) return;
  state.delete(keys.activity(uid));
  for (const { stepMs, slots } of RESOLUTIONS)
    for (let slot = 0; slot < slots; slot += 1) {
      const key = keys.activityPage(uid, stepMs, slot);
      if (state.has(key)) state.delete(key);
    }
}

function tallyOf({ work }: ApplyContext, uid: string): AttemptTally {
  work.attempts ??= new Map();
  let tally = work.attempts.get(uid);
  if (tally === undefined) {
    tally = { ended: 0, failed: 0, wait: [0, 0, 0], duration: [0, 0, 0] };
    work.attempts.set(uid, tally);
  }
  return tally;
}

function addLatency(latency: Mutable<Latency>, elapsedMs: number): void {
  const ms = Math.max(0, Math.round(elapsedMs));
  latency[0] += 1;
  latency[1] += ms;
  latency[2] = Math.max(latency[2], ms);
}

/** Undefined if no run has changed. */
function activityOfEntry(
  { state, loggedMs, work }: ApplyContext,
  uid: string,
  before: StatusRow,
  unlogged: { readonly from: number; readonly to: number },
): Activity | undefined {
  const after = findStatus(state, uid) ?? before;
  // The job's changes were rolled back.
  if (after === before) return undefined;
  const [from, to, tally] = [depthOf(before, unlogged.from), depthOf(after, unlogged.to), work.attempts?.get(uid)];
  const finished = after.finishedNext - before.finishedNext;
  const isSameDepth = unlogged.from === unlogged.to && from.every((count, at) => count === to[at]);
  if (tally === undefined && finished === 0 && isSameDepth) return undefined;
  const growth = after.openRuns + after.delayedRuns - before.openRuns - before.delayedRuns;
  const flow = flowOf(finished + growth, finished, tally?.failed ?? 0, after.expiredRuns - before.expiredRuns);
  return [loggedMs, from, peakOf(from, to), flow, tally?.wait ?? NO_LATENCY, tally?.duration ?? NO_LATENCY];
}

function addActivity(state: State, uid: string, activity: Activity, unlogged: number): void {
  const row = state.get(keys.activity(uid));
  const open = [...(row?.open ?? [])];
  let added = activity;
  for (const [level, resolution] of RESOLUTIONS.entries()) {
    const current = open[level];
    const isOngoing = current !== undefined && current[0] >= startOfInterval(added[0], resolution.stepMs);
    open[level] = isOngoing ? mergeActivity(current, added) : added;
    if (current === undefined || isOngoing) break;
    storeClosed(state, uid, resolution, current);
    added = current;
  }
  state.put(keys.activity(uid), {
    type: 'activity',
    sinceMs: row?.sinceMs ?? activity[0],
    open,
    ...(unlogged > 0 && { unlogged }),
  });
}

/** Overwrites what the slot held in an earlier round of the ring. */
function storeClosed(state: State, uid: string, { stepMs, pageMs, slots }: Resolution, closed: Activity): void {
  const fromMs = startOfInterval(closed[0], pageMs);
  const key = keys.activityPage(uid, stepMs, (fromMs / pageMs) % slots);
  const kept = state.get(key)?.intervals.filter(([firstMs]) => firstMs >= fromMs) ?? [];
  state.put(key, { type: 'activity-page', intervals: [...kept, closed] });
}
