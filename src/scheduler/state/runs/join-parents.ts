/**
 * Starts or blocks a step whose parents in its own workflow run have ended. `docs/reference/joins.md` has the rules,
 * and `test/scheduler/joins/model.ts` their model.
 */
import { triggersOf } from '../../../jobs/triggers.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import { isOutdated } from '../model/workflow-branches.ts';
import type { Slot } from '../model/workflow-rows.ts';
import { viaOf } from '../model/workflow-views.ts';
import { closeCycle, cycleOf, hasSameRoot, isInCycle, isNewer, mayStandIn } from '../workflows/cycles.ts';
import { type Join, mayReach, NOT_NEEDED } from '../workflows/join.ts';
import { spansUpgrade } from '../workflows/legacy-slots.ts';
import { blockedCycleIn, MATCH_TIMEOUT_MS, matchableRuns, runsInSlot, withParentRuns } from '../workflows/matching.ts';
import { sharedAncestorOf, slotOfAncestor } from '../workflows/shared-ancestor.ts';
import { putStep, stepRow, workflowRow } from '../workflows/steps.ts';
import { openSlot, recordIfBlocked } from './blocked-cycles.ts';
import { fillJoin, SUPERSEDED } from './fill-join.ts';
import { isJoinOwed } from './owed-joins.ts';
import { blockStep, type Deciding, startStep } from './start-step.ts';

type Decided = Exclude<Join, { type: 'wait' }>;

export function joinParents(applying: ApplyContext, deciding: Deciding, join: Decided): void {
  const {
    id,
    child: { job },
    step,
  } = deciding;
  if (triggersOf(job).isOneEnough || step.branch !== undefined) {
    if (join.type === 'blocked') return blockStep(applying, deciding, join.outcome);
    if (step.branch !== undefined && join.needsOthers) return matchFromBranch(applying, deciding, join.parents);
    return startStep(applying, deciding, join.parents);
  }
  if (join.type === 'satisfied' && !join.needsOthers) {
    clearSlot(applying, deciding, id);
    return startStep(applying, deciding, join.parents);
  }
  const cycle = cycleOf(applying, id, job);
  const ancestor =
    cycle && cycle.workflows.length > 1 ? cycle.id : sharedAncestorOf(applying, id, job, viaOf(id, join.parents).via);
  if (ancestor !== undefined) {
    const slot = slotOfAncestor(ancestor);
    const hasStarted = arrive(applying, deciding, join, slot, runsInSlot(applying.state, deciding.child.uid, slot));
    if (hasStarted) return clearSlot(applying, deciding, ancestor);
  } else if (cycle !== undefined && join.type === 'blocked') blockStep(applying, deciding, join.outcome);
  else return matchOutsideCycle(applying, deciding, join);
  if (cycle !== undefined) recordIfBlocked(applying, deciding, cycle);
}

/** Pairs the runs of independent roots and manual runs, by `after_match`. */
function matchOutsideCycle(applying: ApplyContext, deciding: Deciding, join: Decided): void {
  const { state } = applying;
  const { id, child } = deciding;
  const slot = openSlot(applying, child, id, true);
  const blocked = blockedCycleIn(state, child.uid, slot);
  if (blocked !== null && join.parents.length > 0) {
    // The next cycle brings its own parent runs.
    const isReplaced = blocked.jobs.every((name) => join.parents.some(({ job }) => job === name));
    if (hasSameRoot(blocked, id) || isReplaced) closeCycle(applying, child, slot);
  }
  const cycle = blockedCycleIn(state, child.uid, slot);
  const isCurrent = (run: ParentRunEnd): boolean => isInCycle(cycle, run) || mayStandIn(state, cycle, run);
  const others = matchableRuns(state, id, runsInSlot(state, child.uid, slot), join.parents).filter(isCurrent);
  // A run from before the blocked cycle can only wait for an older one.
  if (others.length > 0 && !join.parents.every(isCurrent)) return blockStep(applying, deciding, SUPERSEDED);
  arrive(applying, deciding, join, slot, others);
}

