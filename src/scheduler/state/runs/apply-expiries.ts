/**
 * Handles a run, or one of its targets, that found no slot by its deadline. Unless the wait can be extended, a whole
 * run is missed, and a target (one node's share of the run) fails or is skipped.
 */

import type { RefusalReason } from '../../../jobs/execution.ts';
import type { FireReason } from '../../../jobs/fire.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { isHoldingAt } from '../../../jobs/pause.ts';
import { hasUnits } from '../../../jobs/placement/concurrency-limit.ts';
import { isCandidate } from '../../../jobs/placement/placement.ts';
import { restoreOfPause } from '../../../jobs/stored-wording.ts';
import { type ApplyContext, jobOfRun, jobRow, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { awaitsParents } from '../dependencies/parent-runs.ts';
import { lastOfTarget } from '../history/large-run.ts';
import { isDiskScarce } from '../limits/backpressure.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { keys } from '../model/row-keys.ts';
import { type AttemptRow, NEVER_MS, type NodeRow } from '../model/rows.ts';
import { isTooLate } from '../model/run-expiry.ts';
import { findRun } from '../model/run-lookup.ts';
import { hasEnded, type RunNotes, type RunRow, stateOf, type Wait, type WaitId } from '../model/run-row.ts';
import { LONG_WAIT_MS } from '../notifications/sla-deadlines.ts';
import { endTargetWait, type FoundWait, findWait, setWait } from '../queue/job-queue.ts';
import { passTurn } from '../queue/key-turns.ts';
import { isAnyRunning, mustStartAlone } from '../queue/long-waits.ts';
import { activePauses, pauseOfRun } from '../queue/pauses.ts';
import { hasRunsBehind } from '../queue/serial-queues.ts';
import { isOnAllNodes, mayHoldUpOthers, retryUntilMs, withRecheck, withStartBy } from '../queue/start-deadlines.ts';
import { endRun, expireIfStale, settleTarget } from './apply-ends.ts';

/** Time allowed for assigning a target to a node that has just reconnected. */
const RECONNECT_GRACE_MS = 1_000;
/** Refusal reasons of a departing node. Its target moves to another node or is skipped, and is not a failure. */
const DEPARTURE_REASONS: ReadonlySet<string> = new Set([
  'draining',
  'node-gone',
  'storage-low',
] satisfies RefusalReason[]);

/** Handles a wait whose deadline or recheck is due according to the leader. `lack` explains a later miss. */
export function expireWait(applying: ApplyContext, { lack, ...id }: WaitId & Pick<RunNotes, 'lack'>): void {
  const stored = findWait(applying, id);
  if (stored === undefined || stored.wait.untilMs > applying.loggedMs) return;
  const found = lack === undefined ? stored : { ...stored, run: { ...stored.run, lack } };
  if (expireIfStale(applying, found.run)) return;
  if (!isTooLate(found.run, applying.loggedMs) && extendWait(applying, found)) return;
  if (isHeldByJobRestore(applying, found)) endRun(applying, { ...found.run, retriesFailure: true }, 'missed', RESTORED);
  else abandonWait(applying, found);
}

/** A restore forces its pause, so a run whose `start_within` passes meanwhile is kept, whatever the job's limits. */
function isHeldByJobRestore({ state, loggedMs }: ApplyContext, { row, wait }: FoundWait): boolean {
  const { restores, paused } = statusRow(state, row.uid);
  const isForced = paused !== null && restoreOfPause(paused) !== undefined;
  return restores !== null && wait.ordinal === null && isHoldingAt(paused, loggedMs) && isForced;
}

export function abandonWait(applying: ApplyContext, found: FoundWait, outcome?: 'lost'): void {
  const { run, wait } = found;
  const { ordinal, attempt } = wait;
  if (ordinal === null) return endRun(applying, run, 'missed', missReason(applying, found));
  endTargetWait(applying, run, ordinal);
  const end = outcome ?? (isSkippedTarget(applying, found) ? 'left-out' : 'failed');
  settleTarget(applying, end === 'failed' ? withExpiredRetry(found) : run, end, [ordinal, attempt - 1]);
}

function withExpiredRetry({ run, wait }: FoundWait): RunRow {
  // `tries` omits the attempts that used up no retry.
  const isRetry = wait.tries > 0 || (run.targets === 1 && run.hasStarted === true);
  return isRetry ? { ...run, hasExpiredRetry: true } : run;
}

/** Ends a run or target that was waiting in a backup, for whatever reason: the earlier cluster may have run it. */
export function endRestoredWait(applying: ApplyContext, id: WaitId): void {
  const run = jobRow(applying.state, partsOfRun(id.run)[0]) && findRun(applying.state, id.run);
  if (run === undefined || hasEnded(run) || run.phase === 'delayed') return;
  if (stateOf(run) !== 'running') return endRun(applying, run, 'missed', RESTORED);
  const found = findWait(applying, id);
  if (found !== undefined) abandonWait(applying, found, 'lost');
}

/** Scans a job's active runs once per entry, since one entry can expire 200 of its waits. */
function hasRunningRun({ state, work }: ApplyContext, uid: string): boolean {
  work.runningJobs ??= new Map();
  const isRunning = work.runningJobs.get(uid) ?? isAnyRunning(state, uid);
  work.runningJobs.set(uid, isRunning);
  return isRunning;
}

function missReason(applying: ApplyContext, { row, run }: FoundWait): FireReason {
  const { state } = applying;
  // A run that a restore kept becomes a kept failure, as it would have without `keepsWaiting`.
  if (state.meta.restored?.keepsWaiting === true && run.createdMs < state.meta.restored.untilMs) return RESTORED;
  if (isDiskScarce(state)) return 'shed';
  const { lack } = run;
  const { limits } = row.job;
  if (awaitsParents(state, row, run)) return 'parents';
  if (mustStartAlone(state, row.job, run) && hasRunningRun(applying, row.uid)) return 'overlap';
  if (!hasUnits(state.limits, limits, state.meta.loggedMs)) return 'limit';
  // Free units may be reserved for an older run. If a node was free, the run must have been waiting for the limit.
  const isNodeFree = lack !== undefined && lack.matching > lack.full + lack.drained + (lack.incapable ?? 0);
  return limits !== null && isNodeFree ? 'limit' : 'no-target';
}

/** Extends the wait if the run was paused, or its node is busy or may return. Returns false if it has expired. */
function extendWait(applying: ApplyContext, found: FoundWait): boolean {
  const { state, loggedMs } = applying;
  const { row, run } = found;
  const { wasHeld, endMs = 0, ...wait } = found.wait;
  const extend = (later: Wait): true => {
    setWait(
      applying,
      row,
      wait.ordinal === null ? withStartBy(run, Math.max(later.endMs ?? 0, later.untilMs)) : run,
      later,
    );
    return true;
  };
  const extendTo = (untilMs: number): true => extend(withRecheck(applying, row, run, { ...wait, untilMs }));
  if (wait.ordinal === null && endMs >= NEVER_MS && !mayHoldUpOthers(state, row, run, wait)) return extendTo(endMs);
  if (isDeferredByPause(applying, found))
    return extend({ ...found.wait, untilMs: loggedMs + LONG_WAIT_MS, wasHeld: true });
  if (wasHeld === true) return extendTo(retryUntilMs(applying, row, run, loggedMs));
  if (endMs <= loggedMs) return false;
  if (wait.ordinal !== null) return mayNodeTakeTarget(state, found) && extendTo(endMs);
  const { matching = 1, drained = 0, incapable = 0 } = run.lack ?? {};
  const isStuck = matching <= drained + incapable && wait.isBehind !== true && hasRunsBehind(state, run);
  return (isStuck && passTurn(applying, found)) || extendTo(endMs);
}

/** Whether a pause defers the run. Pauses never extend `start_within`, after which the run is useless. */
function isDeferredByPause({ state, loggedMs }: ApplyContext, { row, run }: FoundWait): boolean {
  return row.job.startWithinMs === null && pauseOfRun(row.job, run, activePauses(state, row.uid, loggedMs)) !== null;
}

/** Whether the node may still take its target. A retry waits for an absent node unless other runs are queued. */
function mayNodeTakeTarget(state: State, { run, wait }: FoundWait): boolean {
  const last = lastOfTarget(state, run, wait.ordinal as number);
  const node = last && state.get(keys.node(last.node));
  const mayReturn = wait.tries > 0 && !hasRunsBehind(state, run);
  return node !== undefined && (mayReturn || !isIneligible(state, wait, last as AttemptRow, node));
}

/**
 * Whether a target of an all-nodes run is skipped instead of failed. That applies to a node that was leaving, gone or
 * drained (as in an upgrade) and did not return in time: a moment later it would not have been a target. A node that
 * returned but had no free slot fails.
 */
function isSkippedTarget({ state, loggedMs }: ApplyContext, { row, run, wait }: FoundWait): boolean {
  const last = lastOfTarget(state, run, wait.ordinal as number);
  if (wait.tries > 0 || last === undefined || !isOnAllNodes(state, row, run)) return false;
  const node = state.get(keys.node(last.node));
  if (node === undefined || isIneligible(state, wait, last, node)) return true;
  return node.session !== last.session && loggedMs - (node.openedMs ?? 0) < RECONNECT_GRACE_MS;
}

function isIneligible(state: State, { run }: Wait, last: AttemptRow, node: NodeRow): boolean {
  const job = jobOfRun(state, run);
  if (!node.isOpen || node.isDrained === true || job === undefined) return true;
  return !isCandidate(node, job) || (node.session === last.session && DEPARTURE_REASONS.has(last.reasonCode ?? ''));
}
