import { triggersOf } from '../../../jobs/triggers.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import type { Cycle, ParentRunEnd } from '../model/status-row.ts';
import type { Slot } from '../model/workflow-rows.ts';
import { findWorkflow } from '../model/workflow-views.ts';
import { isInCycle, noteOnJoin } from '../workflows/cycles.ts';
import { endWaitingStep } from '../workflows/end-steps.ts';
import { hasEndedHere, type Outcome } from '../workflows/join.ts';
import { blockedCycleIn, runsInSlot, storeSlot } from '../workflows/matching.ts';
import { slotOfAncestor } from '../workflows/shared-ancestor.ts';
import { type Step, stepRow } from '../workflows/steps.ts';
import { endWithoutRun, settleUnmatched } from './owed-joins.ts';
import { type Deciding, startStep } from './start-step.ts';

export const SUPERSEDED: Outcome = { state: 'skipped', reason: 'superseded' };

/**
 * Replaces the runs in a slot. If it is then full, starts the job in one of the workflow runs that wait for it,
 * preferably in the deciding one, and returns true. Ends the waits of those whose parent runs are used or replaced.
 */
export function fillJoin(
  applying: ApplyContext,
  deciding: Deciding,
  slot: Slot,
  arrived: readonly ParentRunEnd[],
  isWaiting = false,
): boolean {
  const { state } = applying;
  const { id, child } = deciding;
  const { uid, job } = child;
  const stepIn = (other: string): Step =>
    other === id && isWaiting ? deciding.step : (stepRow(state, other, job.name) as Step);
  const earlier = [...new Set(runsInSlot(state, uid, slot).flatMap(({ workflow }) => workflow ?? []))];
  const waiting = earlier.filter((other) => stepRow(state, other, job.name)?.match === slot);
  const isIn = (other: string): boolean => arrived.some(({ workflow }) => workflow === other);
  // A job never runs in a workflow run with a substitute for a parent that has ended there.
  const isIntact = (other: string): boolean =>
    arrived.every((run) => run.workflow === other || !hasEndedHere(stepRow(state, other, run.job)));
  const isFull = arrived.length === triggersOf(job).parents.length;
  const owner = !isFull ? undefined : isWaiting ? id : waiting.findLast((other) => isIn(other) && isIntact(other));
  if (owner === undefined) storeSlot(applying, child, slot, arrived);
  else {
    const cycle = blockedCycleIn(state, uid, slot);
    storeSlot(applying, child, slot, [], null);
    startStep(applying, { ...deciding, id: owner, step: stepIn(owner) }, arrived);
    if (cycle !== null && !cycle.workflows.includes(owner)) completeCycle(applying, child, cycle, { owner, arrived });
  }
  for (const other of waiting.filter((one) => one !== owner)) {
    if (!isIn(other)) endWithoutRun(applying, other, child, stepIn(other), SUPERSEDED);
    else if (owner !== undefined) continueStep(applying, other, stepIn(other), { owner, arrived });
  }
  for (const other of earlier)
    if (isIn(other) ? owner !== undefined : slot === 'newest') settleUnmatched(applying, other, child, isIn(other));
  return owner !== undefined;
}

interface Start {
  /** The workflow run in which the job has started. */
  readonly owner: string;
  readonly arrived: readonly ParentRunEnd[];
}

function continueStep(applying: ApplyContext, id: string, step: Step, { owner, arrived }: Start): void {
  endWaitingStep(applying, id, { ...step, parents: arrived }, { state: 'continued', continuedIn: owner });
}

function completeCycle(applying: ApplyContext, child: JobRow, cycle: Cycle, start: Start): void {
  const { state } = applying;
  const [{ name }, shared] = [child.job, slotOfAncestor(cycle.id)];
  storeSlot(applying, child, shared, []);
  for (const id of cycle.workflows) {
    const [workflow, step] = [findWorkflow(state, id), stepRow(state, id, name)];
    if (step?.match === shared) continueStep(applying, id, step, start);
    if (!workflow || !step || !hasEndedHere(step) || step.run !== undefined) continue;
    // A retry reuses these, so omit the substitutes for the failures of the cycle's other workflow runs.
    const isBlockedElsewhere = ({ job }: ParentRunEnd): boolean =>
      cycle.workflows.some((other) => {
        const parent = other === id ? undefined : stepRow(state, other, job);
        return hasEndedHere(parent) && parent?.state !== 'succeeded';
      });
    const parents = start.arrived.filter((run) => isInCycle(cycle, run) || !isBlockedElsewhere(run));
    noteOnJoin(state, id, name, { completedIn: start.owner, parents });
    state.put(keys.workflow(id), { ...workflow, hasCompletions: true });
  }
}
