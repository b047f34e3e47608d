/**
 * A cycle of a join is a workflow run that reaches its parents (`docs/reference/joins.md`). If the join cannot run for
 * it, the cycle is recorded in the job's slot, with its successful runs, until a manual run completes it or it is closed.
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { RowSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import type { Cycle, ParentRunEnd } from '../model/status-row.ts';
import type { Slot, StepRow } from '../model/workflow-rows.ts';
import { findWorkflow, viaOf } from '../model/workflow-views.ts';
import { mayReach, parentRunOf } from './join.ts';
import { blockedCycleIn, runsInSlot, storeSlot } from './matching.ts';
import { sharedAncestorOf } from './shared-ancestor.ts';
import { isUnfinished, stepRow } from './steps.ts';

type Rows = Pick<RowSource, 'get'>;

/** Returns the cycle of the join's step in the workflow run `id`, or undefined if that reaches only one parent. */
export function cycleOf(applying: ApplyContext, id: string, job: Job): Cycle | undefined {
  const { state } = applying;
  const { parents } = triggersOf(job);
  const joined = findWorkflow(state, id)?.joined?.map((origin) => origin.id) ?? [];
  const via = parents.flatMap((name) => {
    const step = stepRow(state, id, name);
    // A step that was never started has no parent runs.
    return step?.parents === undefined ? joined : (viaOf(id, step.parents).via ?? []);
  });
  const shared = sharedAncestorOf(applying, id, job, [...new Set(via)]);
  const workflows = shared === undefined ? [] : [...new Set(parents.map((name) => homeOf(state, shared, name)))];
  // Behind a join of several roots, the cycle is the workflow run that has its steps, not one that has continued there.
  if (shared !== undefined && workflows.includes(id))
    return { id: workflows.length === 1 ? id : shared, jobs: parents, workflows };
  const jobs = parents.filter((name) => {
    const step = stepRow(state, id, name);
    return step === undefined ? mayReach(applying, id, name, new Set()) : step.state !== 'continued';
  });
  return jobs.length > 1 ? { id, jobs, workflows: [id] } : undefined;
}

/** Follows a step to the workflow run in which it has continued. */
function homeOf(source: Rows, id: string, job: string): string {
  const visited = new Set([id]);
  for (const one of visited) visited.add(source.get(keys.step(one, job))?.continuedIn ?? one);
  return [...visited].at(-1) ?? id;
}

/** Whether the cycle reaches all the job's parents. */
export function isWhole({ jobs }: Cycle, job: Job): boolean {
  return jobs.length === triggersOf(job).parents.length;
}

export function isInCycle(cycle: Cycle | null, { workflow = '' }: ParentRunEnd): boolean {
  return cycle?.workflows.includes(workflow) === true;
}

/** Whether the workflow run `id` has the root job of one of the cycle's workflow runs. */
export function hasSameRoot({ workflows }: Cycle, id: string): boolean {
  return workflows.some((other) => partsOfRun(other)[0] === partsOfRun(id)[0]);
}

export function isNewer(source: Rows, id: string, other: string): boolean {
  const createdMs = (one: string): number => findWorkflow(source, one)?.createdMs ?? 0;
  const isSameRoot = partsOfRun(id)[0] === partsOfRun(other)[0];
  return isSameRoot ? id > other : createdMs(id) > createdMs(other);
}

/** Whether one of the cycle's parents may still get a result. */
export function isUnderWay(state: State, cycle: Cycle): boolean {
  return cycle.jobs.some((name) => {
    const home = homeOf(state, cycle.id, name);
    const [row, step] = [findWorkflow(state, home), stepRow(state, home, name)];
    return row && !row.isCancelled && row.counts.active + row.matching > 0 && (!step || isUnfinished(step));
  });
}

export interface BlockedRuns {
  /** They ended as required, in workflow runs that were not cancelled. */
  readonly parents: readonly ParentRunEnd[];
  readonly hasFailure: boolean;
}

/** Returns undefined unless the cycle is blocked. */
export function outcomeOfCycle(state: State, cycle: Cycle, job: Job): BlockedRuns | undefined {
  const { parents: names, ends } = triggersOf(job);
  const parents: ParentRunEnd[] = [];
  let hasFailure = false;
  for (const name of cycle.jobs) {
    const home = homeOf(state, cycle.id, name);
    const workflow = findWorkflow(state, home);
    if (workflow === undefined || workflow.isCancelled) continue;
    const [step, join] = [stepRow(state, home, name), stepRow(state, home, job.name)];
    const isDecided = join !== undefined && (!isUnfinished(join) || join.match !== undefined);
    if (!isDecided || step === undefined || isUnfinished(step)) return undefined;
    const run = parentRunOf(home, step, ends[names.indexOf(name)] ?? 'succeeded');
    if (run !== undefined) parents.push(run);
    else hasFailure ||= parentRunOf(home, step, 'failed') !== undefined;
  }
  return parents.length < cycle.jobs.length ? { parents, hasFailure } : undefined;
}

