import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import type { Slot } from '../model/workflow-rows.ts';
import { cycleOf, isInCycle, mayStandIn, noteOnJoin, outcomeOfCycle } from './cycles.ts';
import { endWaitingStep } from './end-steps.ts';
import { blockedCycleIn, MATCH_TIMEOUT_MS, runsInSlot, storeSlot } from './matching.ts';
import { stepRow } from './steps.ts';

/** Whether a recent parent run belongs to a chain that started before level 10, without a workflow run. */
export function spansUpgrade(state: State, { atMs, workflow }: ParentRunEnd): boolean {
  if (atMs + MATCH_TIMEOUT_MS <= state.meta.loggedMs) return false;
  if (workflow === undefined) return true;
  const root = state.get(keys.workflow(workflow))?.job;
  const step = root === undefined ? undefined : state.get(keys.step(workflow, root));
  return step?.parents?.some((parent) => parent.workflow === undefined) === true;
}

/** A slot stored before level 15 holds the runs of a cycle without a record of it, even if the cycle is not blocked. */
export function adoptSlot(applying: ApplyContext, child: JobRow, slot: Slot): void {
  const { state } = applying;
  const { uid, job } = child;
  if (blockedCycleIn(state, uid, slot) !== null) return;
  for (const id of new Set(runsInSlot(state, uid, slot).flatMap(({ workflow }) => workflow ?? []))) {
    const step = stepRow(state, id, job.name);
    const cycle = step === undefined || step.match === slot ? undefined : cycleOf(applying, id, job);
    if (cycle === undefined) continue;
    const runs = runsInSlot(state, uid, slot);
    if (outcomeOfCycle(state, cycle, job) !== undefined) {
      for (const workflow of cycle.workflows) noteOnJoin(state, workflow, job.name, { blockedIn: slot });
      const kept = runs.filter((run) => isInCycle(cycle, run) || mayStandIn(state, cycle, run));
      for (const { workflow } of runs) {
        if (workflow === undefined || kept.some((run) => run.workflow === workflow)) continue;
        const stale = stepRow(state, workflow, job.name);
        if (stale?.match === slot)
          endWaitingStep(applying, workflow, stale, { state: 'skipped', reason: 'superseded' });
      }
      return storeSlot(applying, child, slot, kept, cycle);
    }
    if (cycle.workflows.length > 1)
      storeSlot(
        applying,
        child,
        slot,
        runs.filter((run) => run.workflow !== id),
      );
  }
}