/** Adds the step's parent runs to the `candidates` of a slot, and returns whether that has started the job. */
function arrive(
  applying: ApplyContext,
  deciding: Deciding,
  join: Decided,
  match: Slot,
  candidates: readonly ParentRunEnd[],
): boolean {
  const { id, child, step } = deciding;
  const isWaiting = join.type === 'satisfied';
  // A waiting step keeps its own parent runs, even if the slot has newer ones.
  const others = candidates.filter((run) => !isWaiting || !join.parents.some((own) => own.job === run.job));
  const arrived = withParentRuns(child.job, others, join);
  const untilMs = deadlineOf(applying, deciding, match, arrived);
  const hasStarted = fillJoin(applying, deciding, match, arrived, isWaiting);
  if (!isWaiting) blockStep(applying, deciding, join.outcome);
  else if (!hasStarted)
    putStep(applying, id, { ...step, match, untilMs, ...(isJoinOwed(applying, id, child, step) && { isOwed: true }) });
  return hasStarted;
}

/** A step inherits the deadlines of the steps that it replaces, or a frequent parent would postpone the miss forever. */
function deadlineOf(
  { state, loggedMs }: ApplyContext,
  { child: { uid, job }, step }: Deciding,
  slot: Slot,
  arrived: readonly ParentRunEnd[],
): number {
  const ownMs = step.untilMs ?? loggedMs + (job.afterTimeoutMs ?? MATCH_TIMEOUT_MS);
  if (job.afterTimeoutMs === null) return ownMs;
  const inherited = runsInSlot(state, uid, slot).flatMap(({ workflow }) => {
    if (workflow === undefined || arrived.some((run) => run.workflow === workflow)) return [];
    const replaced = stepRow(state, workflow, job.name);
    return replaced?.match === slot ? (replaced.untilMs ?? []) : [];
  });
  return Math.min(ownMs, ...inherited);
}

/** A cycle that starts the job supersedes the waiting runs. A retry does not, and a newer blocked cycle stays. */
function clearSlot(applying: ApplyContext, deciding: Deciding, cycle: string): void {
  const { state } = applying;
  const { id, child } = deciding;
  const slot = openSlot(applying, child, id);
  const [runs, blocked] = [runsInSlot(state, child.uid, slot), blockedCycleIn(state, child.uid, slot)];
  if (blocked !== null && isNewer(state, blocked.id, cycle)) return;
  const isKept = (workflowRow(state, id).retries ?? 0) > 0 || runs.some((run) => spansUpgrade(state, run));
  fillJoin(applying, deciding, slot, isKept ? runs.filter((run) => run.workflow !== id) : []);
  if (!isKept || blocked?.id === cycle) closeCycle(applying, child, slot);
}

/** A branch offers its parent runs to a join with parents outside it, but only the main branch waits for those. */
function matchFromBranch(applying: ApplyContext, deciding: Deciding, parents: readonly ParentRunEnd[]): void {
  const { state } = applying;
  const { id, child, step } = deciding;
  if (isOutdated(step)) return blockStep(applying, deciding, NOT_NEEDED);
  const slot = openSlot(applying, child, id, true);
  const others = matchableRuns(state, id, runsInSlot(state, child.uid, slot), parents);
  const arrived = withParentRuns(child.job, others, { parents });
  const isSubstitute = ({ workflow, job }: ParentRunEnd): boolean =>
    workflow !== id && (stepRow(state, id, job) !== undefined || mayReach(applying, id, job, new Set()));
  const mayStart = stepRow(state, id, step.job)?.match !== slot && !arrived.some(isSubstitute);
  if (!fillJoin(applying, deciding, slot, arrived, mayStart) || !mayStart) blockStep(applying, deciding, NOT_NEEDED);
}
