/**
 * Handles a run, or one of its targets, that found no slot by its deadline. Unless the wait can be extended, a whole
 * run is missed, and a target (one node's share of the run) fails or is skipped.
 */
import type { RefusalReason } from '../../../jobs/execution.ts';
import type { FireReason } from '../../../jobs/fire.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { hasUnits } from '../../../jobs/placement/concurrency-limit.ts';
import { isCandidate, runsOnAllNodes } from '../../../jobs/placement/placement.ts';
import { placementKey } from '../../../jobs/runs/run-executor.ts';
import { type ApplyContext, jobOfRun, jobRow, patchRun, runRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { awaitsParents } from '../dependencies/parent-runs.ts';
import { isDiskScarce } from '../limits/backpressure.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { keys } from '../model/row-keys.ts';
import type { ExecutionRow, JobRow, NodeRow, RunRow, WaitRow } from '../model/rows.ts';
import { endWait, findWait, replaceWait } from '../queue/job-queue.ts';
import { isAnyRunning, mustStartAlone } from '../queue/long-waits.ts';
import { activePauses, deferringPause } from '../queue/pauses.ts';
import { hasRunsBehind, passTurn } from '../queue/serial-queues.ts';
import { LONG_WAIT_MS, retryUntilMs, waitDeadlines } from '../queue/start-deadlines.ts';
import { endRun, settleTarget, startNextInQueue } from './apply-ends.ts';
import { resumeWait } from './apply-runs.ts';

/** Time allowed for assigning a target to a node that has just reconnected. */
const RECONNECT_GRACE_MS = 1_000;
/** Refusal reasons of a departing node. Its target moves to another node or is skipped, and is not a failure. */
const DEPARTURE_REASONS: ReadonlySet<string> = new Set([
  'draining',
  'node-gone',
  'storage-low',
] satisfies RefusalReason[]);

/** Handles a wait whose deadline has passed according to the leader. */
export function expireWait(applying: ApplyContext, run: string, ordinal: number | null, isRestored = false): void {
  const waiting = findWait(applying, run, ordinal);
  if (waiting === undefined || (waiting.untilMs > applying.loggedMs && !isRestored)) return;
  if (isRestored || !extendWait(applying, waiting)) abandonWait(applying, waiting, isRestored);
}

export function abandonWait(applying: ApplyContext, waiting: WaitRow, isRestored = false): void {
  const { run, ordinal } = waiting;
  endWait(applying, run, ordinal);
  const { state } = applying;
  const row = runRow(state, run);
  const target = ordinal === null ? undefined : ([ordinal, waiting.attempt - 1] as const);
  if (ordinal === null) endRun(applying, row, 'missed', isRestored ? RESTORED : missReason(applying, row));
  else if (isRestored) settleTarget(applying, row, 'lost', target);
  else settleTarget(applying, row, isSkippedTarget(applying, waiting) ? 'left-out' : 'failed', target);
}

/** Scans a job's active runs once per entry, since one entry can expire 200 of its waits. */
function hasRunningRun({ state, work }: ApplyContext, uid: string): boolean {
  work.runningJobs ??= new Map();
  const isRunning = work.runningJobs.get(uid) ?? isAnyRunning(state, uid);
  work.runningJobs.set(uid, isRunning);
  return isRunning;
}

function missReason(applying: ApplyContext, run: RunRow): FireReason {
  const { state } = applying;
  if (isDiskScarce(state)) return 'shed';
  const { id, lack } = run;
  const row = jobRow(state, partsOfRun(id)[0]);
  if (row !== undefined && awaitsParents(state, row, run)) return 'parents';
  if (mustStartAlone(state, id) && hasRunningRun(applying, partsOfRun(id)[0])) return 'overlap';
  const limits = row?.job.limits ?? null;
  if (!hasUnits(state.limits, limits, state.meta.loggedMs)) return 'limit';
  // Free units may be reserved for an older run. If a node was free, the run must have been waiting for the limit.
  const isNodeFree = lack !== undefined && lack.matching > lack.full + lack.drained + (lack.incapable ?? 0);
  return limits !== null && isNodeFree ? 'limit' : 'no-target';
}

/** Extends the wait if possible. Returns false if it has expired. */
function extendWait(applying: ApplyContext, waiting: WaitRow): boolean {
  const { state } = applying;
  const { run, ordinal } = waiting;
  const later = extendedWait(applying, waiting);
  if (later === null) return false;
  replaceWait(applying, later);
  if (ordinal === null) patchRun(state, ...partsOfRun(run), { startByMs: later.endMs ?? later.untilMs });
  return true;
}

/** Returns the extended wait if the run was paused or its node is busy or may return; null if the wait has expired. */
function extendedWait(applying: ApplyContext, { wasHeld, ...waiting }: WaitRow): WaitRow | null {
  const { state, loggedMs } = applying;
  const { run, endMs = 0 } = waiting;
  if (isDeferredByPause(applying, run)) return { ...waiting, untilMs: loggedMs + LONG_WAIT_MS, wasHeld: true };
  if (wasHeld === true) {
    const job = jobRow(state, partsOfRun(run)[0]) as JobRow;
    return {
      ...waiting,
      ...waitDeadlines(applying, waiting, retryUntilMs(applying, job, runRow(state, run), loggedMs)),
    };
  }
  if (waiting.ordinal === null && endMs > loggedMs) return yieldQueueTurn(applying, waiting, endMs);
  const isOver = endMs <= loggedMs || !mayNodeTakeTarget(state, waiting);
  return isOver ? null : { ...waiting, ...waitDeadlines(applying, waiting, endMs) };
}

/** If no node can take the run at the head of a serial queue, lets a later run that needs other nodes go first. */
function yieldQueueTurn(applying: ApplyContext, waiting: WaitRow, endMs: number): WaitRow {
  const { state } = applying;
  const run = runRow(state, waiting.run);
  const [uid, key] = partsOfRun(run.id);
  const job = jobRow(state, uid) as JobRow;
  if (waiting.isBehind === true || run.line === undefined) return { ...waiting, untilMs: endMs };
  const { matching = 1, drained = 0, incapable = 0 } = run.lack ?? {};
  const isStuck = matching <= drained + incapable && hasRunsBehind(state, run);
  const next = isStuck ? passTurn(applying, run, ({ change }) => placementKey(change, job.job)) : undefined;
  if (next === undefined) return { ...waiting, ...waitDeadlines(applying, waiting, endMs) };
  patchRun(state, uid, key, { reason: 'overlap' });
  if (next.state === 'pending') resumeWait(applying, next.id);
  else startNextInQueue(applying, job, next);
  return { ...waiting, untilMs: endMs, isBehind: true };
}

/** Whether a pause defers the run. Pauses never extend `start_within`, after which the run is useless. */
function isDeferredByPause({ state, loggedMs }: ApplyContext, run: string): boolean {
  const [uid] = partsOfRun(run);
  if (jobRow(state, uid)?.job.startWithinMs !== null) return false;
  return deferringPause(state, run, activePauses(state, uid, loggedMs)) !== null;
}

/** Whether the node may still take its target. A retry waits for an absent node unless other runs are queued. */
function mayNodeTakeTarget(state: State, waiting: WaitRow): boolean {
  const last = lastAttempt(state, waiting);
  const node = last && state.get<NodeRow>(keys.node(last.node));
  const mayReturn = waiting.tries > 0 && !hasRunsBehind(state, runRow(state, waiting.run));
  return node !== undefined && (mayReturn || !isIneligible(state, waiting, last as ExecutionRow, node));
}

/**
 * Whether a target of an all-nodes run is skipped instead of failed. That applies to a node that was leaving, gone or
 * drained (as in an upgrade) and did not return in time: a moment later it would not have been a target. A node that
 * returned but had no free slot fails.
 */
function isSkippedTarget({ state, loggedMs }: ApplyContext, waiting: WaitRow): boolean {
  const last = lastAttempt(state, waiting);
  const job = jobOfRun(state, waiting.run);
  if (waiting.tries > 0 || last === undefined || job === undefined) return false;
  if (!runsOnAllNodes(job, state.meta.settings.defaultTargets)) return false;
  const node = state.get<NodeRow>(keys.node(last.node));
  if (node === undefined || isIneligible(state, waiting, last, node)) return true;
  return node.session !== last.session && loggedMs - (node.openedMs ?? 0) < RECONNECT_GRACE_MS;
}

function isIneligible(state: State, { run }: WaitRow, last: ExecutionRow, node: NodeRow): boolean {
  const job = jobOfRun(state, run);
  if (!node.isOpen || node.isDrained === true || job === undefined) return true;
  return !isCandidate(node, job) || (node.session === last.session && DEPARTURE_REASONS.has(last.reason));
}

function lastAttempt(state: State, { run, ordinal, attempt }: WaitRow): ExecutionRow | undefined {
  if (ordinal === null) return undefined;
  return state.get<ExecutionRow>(keys.execution(...partsOfRun(run), ordinal, attempt - 1));
}
