/** Makes a run a step of a workflow run: of an existing one, or the root of a new one if its job has children. */
import { partsOfRun, type RunOrder } from '../../../jobs/ids.ts';
import { inputsOfRun } from '../../../jobs/workflows/run-inputs.ts';
import type { LogicalTime, WorkflowContext } from '../../../jobs/workflows/workflow.ts';
import { type ApplyContext, statusRow } from '../core/apply-context.ts';
import { patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import { isOwnWork } from '../history/job-status.ts';
import type { JobRow } from '../model/rows.ts';
import type { RunRow } from '../model/run-row.ts';
import { branchOf } from '../model/workflow-branches.ts';
import { contextOf } from '../model/workflow-views.ts';
import { afterOf } from './join.ts';
import { createWorkflow, putStep, type Step, stepRow, storeWorkflow, workflowRow } from './steps.ts';

/** Where a new run belongs. */
export type Lineage =
  /** In this workflow run. */
  | ({ readonly type: 'step'; readonly workflow: string } & Pick<Step, 'branch' | 'opensBranch'>)
  /** In a new workflow run with the logical time and inputs of this one, which is no longer retained. */
  | { readonly type: 'copy'; readonly context: WorkflowContext }
  | ({ readonly type: 'root' } & LogicalTime);

type NewRun = Pick<RunRow, 'id' | 'change' | 'parents' | 'afterBatch'>;

/** Returns the run's `workflow` field, or undefined if it is not part of a workflow run. */
export function enterWorkflow(
  applying: ApplyContext,
  row: JobRow,
  run: NewRun,
  { lineage, order }: { readonly lineage: Lineage; readonly order: RunOrder },
): WorkflowContext | undefined {
  const { state, loggedMs } = applying;
  const { uid, job } = row;
  const { change: overrides, parents } = run;
  if (lineage.type === 'root' && !startsWorkflow(state, uid, run)) return undefined;
  const context =
    lineage.type === 'step'
      ? { ...contextOf(workflowRow(state, lineage.workflow)), ...branchOf(lineage) }
      : createWorkflow(
          applying,
          { uid, job: job.name, order },
          lineage.type === 'copy' ? lineage.context : { ...lineage, ...inputsOfRun(job, overrides) },
        );
  putStep(applying, context.id, {
    uid,
    job: job.name,
    state: 'active',
    sinceMs: loggedMs,
    run: run.id,
    ...branchOf(context),
    ...(lineage.type === 'step' && lineage.opensBranch && { opensBranch: true }),
    ...afterOf(job),
    ...(parents === undefined ? {} : { parents }),
    ...(overrides === undefined && run.afterBatch === undefined ? {} : { hasOverrides: true }),
  });
  return context;
}

/** A trial run with an overridden command does not do the work that child jobs depend on. */
export function startsWorkflow(state: State, uid: string, { change: overrides }: Pick<RunRow, 'change'>): boolean {
  return statusRow(state, uid).children.length > 0 && isOwnWork(overrides);
}

/** Call after a request has changed the overrides of a run that has not started. */
export function updateWorkflowInputs(
  applying: ApplyContext,
  { job }: JobRow,
  { id, workflow, change: overrides }: RunRow,
): void {
  const { state } = applying;
  const row = workflow === undefined || workflow.branch !== undefined ? undefined : workflowRow(state, workflow.id);
  if (row === undefined || row.job !== job.name || overrides === undefined) return;
  const { omittedInputs: _outdated, ...kept } = row;
  const updated = { ...kept, ...inputsOfRun(job, overrides) };
  storeWorkflow(applying, updated);
  putStep(applying, row.id, { ...(stepRow(state, row.id, job.name) as Step), hasOverrides: true });
  patchRun(state, ...partsOfRun(id), { workflow: contextOf(updated) });
}
