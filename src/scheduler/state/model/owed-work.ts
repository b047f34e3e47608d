/**
 * Decides whether a unit of work is owed, in progress, done or dismissed. Every repair asks here in the entry that
 * creates its run, so only one of two concurrent repairs finds the work owed. The API asks the same of the rows on disk.
 *
 *   owed ── a repair starts ──► in progress ── it succeeds ──► done
 *    │ ▲                             │
 *    │ └── it ends in any other way ─┘
 *    └── discarded ──► dismissed
 */

import { isSameJson } from '../../../base/json/same-json.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { isClaimed, type Work } from '../../../jobs/runs/work-state.ts';
import { activeBackfills, pendingPosition } from './backfill-lookup.ts';
import { keys } from './row-keys.ts';
import type { FireRow } from './rows.ts';
import { hasExpired } from './run-expiry.ts';
import { findRun } from './run-lookup.ts';
import { type EndedRun, hasEnded, isWithdrawn, type RunRow } from './run-row.ts';
import type { IndexSource } from './sorted-index.ts';
import { startingParentsOf, stepsOfUnit, unitsOfStep } from './step-units.ts';
import {
  isOtherJoin,
  isPlainTime,
  listedUnits,
  originsOf,
  runOfUnit,
  scheduledRunOf,
  timeOfUnit,
  unitNotes,
  unitOfJoin,
  unitOfTime,
  unitOfWorkflow,
  workOfOrigin,
} from './unit-index.ts';
import { branchOf } from './workflow-branches.ts';
import type { Origin, StepRow, WorkflowRow } from './workflow-rows.ts';
import { findWorkflow, ownStateOf, type WorkflowView } from './workflow-views.ts';

/** A longer chain of failed repairs counts as owed. */
const LINKS_MAX = 200;

/** Follows a run's repairs to the latest. */
export function workOfRun(source: IndexSource, first: RunRow): Work {
  let run = first;
  for (let links = 0; links < LINKS_MAX; links += 1) {
    if (!hasEnded(run)) return { state: 'in-progress', run: run.id };
    if (run.phase === 'succeeded') return { state: 'done', run: run.id };
    const id = repairOf(source, run);
    if (id === undefined) {
      const isCancelled = run.phase === 'cancelled' && run === first && !run.isRepair;
      const isDismissed = run.isDiscarded === true || isCancelled || isWithdrawn(run) || hasExpired(run);
      return otherRepairOf(source, run) ?? { state: isDismissed ? 'dismissed' : 'owed', run: run.id };
    }
    const next = findRun(source, id);
    // Retention keeps an unsuccessful repair for at least as long as the run that it repairs.
    if (next === undefined) return { state: 'done', run: id };
    run = next;
  }
  return { state: 'owed', run: run.id };
}

/**
 * Whether something other than the run's own retry has taken over its work. `fire` is
 * the range with its scheduled time.
 */
export function isSuperseded(source: IndexSource, run: RunRow, fire?: FireRow): boolean {
  if (!hasEnded(run) || run.phase === 'succeeded' || run.retriedAs !== undefined) return false;
  if ((run.supersededBy ?? otherRepairOf(source, run)) !== undefined) return true;
  // A backfill stored before level 14 has only this trace, which does not record its inputs.
  const isBackfilled = run.cause === CAUSE.schedule && (fire?.isMadeUp ?? fire?.fills) !== undefined;
  return isBackfilled && !hasInputs(source, partsOfRun(run.id)[0]);
}

/** The unsuccessful repair that has taken over the run's work, and has not been retried. */
export function failedRepairOf(source: IndexSource, run: RunRow): RunRow | undefined {
  if (run.supersededBy === undefined || run.retriedAs !== undefined) return undefined;
  const { state, run: id } = workOfRun(source, run);
  const last = state === 'owed' && id !== undefined ? findRun(source, id) : undefined;
  return last?.job === run.job && (last.retriedAs ?? last.supersededBy) === undefined ? last : undefined;
}

export interface TimeWork extends Work {
  /** It counts as owed, but a run that is gone or unlisted may have done it. */
  readonly isUncertain?: boolean;
}

/** `fire` is the range with the unit's time, which outlives its runs. */
export function workOfTime(source: IndexSource, uid: string, unit: string, fire?: FireRow): TimeWork {
  const claim = claimOf(source, uid, unit, 0) ?? removedSuccessOf(source, uid, unit) ?? stepClaimOf(source, uid, unit);
  if (claim !== undefined || !isPlainTime(source, uid, unit)) return claim ?? { state: 'owed' };
  const isBackfilled = (fire?.isMadeUp ?? fire?.fills) !== undefined;
  if (isBackfilled && !hasInputs(source, uid)) return { state: fire?.isMadeUp ? 'done' : 'in-progress' };
  const original = scheduledRunOf(source, uid, unit) ?? runOfUnit(source, uid, unit, 'owed');
  const work: Work = original === undefined ? { state: 'owed' } : workOfRun(source, original);
  const isGone = original === undefined ? fire?.outcome === 'ran' : hasUnknownRetry(source, work);
  return isClaimed(work) ? work : { ...work, isUncertain: isBackfilled || isGone };
}

