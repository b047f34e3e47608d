/** Joins below feature level 15. Released logs must replay to the same rows, so do not change this file. */

import { partsOfRun } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import { isOutdated } from '../model/workflow-branches.ts';
import type { Slot } from '../model/workflow-rows.ts';
import { viaOf } from '../model/workflow-views.ts';
import { endWaitingStep } from '../workflows/end-steps.ts';
import { hasEndedHere, type Join, mayReach, NOT_NEEDED, type Outcome } from '../workflows/join.ts';
import { spansUpgrade } from '../workflows/legacy-slots.ts';
import {
  isReplacedBy,
  MATCH_TIMEOUT_MS,
  matchableRuns,
  runsInSlot,
  slotOf,
  storeSlot,
  withParentRuns,
} from '../workflows/matching.ts';
import { sharedAncestorOf, slotOfAncestor } from '../workflows/shared-ancestor.ts';
import { isUnfinished, putStep, type Step, stepRow, workflowRow } from '../workflows/steps.ts';
import { blockStep, type Deciding, startStep } from './start-step.ts';

type Decided = Exclude<Join, { type: 'wait' }>;

const SUPERSEDED: Outcome = { state: 'skipped', reason: 'superseded' };

/**
 * If the job cannot run now, the parents that ended as required still count for it, so that a manual run of a missing
 * parent completes the join.
 */
export function joinBelowLevel15(applying: ApplyContext, deciding: Deciding, join: Decided): void {
  const { state, loggedMs } = applying;
  const { id, child, step } = deciding;
  const { uid, job } = child;
  if (triggersOf(job).isOneEnough || step.branch !== undefined) {
    if (join.type === 'blocked') return blockStep(applying, deciding, join.outcome);
    return (step.branch !== undefined && join.needsOthers ? matchFromBranch : startStep)(
      applying,
      deciding,
      join.parents,
    );
  }
  const workflow = workflowRow(state, id);
  const slot = slotOf(state, job, workflow);
  const before = runsInSlot(state, uid, slot);
  // A retry leaves the slot to newer workflow runs, except for its own parent runs.
  // A join that was half finished at the upgrade stays there too, since its other parents may still be running.
  const keepsSlot = (): boolean => (workflow.retries ?? 0) > 0 || before.some((run) => spansUpgrade(state, run));
  if (join.type === 'satisfied' && !join.needsOthers) {
    fillSlot(applying, deciding, slot, keepsSlot() ? before.filter((run) => run.workflow !== id) : [], false);
    return startStep(applying, deciding, join.parents);
  }
  const failed = join.type === 'blocked' ? join.failed : [];
  const isWaiting = join.type === 'satisfied';
  const ancestor = sharedAncestorOf(applying, id, job, viaOf(id, [...join.parents, ...failed]).via);
  const shared = ancestor === undefined ? undefined : slotOfAncestor(ancestor);
  const match = shared ?? slot;
  const candidates =
    shared === undefined ? matchableRuns(state, id, before, join.parents) : runsInSlot(state, uid, shared);
  // A waiting step keeps its own parent runs, even if the slot has newer ones.
  const others = candidates.filter((run) => !isWaiting || !join.parents.some((own) => own.job === run.job));
  const arrived = withParentRuns(job, others, join);
  const hasStarted = fillSlot(applying, deciding, match, arrived, isWaiting);
  if (shared !== undefined) {
    // As within one workflow run, the start empties the slot, except for the runs of overlapping workflow runs.
    const supersedes = hasStarted && hasFeature(state, 'reserved-siblings') && !keepsSlot();
    const isSubstitute = ({ workflow }: ParentRunEnd): boolean =>
      workflow !== undefined && stepRow(state, workflow, job.name)?.match === slot;
    const isStale = (run: ParentRunEnd): boolean =>
      isReplacedBy(run, arrived) && !awaitsSibling(applying, deciding, job, run);
    const isSpent = (run: ParentRunEnd): boolean =>
      arrived.some((used) => used.job === run.job && used.run === run.run) ||
      (supersedes && (isSubstitute(run) || isStale(run)));
    const left = hasStarted
      ? before.filter((run) => !isSpent(run))
      : withParentRuns(job, matchableRuns(state, id, before, join.parents), join);
    fillSlot(applying, isWaiting ? { ...deciding, step: { ...step, match } } : deciding, slot, left, false);
  }
  if (join.type === 'blocked') blockStep(applying, deciding, join.outcome);
  else if (!hasStarted)
    putStep(applying, id, {
      ...step,
      match,
      untilMs: step.untilMs ?? loggedMs + (job.afterTimeoutMs ?? MATCH_TIMEOUT_MS),
    });
}

