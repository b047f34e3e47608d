/**
 * Matches parent runs from different workflow runs. They are collected in a slot, one run per parent: the job's newest
 * parent runs (`StatusRow.arrived`), or those of one logical date or ancestor (`join/…`). The job starts when a slot is full.
 */

import { DAY_MS } from '../../../base/time-units.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { logicalDayOf } from '../../../jobs/workflows/workflow.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { addTimer, removeTimer } from '../core/timers.ts';
import { isNeeded } from '../dependencies/parent-runs.ts';
import { newestFire } from '../history/fires.ts';
import type { RowSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { type Cycle, NEW_STATUS, type ParentRunEnd } from '../model/status-row.ts';
import { partsOfTimerId, timerId } from '../model/timer-kinds.ts';
import type { Slot, StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { parentRunOf } from './join.ts';
import { reviewWorkflowsOf } from './steps.ts';

/** How long a step waits for parents from other workflow runs, unless its job has `after_timeout`. */
export const MATCH_TIMEOUT_MS = 7 * DAY_MS;
const ROWS_WITH_TIMER = 3;

export function slotOf(state: State, { afterMatch, afterWindowMs }: Job, workflow: WorkflowRow): Slot {
  if (afterMatch === 'newest' && !isOutdated(state, workflow)) return 'newest';
  return Math.max(0, logicalDayOf(workflow, afterWindowMs ?? 0));
}

/** Whether the workflow run is a backfill or retry for an earlier date, and not for the root's latest scheduled time. */
function isOutdated(state: State, workflow: WorkflowRow): boolean {
  const { id, logicalMs, isBackfill = false, retries = 0 } = workflow;
  if (!isBackfill && retries === 0) return false;
  if (logicalDayOf(workflow) >= logicalDayOf({ ...workflow, logicalMs: state.meta.loggedMs })) return false;
  const [uid] = partsOfRun(id);
  const newest = state.has(keys.status(uid)) ? newestFire(state, uid) : undefined;
  return newest === undefined ? isBackfill : newest.lastMs > logicalMs;
}

export function runsInSlot(state: State, uid: string, slot: Slot): readonly ParentRunEnd[] {
  if (slot === 'newest') return statusRow(state, uid).arrived;
  return state.get(keys.join(uid, slot))?.arrived ?? [];
}

export function blockedCycleIn(source: Pick<RowSource, 'get'>, uid: string, slot: Slot): Cycle | null {
  return (slot === 'newest' ? source.get(keys.status(uid)) : source.get(keys.join(uid, slot)))?.blockedCycle ?? null;
}

/**
 * Returns the runs in a slot that may be joined with `parents`, the parent runs of a workflow run. That excludes those of
 * its root's other workflow runs, and earlier runs of a parent that it has handed over to another workflow run.
 */
export function matchableRuns(
  state: State,
  id: string,
  runs: readonly ParentRunEnd[],
  parents: readonly ParentRunEnd[],
): readonly ParentRunEnd[] {
  if (parents.length === 0) return runs;
  return runs.filter(({ job, atMs, workflow = id }) => {
    if (workflow !== id && partsOfRun(workflow)[0] === partsOfRun(id)[0]) return false;
    const step = state.get(keys.step(id, job));
    return step?.state !== 'continued' || atMs >= (step.endedMs ?? 0);
  });
}

/** Adds parent runs, and withdraws successes that a failure has followed. Of two runs of a parent, the later counts. */
export function withParentRuns(
  job: Job,
  before: readonly ParentRunEnd[],
  { parents, failed = [] }: { readonly parents: readonly ParentRunEnd[]; readonly failed?: readonly ParentRunEnd[] },
): readonly ParentRunEnd[] {
  const ended = [...parents, ...failed];
  // The job's parents or their required outcomes may have changed.
  const kept = before.filter((run) => isNeeded(job, run) && !isReplacedBy(run, ended));
  return [...kept, ...parents.filter((run) => !kept.some((other) => other.job === run.job))];
}

function isReplacedBy(run: ParentRunEnd, others: readonly ParentRunEnd[]): boolean {
  return others.some((other) => other.job === run.job && timeOf(other) >= timeOf(run));
}

function timeOf({ forMs, atMs }: ParentRunEnd): number {
  return forMs ?? atMs;
}

export function storeSlot(
  applying: ApplyContext,
  { uid, job }: JobRow,
  slot: Slot,
  arrived: readonly ParentRunEnd[],
  blockedCycle = blockedCycleIn(applying.state, uid, slot),
): void {
  const { state, loggedMs } = applying;
  if (arrived.length + runsInSlot(state, uid, slot).length === 0 && blockedCycle === blockedCycleIn(state, uid, slot))
    return;
  if (slot === 'newest')
    return void patchStatus(state, uid, { arrived: arrived.length === 0 ? NEW_STATUS.arrived : arrived, blockedCycle });
  const beforeMs = deleteJoin(applying, uid, slot);
  if (arrived.length === 0 && blockedCycle === null) return;
  const untilMs = Math.max(beforeMs, loggedMs + (job.afterTimeoutMs ?? MATCH_TIMEOUT_MS));
  state.put(keys.join(uid, slot), { type: 'join', arrived, untilMs, ...(blockedCycle && { blockedCycle }) });
  state.index(keys.joins(uid)).add(String(slot));
  addTimer(applying, timerId('join', uid, slot), untilMs);
}

/** Removes the parent runs that a step has put into a slot. Does nothing if the job was deleted. */
export function leaveSlot(applying: ApplyContext, workflow: string, { uid, match }: StepRow): void {
  const { state } = applying;
  const row = match === undefined ? undefined : state.get(keys.job(uid));
  if (match === undefined || row === undefined) return;
  const others = runsInSlot(state, uid, match).filter((run) => run.workflow !== workflow);
  storeSlot(applying, row, match, others);
}

/** Records a parent's end for a job with a schedule, whose runs look it up (`parent-runs.ts`). */
export function recordForSchedule(applying: ApplyContext, row: JobRow, workflow: WorkflowRow, parent: StepRow): void {
  const { state } = applying;
  const { parents: names, ends } = triggersOf(row.job);
  const required = ends[names.indexOf(parent.job)] ?? 'succeeded';
  const isByDate = workflow.isBackfill === true || slotOf(state, row.job, workflow) !== 'newest';
  const dated = (run: ParentRunEnd | undefined) =>
    run === undefined ? [] : [isByDate ? { ...run, forMs: workflow.logicalMs } : run];
  const parents = dated(parentRunOf(workflow.id, parent, required));
  const failed = required === 'succeeded' ? dated(parentRunOf(workflow.id, parent, 'failed')) : [];
  const arrived = withParentRuns(row.job, runsInSlot(state, row.uid, 'newest'), { parents, failed });
  storeSlot(applying, row, 'newest', arrived);
}

/** Removes one slot of a deleted job, and ends the steps that wait in it. Returns roughly the rows changed; 0 when done. */
export function purgeJoin(applying: ApplyContext, uid: string): number {
  const { state } = applying;
  const slot = state.index(keys.joins(uid)).first() as Slot | undefined;
  if (slot === undefined) return 0;
  const arrived = runsInSlot(state, uid, slot);
  reviewWorkflowsOf(applying, arrived);
  deleteJoin(applying, uid, slot);
  return ROWS_WITH_TIMER * (1 + arrived.length);
}

/** Deletes the parent runs of a slot that has found no match. Their steps have their own deadlines. */
export function onJoinTimer(applying: ApplyContext, id: string): void {
  const { state, loggedMs, events } = applying;
  const [uid, slot] = partsOfTimerId(id) as [string, Slot];
  const atMs = state.get(keys.join(uid, slot))?.untilMs ?? null;
  if (atMs === null || atMs > loggedMs) events.push({ type: 'later', id, atMs });
  else deleteJoin(applying, uid, slot);
}

/** Returns the time of the row's timer, or 0 if there was no row. */
function deleteJoin(applying: ApplyContext, uid: string, slot: Slot): number {
  const row = applying.state.get(keys.join(uid, slot));
  if (row === undefined) return 0;
  removeTimer(applying, timerId('join', uid, slot), row.untilMs);
  applying.state.delete(keys.join(uid, slot));
  applying.state.index(keys.joins(uid)).delete(String(slot));
  return row.untilMs;
}
