import type { Job } from '../../../jobs/job.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { JobRow } from '../model/rows.ts';
import type { Cycle } from '../model/status-row.ts';
import type { Slot, StepRow } from '../model/workflow-rows.ts';
import {
  closeCycle,
  cycleOf,
  hasSameRoot,
  isInCycle,
  isNewer,
  isOvertaken,
  isUnderWay,
  isWhole,
  mayStandIn,
  noteOnJoin,
  outcomeOfCycle,
} from '../workflows/cycles.ts';
import { endWaitingStep } from '../workflows/end-steps.ts';
import { hasEndedHere, parentRunOf } from '../workflows/join.ts';
import { adoptSlot } from '../workflows/legacy-slots.ts';
import { blockedCycleIn, matchableRuns, runsInSlot, slotOf, storeSlot, withParentRuns } from '../workflows/matching.ts';
import { type Step, workflowRow } from '../workflows/steps.ts';
import { fillJoin } from './fill-join.ts';
import type { Deciding } from './start-step.ts';

/** Returns the slot in which the workflow run meets the job's other parent runs. */
export function openSlot(applying: ApplyContext, child: JobRow, id: string, isOutsideCycle = false): Slot {
  const { state } = applying;
  const slot = slotOf(state, child.job, workflowRow(state, id));
  adoptSlot(applying, child, slot);
  if (isOvertaken(state, blockedCycleIn(state, child.uid, slot), isOutsideCycle ? id : undefined))
    closeCycle(applying, child, slot);
  return slot;
}

/** Call once the decided step is stored. A manual run that has waited for the failure completes the cycle at once. */
export function recordIfBlocked(applying: ApplyContext, deciding: Deciding, cycle: Cycle): void {
  const { state } = applying;
  const { id, child } = deciding;
  const { uid, job } = child;
  const outcome = outcomeOfCycle(state, cycle, job);
  if (outcome === undefined) return;
  const { parents, hasFailure } = outcome;
  const { counts, isCancelled } = workflowRow(state, id);
  const slot = openSlot(applying, child, parents[0]?.workflow ?? id);
  const before = blockedCycleIn(state, uid, slot);
  const hasRuns = runsInSlot(state, uid, slot).some((run) => isInCycle(before, run));
  const siblings = runsInSlot(state, uid, slot).filter((run) => cycle.jobs.includes(run.job));
  const isOtherComplete = siblings.length === cycle.jobs.length;
  if (isOtherComplete && siblings.every(({ workflow = '' }) => isNewer(state, workflow, cycle.id))) return;
  const isUnneeded = counts.failed + counts.cancelled + counts.skipped === 0;
  // A cycle in which no parent has a result displaces no other.
  const isEmpty = parents.length === 0 && !hasFailure && before?.id !== cycle.id;
  if (isEmpty && (hasRuns || isOtherComplete || isUnneeded)) return;
  const isRedundant = isEmpty && before !== null && covers(before, cycle);
  if (before !== null && (hasRuns || isRedundant) && isNewer(state, before.id, cycle.id)) return;
  // Nor does a failed attempt to complete it. The root's next workflow run does, even if it lacks an added parent.
  const isNext = before !== null && hasSameRoot(before, id);
  if (before === null || !hasRuns || isNext || covers(cycle, before)) {
    closeCycle(applying, child, slot);
    storeSlot(applying, child, slot, runsInSlot(state, uid, slot), cycle);
    for (const workflow of cycle.workflows) noteOnJoin(state, workflow, job.name, { blockedIn: slot });
  }
  // Waiting manual runs may still complete an older cycle.
  if (isEmpty) return;
  const others = matchableRuns(state, id, runsInSlot(state, uid, slot), parents).filter((run) =>
    mayStandIn(state, cycle, run),
  );
  // A cancellation starts no job.
  fillJoin(
    applying,
    deciding,
    slot,
    isCancelled && parents.length > 0 ? parents : withParentRuns(job, others, { parents }),
  );
}

/** Whether the cycle reaches every parent that the other reaches. */
function covers({ jobs }: Cycle, other: Cycle): boolean {
  return other.jobs.every((name) => jobs.includes(name));
}

/** Ends a waiting step of a cancelled workflow run. */
export function cancelStep(applying: ApplyContext, deciding: Deciding): void {
  const { id, child, step } = deciding;
  endWaitingStep(applying, id, step, { state: 'cancelled' });
  const cycle = hasCycles(child.job, step) && !step.awaitsApproval && cycleOf(applying, id, child.job);
  if (cycle) recordIfBlocked(applying, deciding, cycle);
}

/** Call when a parent has ended. If that outdates a blocked cycle, later manual runs are meant for the newer one. */
export function overtakeOlderCycle(applying: ApplyContext, id: string, child: JobRow, parent: StepRow): void {
  const { state } = applying;
  const { uid, job } = child;
  if (!hasCycles(job, parent) || !hasEndedHere(parent)) return;
  const slot = slotOf(state, job, workflowRow(state, id));
  adoptSlot(applying, child, slot);
  const blocked = blockedCycleIn(state, uid, slot);
  if (blocked === null || isOvertaken(state, blocked)) return;
  const cycle = cycleOf(applying, id, job);
  if (cycle === undefined || !isWhole(cycle, job) || !isNewer(state, cycle.id, blocked.id)) return;
  const isOutdated = parentRunOf(id, parent, 'succeeded')
    ? runsInSlot(state, uid, slot).some((run) => run.job === parent.job && isInCycle(blocked, run))
    : parentRunOf(id, parent, 'failed') !== undefined || isUnderWay(state, cycle);
  if (isOutdated) storeSlot(applying, child, slot, runsInSlot(state, uid, slot), { ...blocked, overtakenBy: cycle.id });
}

function hasCycles(job: Job, { branch }: Step): boolean {
  const { isOneEnough, isScheduled } = triggersOf(job);
  return !isOneEnough && !isScheduled && branch === undefined;
}