/** Whether a plain backfill of the time warns. */
export function isRerun(work: TimeWork): boolean {
  return isClaimed(work) || work.isUncertain === true;
}

/** Whether the work's last run was retried before level 14, by a run that is gone. */
export function hasUnknownRetry(source: IndexSource, { run }: Work): boolean {
  return run !== undefined && findRun(source, run)?.retriedAs !== undefined;
}

/** A retry says nothing about the work if it was withdrawn, or is gone with an unknown result. */
function repairOf(source: IndexSource, { retriedAs, supersededBy, isRetryTracked }: EndedRun): string | undefined {
  const retry = retriedAs === undefined ? undefined : findRun(source, retriedAs);
  if (retry === undefined) return isRetryTracked ? retriedAs : supersededBy;
  return isWithdrawn(retry) ? (supersededBy ?? retriedAs) : retriedAs;
}

/** The schedule history does not record the inputs of a backfill. */
function hasInputs(source: IndexSource, uid: string): boolean {
  return source.get(keys.job(uid))?.job.inputs !== null;
}

/** A failure can outlive the run that repaired it. */
function removedSuccessOf(source: IndexSource, uid: string, unit: string): Work | undefined {
  const failed = runOfUnit(source, uid, unit, 'passed');
  const work = failed && workOfRun(source, failed);
  return work?.state === 'done' && work.run !== undefined && findRun(source, work.run) === undefined ? work : undefined;
}

function stepClaimOf(source: IndexSource, uid: string, unit: string): Work | undefined {
  return [...stepsOfUnit(source, uid, unit)].flatMap((step) => ownClaimOf(source, step) ?? [])[0];
}

/** A run that succeeds while it is being cancelled leaves its step unsuccessful. */
export function ownClaimOf(source: IndexSource, { state, run }: StepRow): Work | undefined {
  if (run === undefined) return undefined;
  if (state === 'active') return { state: 'in-progress', run };
  return state === 'succeeded' || findRun(source, run)?.phase === 'succeeded' ? { state: 'done', run } : undefined;
}

/** A step may have been backfilled on its own, even if it never had a run. */
export function workOfStep(source: IndexSource, workflow: WorkflowRow, step: StepRow): Work {
  const own = ownClaimOf(source, step);
  if (own !== undefined) return own;
  const run = step.run === undefined ? undefined : findRun(source, step.run);
  if (run !== undefined) return workOfRun(source, run);
  const units = unitsOfStep(source, workflow, step);
  const join = unitOfJoin(source, {
    job: step.job,
    workflow: { ...workflow, ...branchOf(step) },
    parents: startingParentsOf(step),
  });
  return (
    [...(join === undefined ? [] : [join]), ...units].flatMap(
      (unit) => claimOf(source, step.uid, unit, workflow.createdMs, join) ?? [],
    )[0] ?? { state: 'owed' }
  );
}

/** For backfills that the index lacks: those stored before level 14, and those whose root run is gone. */
export function isLaterBackfill(later: WorkflowView, { job, logicalMs, createdMs, inputs }: WorkflowView): boolean {
  const isSameTime = later.isBackfill === true && later.job === job && later.logicalMs === logicalMs;
  return isSameTime && later.createdMs > createdMs && isSameJson(later.inputs, inputs);
}

/** The later backfill or rerun that has taken over the work of a workflow run, if any. */
export function successorOfWorkflow(source: IndexSource, id: string, job: string, fire?: FireRow): Work | undefined {
  const unit = unitOfWorkflow(source, id);
  const later = unit === undefined ? undefined : laterWorkflow(source, id, unit);
  const rootId = source.get(keys.step(id, job))?.run;
  const root = rootId === undefined ? undefined : findRun(source, rootId);
  if (later === undefined && unit !== undefined && rootId === undefined) {
    // The time was missed. Its backfill may have succeeded in a workflow run that is cancelled, or no longer kept.
    const ofTime = workOfTime(source, partsOfRun(id)[0], unit, fire);
    return isClaimed(ofTime) ? ofTime : undefined;
  }
  if (later !== undefined || root === undefined || !isSuperseded(source, root)) return later;
  const work = workOfRun(source, root);
  // Retry the time's newest failed workflow run, even if an older one failed later.
  return unit === undefined || isClaimed(work) ? work : undefined;
}