/** A branch offers its parent runs to a join with parents outside it, but only the main branch waits for those. */
function matchFromBranch(applying: ApplyContext, deciding: Deciding, parents: readonly ParentRunEnd[]): void {
  const { state } = applying;
  const { id, child, step } = deciding;
  if (isOutdated(step)) return blockStep(applying, deciding, NOT_NEEDED);
  const slot = slotOf(state, child.job, workflowRow(state, id));
  const others = matchableRuns(state, id, runsInSlot(state, child.uid, slot), parents);
  const arrived = withParentRuns(child.job, others, { parents });
  const isSubstitute = ({ workflow, job }: ParentRunEnd): boolean =>
    workflow !== id && (stepRow(state, id, job) !== undefined || mayReach(applying, id, job, new Set()));
  const mayStart = stepRow(state, id, step.job)?.match !== slot && !arrived.some(isSubstitute);
  if (!fillSlot(applying, deciding, slot, arrived, mayStart) || !mayStart) blockStep(applying, deciding, NOT_NEEDED);
}

/**
 * Replaces the runs in a slot. If it is then full, starts the job in one of the workflow runs that wait for it,
 * preferably in the deciding one, and returns true. Ends the waits of those whose parent runs are used or replaced.
 */
function fillSlot(
  applying: ApplyContext,
  deciding: Deciding,
  slot: Slot,
  arrived: readonly ParentRunEnd[],
  isWaiting: boolean,
): boolean {
  const { state } = applying;
  const { id, child } = deciding;
  const { uid, job } = child;
  const stepIn = (other: string): Step =>
    other === id && isWaiting ? deciding.step : (stepRow(state, other, job.name) as Step);
  const waiting = [...new Set(runsInSlot(state, uid, slot).flatMap(({ workflow }) => workflow ?? []))].filter(
    (other) => stepRow(state, other, job.name)?.match === slot,
  );
  const isIn = (other: string): boolean => arrived.some(({ workflow }) => workflow === other);
  // A job never runs in a workflow run with a substitute for a parent that has ended there.
  const isIntact = (other: string): boolean =>
    arrived.every((run) => run.workflow === other || !hasEndedHere(stepRow(state, other, run.job)));
  const isReserved = (run: ParentRunEnd): boolean =>
    !waiting.some((other) => other === run.workflow) && awaitsSibling(applying, deciding, job, run);
  const isFull = arrived.length === triggersOf(job).parents.length && !arrived.some(isReserved);
  const owner = !isFull ? undefined : isWaiting ? id : waiting.findLast((other) => isIn(other) && isIntact(other));
  storeSlot(applying, child, slot, owner === undefined ? arrived : []);

  if (owner !== undefined) startStep(applying, { ...deciding, id: owner, step: stepIn(owner) }, arrived);
  for (const other of waiting.filter((one) => one !== owner)) {
    if (!isIn(other)) endWaitingStep(applying, other, stepIn(other), SUPERSEDED);
    else if (owner !== undefined)
      endWaitingStep(
        applying,
        other,
        { ...stepIn(other), parents: arrived },
        { state: 'continued', continuedIn: owner },
      );
  }
  return owner !== undefined;
}

/**
 * Whether a parent run waits in its ancestor's slot for a sibling that has yet to end outside the workflow run `id`.
 * Until then, an unrelated run must not take the sibling's place, or the job would run for both.
 */
function awaitsSibling(
  applying: ApplyContext,
  { id, step: own }: { readonly id: string; readonly step: Step },
  job: Job,
  run: ParentRunEnd,
): boolean {
  const { state } = applying;
  if (run.workflow === undefined || !hasFeature(state, 'reserved-siblings')) return false;
  // The step that is being decided has not been stored yet.
  const slot = (run.workflow === id ? own.match : undefined) ?? stepRow(state, run.workflow, job.name)?.match;
  const ancestor = [run.workflow, ...(run.via ?? [])].find((other) => partsOfRun(other)[1] === slot);
  if (ancestor === undefined) return false;
  return triggersOf(job).parents.some((name) => {
    const workflows = new Set([ancestor]);
    for (const workflow of workflows) {
      const step = stepRow(state, workflow, name);
      if (step === undefined) return mayReach(applying, workflow, name, new Set());
      if (step.continuedIn === undefined) return isUnfinished(step) || (step.isNotifying === true && workflow !== id);
      workflows.add(step.continuedIn);
    }
    return false;
  });
}
