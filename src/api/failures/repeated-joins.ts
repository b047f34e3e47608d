import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { StepRow } from '../../scheduler/state/model/workflow-rows.ts';
import { findWorkflow } from '../../scheduler/state/model/workflow-views.ts';
import { planReset } from '../../scheduler/state/workflows/reset-steps.ts';
import type { DiskReader } from '../state/disk-reader.ts';

/** Whether a retry or a mark of the job's step would repeat a join that has run in another workflow run. */
export function repeatsJoin(reader: DiskReader, id: string, job: string): boolean {
  const workflow = findWorkflow(reader, id);
  if (workflow?.hasCompletions !== true) return false;
  const reset = planReset({ state: reader, work: { steps: 0 } }, workflow, (step) => step.job === job);
  return reset?.steps.some((step) => isCompleted(reader, step)) === true;
}

/** A completion that retention has removed may have succeeded. */
export function isCompleted(reader: DiskReader, { job, completedIn }: StepRow): boolean {
  if (completedIn === undefined) return false;
  return ['waiting', 'active', 'succeeded', undefined].includes(reader.get(keys.step(completedIn, job))?.state);
}
