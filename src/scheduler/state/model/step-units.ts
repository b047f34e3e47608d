/** Relates workflow steps to the times of their jobs where `unit-index.ts` has no entry: without a run, or after a plain success. */

import { runIdOf } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { keys } from './row-keys.ts';
import type { Run } from './run-row.ts';
import type { IndexSource } from './sorted-index.ts';
import { runOfUnit, scheduledRunOf, timeOfUnit, unitNotes, unitOfTime } from './unit-index.ts';
import { branchOf } from './workflow-branches.ts';
import type { StepRow, WorkflowRow } from './workflow-rows.ts';
import { contextOf, findWorkflow } from './workflow-views.ts';

const ANCESTORS_MAX = 20;
const NO_TRIGGER = 0;

/** The units under which a run of the step would be listed. */
export function unitsOfStep(source: IndexSource, workflow: WorkflowRow, step: StepRow): readonly string[] {
  const { uid, job, sinceMs: createdMs, triggeredMs = NO_TRIGGER } = step;
  const run: Run = {
    ...{ type: 'run', id: runIdOf(uid, CAUSE.schedule, createdMs), job, group: '', targets: 0, attempts: 0 },
    ...{ cause: CAUSE.parent, scheduledAtMs: null, createdMs, triggeredMs, parents: startingParentsOf(step) },
    workflow: { ...contextOf(workflow), ...branchOf(step) },
  };
  return unitNotes(source, run).aliases?.filter((unit) => timeOfUnit(unit) !== NO_TRIGGER) ?? [];
}

/** Omits the parent runs of a manual completion, which say nothing about the step's own work. */
export function startingParentsOf({ parents = [], completedIn }: StepRow): NonNullable<StepRow['parents']> {
  return completedIn === undefined ? parents : [];
}

/** Yields a dependent job's steps for a scheduled time, which it finds through the runs of its ancestors. */
export function* stepsOfUnit(source: IndexSource, uid: string, unit: string): Iterable<StepRow> {
  const own = source.get(keys.job(uid))?.job;
  if (own === undefined || triggersOf(own).isScheduled) return;
  const names = new Set(triggersOf(own).parents.slice(0, ANCESTORS_MAX));
  for (const name of names) {
    const named = source.get(keys.name(name));
    const ancestor = named && source.get(keys.job(named.uid));
    if (ancestor === undefined) continue;
    const { isScheduled, parents } = triggersOf(ancestor.job);
    if (!isScheduled) {
      for (const parent of parents) if (names.size < ANCESTORS_MAX) names.add(parent);
      continue;
    }
    const time = unitOfTime(source, ancestor.uid, timeOfUnit(unit), {});
    const root = scheduledRunOf(source, ancestor.uid, time) ?? runOfUnit(source, ancestor.uid, time, 'done');
    const workflow = root?.workflow && findWorkflow(source, root.workflow.id);
    const step = workflow && source.get(keys.step(workflow.id, own.name));
    if (workflow && step?.uid === uid && unitsOfStep(source, workflow, step).includes(unit)) yield step;
  }
}