/** Finds a repair to which an unsuccessful run has no link. */
function otherRepairOf(source: IndexSource, run: RunRow): Work | undefined {
  const [uid] = partsOfRun(run.id);
  const units = listedUnits(unitNotes(source, run));
  const [unit] = units;
  if (unit === undefined) return undefined;
  // An earlier success does not count: the rerun was requested in spite of it.
  // A failed join stored before level 15 is listed under only one of its roots.
  const [claim] = [...new Set([...units, unitOfJoin(source, run) ?? unit])].flatMap(
    (one) => claimOf(source, uid, one, run.createdMs, unit) ?? [],
  );
  const origins = claim || !run.workflow ? [] : originsOf(source, run.workflow.id, run.parents);
  const [rootUnit = unit] = unit.split('+');
  if (claim !== undefined || (rootUnit === unit && origins.length === 0) || run.workflow === undefined) return claim;
  const later =
    origins.length > 0 ? successorOfJoin(source, origins) : laterWorkflow(source, run.workflow.id, rootUnit);
  if (later !== undefined && stateOfRepair(source, later) === 'waiting') return undefined;
  if (later === undefined || later.state === 'in-progress') return later;
  // If it has ended without running this step, the step is still owed here.
  const step = later.state === 'owed' ? runOfUnit(source, uid, unit, 'owed', run.id) : undefined;
  return step?.phase === 'failed' && step.createdMs > run.createdMs ? { state: 'owed', run: step.id } : undefined;
}

/** The backfills that have taken over from all the workflow runs of a join. One alone would only wait for the others. */
export function successorOfJoin(source: IndexSource, origins: readonly Origin[]): Work | undefined {
  const later = origins.flatMap(({ id, unit }) => (unit === undefined ? [] : (laterWorkflow(source, id, unit) ?? [])));
  if (later.length < origins.length) return undefined;
  const joining = later.find((work, at) => {
    const joined = workflowOfRepair(source, work)?.joined?.map(workOfOrigin) ?? [];
    return origins.every((origin, other) => other === at || joined.includes(workOfOrigin(origin)));
  });
  if (joining !== undefined || later.some(({ state }) => state !== 'in-progress')) return joining;
  return later.find((work) => stateOfRepair(source, work) !== 'waiting');
}

function workflowOfRepair(source: IndexSource, { run }: Work): WorkflowRow | undefined {
  const context = run === undefined ? undefined : findRun(source, run)?.workflow;
  return context && findWorkflow(source, context.id);
}

function stateOfRepair(source: IndexSource, work: Work): WorkflowView['state'] | undefined {
  const row = workflowOfRepair(source, work);
  return row && ownStateOf(row);
}

/** `own` is the unit of the work in question, if `unit` may be only an alias of it. */
function claimOf(source: IndexSource, uid: string, unit: string, afterMs: number, own?: string): Work | undefined {
  const done = runOfUnit(source, uid, unit, 'done');
  if (done !== undefined && (done.finishedMs ?? 0) > afterMs && !isOtherJoin(own, done))
    return { state: 'done', run: done.id };
  const active = runOfUnit(source, uid, unit, 'in-progress');
  return active === undefined || isOtherJoin(own, active)
    ? plannedWork(source, uid, unit)
    : { state: 'in-progress', run: active.id };
}

/** A plain backfill will run its remaining times whatever happens to them, so it has claimed them all. */
function plannedWork(source: IndexSource, uid: string, unit: string): Work | undefined {
  const atMs = timeOfUnit(unit);
  const planned = activeBackfills(source, uid).find(
    (row) =>
      row.isMissingOnly !== true &&
      pendingPosition(source, row, atMs) !== undefined &&
      unitOfTime(source, uid, atMs, row) === unit,
  );
  return planned && { state: 'in-progress', backfill: planned.id };
}

const WORK_OF_WORKFLOW: Readonly<Record<string, Work['state']>> = {
  succeeded: 'done',
  running: 'in-progress',
  waiting: 'in-progress',
  failed: 'owed',
};

function laterWorkflow(source: IndexSource, id: string, unit: string): Work | undefined {
  const [uid] = partsOfRun(id);
  const found = (['done', 'in-progress', 'owed'] as const).flatMap((listed) => {
    const root = runOfUnit(source, uid, unit, listed);
    const row =
      root?.workflow?.id.startsWith(`${uid}-`) && root.workflow.id > id
        ? findWorkflow(source, root.workflow.id)
        : undefined;
    const state = row && WORK_OF_WORKFLOW[ownStateOf(row)];
    return root && state ? [{ state, run: root.id }] : [];
  });
  return found.find(isClaimed) ?? plannedWork(source, uid, unit) ?? found[0];
}
