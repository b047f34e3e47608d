/** Starts or blocks a step whose parents in its own workflow run have ended, and matches it with any others. */

import { triggersOf } from '../../../jobs/triggers.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { recordTrigger } from '../history/fires.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { JobRow } from '../model/rows.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import { branchOf, isOutdated } from '../model/workflow-branches.ts';
import type { Slot, StepRow } from '../model/workflow-rows.ts';
import { requestApproval } from '../workflows/approvals.ts';
import { endWaitingStep } from '../workflows/end-steps.ts';
import { hasEndedHere, type Join, mayReach, NOT_NEEDED, type Outcome } from '../workflows/join.ts';
import {
  isReplacedBy,
  MATCH_TIMEOUT_MS,
  matchableRuns,
  runsInSlot,
  slotOf,
  spansUpgrade,
  storeSlot,
  withParentRuns,
} from '../workflows/matching.ts';
import { awaitsSibling, sharedSlotOf } from '../workflows/shared-ancestor.ts';
import { putStep, type Step, stepRow, workflowRow } from '../workflows/steps.ts';
import { claimTrigger, markRetried } from './record-repairs.ts';
import { needsApproval, triggerChild } from './trigger-child.ts';

export interface Deciding {
  /** The id of the workflow run. */
  readonly id: string;
  readonly child: JobRow;
  readonly step: Step;
  readonly isRestored: boolean;
}

type Decided = Exclude<Join, { type: 'wait' }>;

const UPSTREAM_FAILED = { outcome: 'skipped', reason: 'upstream-failed' } as const;
const SUPERSEDED: Outcome = { state: 'skipped', reason: 'superseded' };

/**
 * If the job cannot run now, the parents that ended as required still count for it, so that a manual run of a missing
 * parent completes the join.
 */
export function joinParents(applying: ApplyContext, deciding: Deciding, join: Decided): void {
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
  const shared = sharedSlotOf(applying, id, job, [...join.parents, ...failed]);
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

function blockStep(applying: ApplyContext, { id, child, step }: Deciding, outcome: Outcome): void {
  if (outcome.state === 'upstream-failed') recordTrigger(applying, child, UPSTREAM_FAILED);
  endWaitingStep(applying, id, step, outcome);
}

export function startStep(applying: ApplyContext, deciding: Deciding, parents: readonly ParentRunEnd[]): void {
  const { id, child, step, isRestored } = deciding;
  if (step.mark?.as !== 'approved' && needsApproval(applying, child, isRestored))
    return requestApproval(applying, id, child, { ...step, parents });
  const started = triggerChild(applying, child, {
    parents,
    isRestored,
    lineage: { type: 'step', workflow: id, ...branchOf(step) },
  });
  if (typeof started !== 'string') return endWaitingStep(applying, id, { ...step, parents }, started);
  if (step.triggeredMs !== undefined) claimTrigger(applying.state, started, step.triggeredMs);
  if (step.run !== undefined) markRetried(applying, step.run, started);
  else if (step.branch !== undefined) markReplacedRun(applying, stepRow(applying.state, id, step.job, step.branch));
}

/** Call when a step in a branch has got a run, which replaces any from before the branch was undone. */
export function markReplacedRun(applying: ApplyContext, step: StepRow | undefined): void {
  const replaced = step?.earlier?.at(-1)?.run;
  if (replaced !== undefined && step?.run !== undefined) markRetried(applying, replaced, step.run);
}