/** Whether a parent's run from another workflow run may be joined with the runs of a blocked cycle. */
export function mayStandIn(
  source: Rows,
  cycle: Cycle | null,
  { job, workflow = '', atMs }: Pick<ParentRunEnd, 'job' | 'workflow' | 'atMs'>,
): boolean {
  if (cycle === null || !cycle.jobs.includes(job)) return true;
  const root = findWorkflow(source, workflow)?.job ?? job;
  const createdMs = (name: string): number => source.get(keys.step(workflow, name))?.sinceMs ?? atMs;
  const home = homeOf(source, cycle.id, root);
  const original = source.get(keys.step(home, root));
  // The manual run itself may have caused the overlap.
  if (original === undefined || original.reason === 'overlap') {
    const row = findWorkflow(source, cycle.id);
    // A workflow run that is still being cancelled may not have reached the job yet.
    return (
      row === undefined ||
      (createdMs(original ? root : job) >= row.createdMs && !(row.isCancelled && row.endedMs === null))
    );
  }
  if (original.state === 'waiting') return false;
  if (createdMs(root) >= (original.run === undefined ? (original.endedMs ?? 0) : original.sinceMs)) return true;
  return original.state === 'upstream-failed' && hadCausesStarted(source, home, original, createdMs(root));
}

const UPSTREAM_STEPS_MAX = 200;

/** Whether only runs that existed at `atMs` have held the step back. A refused approval is no run, so it is never bypassed. */
function hadCausesStarted(source: Rows, id: string, { after }: StepRow, atMs: number): boolean {
  const upstream = new Set(after);
  let hasCause = false;
  for (const job of upstream) {
    if (upstream.size > UPSTREAM_STEPS_MAX) return false;
    const step = source.get(keys.step(id, job));
    if (step === undefined || step.state === 'succeeded') continue;
    if (step.state === 'upstream-failed') {
      for (const parent of step.after ?? []) upstream.add(parent);
      continue;
    }
    const hasRun = step.run !== undefined && step.mark?.as !== 'rejected' && step.reason !== 'unapproved';
    if (!hasRun || isUnfinished(step) || step.sinceMs > atMs) return false;
    hasCause = true;
  }
  return hasCause;
}

/** Removes the slot's blocked cycle, with its runs. */
export function closeCycle(applying: ApplyContext, child: JobRow, slot: Slot): void {
  const cycle = blockedCycleIn(applying.state, child.uid, slot);
  if (cycle === null) return;
  storeSlot(
    applying,
    child,
    slot,
    runsInSlot(applying.state, child.uid, slot).filter((run) => !isInCycle(cycle, run)),
    null,
  );
}

/** Whether a blocked cycle is closed to all but earlier manual runs, and the workflow run `manual` is not among those. */
export function isOvertaken(source: Rows, cycle: Cycle | null, manual?: string): boolean {
  if (cycle?.overtakenBy === undefined) return false;
  // A retry of the manual run is a later run.
  const root = manual && source.get(keys.step(manual, findWorkflow(source, manual)?.job ?? ''));
  return !root || root.sinceMs >= (findWorkflow(source, cycle.overtakenBy)?.createdMs ?? 0);
}

/** Call before a step is reset: its retry takes over, so a manual run must not start the job as well. */
export function reopenCycle(applying: ApplyContext, id: string, { uid, blockedIn }: StepRow): void {
  if (blockedIn === undefined) return;
  const child = applying.state.get(keys.job(uid));
  if (child && blockedCycleIn(applying.state, uid, blockedIn)?.workflows.includes(id))
    closeCycle(applying, child, blockedIn);
}

/** Unlike `putStep`, it leaves the workflow run alone, which may have ended. */
export function noteOnJoin(
  state: State,
  id: string,
  job: string,
  note: Pick<StepRow, 'blockedIn' | 'completedIn' | 'parents'>,
): void {
  const step = stepRow(state, id, job);
  if (step !== undefined) state.put(keys.step(id, job), { ...step, ...note });
}
