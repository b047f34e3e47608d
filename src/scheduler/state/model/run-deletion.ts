/** Decides whether a finished run may be deleted, and what remains of it. `runs/delete-runs.ts` deletes it. */

import { definedFields } from '../../../base/defined-fields.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { isWorkflowFinished, type WorkflowContext } from '../../../jobs/workflows/workflow.ts';
import type { Refusal } from './intent.ts';
import { workOfRun } from './owed-work.ts';
import type { BatchRow } from './queue-rows.ts';
import { keys } from './row-keys.ts';
import { findRun } from './run-lookup.ts';
import type { EndedRun, RunRow } from './run-row.ts';
import type { IndexSource } from './sorted-index.ts';
import { findWorkflow, workflowView } from './workflow-views.ts';

/** Batches examined for a run that they have joined by its key. A further one is assumed to need it. */
const JOINED_BATCHES_MAX = 100;

/** Undefined unless an unfinished batch or workflow run needs the run. */
export function deletionRefusal(source: IndexSource, run: RunRow): Refusal | undefined {
  const refuse = (user: string, remedy: string): Refusal => ({
    type: 'refused',
    code: 'conflict',
    message: `run ${run.id} cannot be deleted, because ${user} has not finished: wait for it, or use ${remedy}`,
  });
  const batch = batchNeeding(source, run);
  if (batch !== undefined) {
    const followUp = source.get(keys.batch(batch))?.followUp?.run;
    if (followUp === undefined) return refuse(`batch ${batch}`, `carillon run cancel --batch ${batch}`);
    return refuse(`the follow-up of batch ${batch}`, `carillon run cancel ${activeRunOf(source, followUp)}`);
  }
  const workflow = run.workflow && findWorkflow(source, run.workflow.id);
  if (workflow === undefined || isWorkflowFinished(workflowView(source, workflow).state)) return undefined;
  return refuse(`workflow run ${workflow.id}`, `carillon workflow cancel ${workflow.id}`);
}

function batchNeeding(source: IndexSource, { id, batch, member, finishedMs = 0 }: RunRow): string | undefined {
  if (batch !== undefined && isUnfinished(source, source.get(keys.batch(batch)))) return batch;
  // A batch that has joined the run reads its result only for a follow-up, and is then in the job's list of holds.
  let held = member === undefined ? undefined : source.get(keys.status(partsOfRun(id)[0]))?.batchHolds?.newest;
  for (let examined = 0; held !== undefined; examined += 1) {
    const row = source.get(keys.batch(held));
    if (examined === JOINED_BATCHES_MAX) return held;
    if (row && row.createdMs <= finishedMs && isUnfinished(source, row) && listsRun(source, held, row, id)) return held;
    held = row?.hold?.older ?? undefined;
  }
  return undefined;
}

function isUnfinished(source: IndexSource, batch: BatchRow | undefined): boolean {
  if (batch === undefined) return false;
  const { endedMs, followUp } = batch;
  if (endedMs === null) return true;
  if (followUp === undefined || followUp.refusal !== undefined) return false;
  return followUp.run === undefined || activeRunOf(source, followUp.run) !== undefined;
}

/** The run itself while it is active, or else its active retry. */
function activeRunOf(source: IndexSource, id: string): string | undefined {
  const run = findRun(source, id);
  const work = run && workOfRun(source, run);
  return work?.state === 'in-progress' ? work.run : undefined;
}

function listsRun(source: IndexSource, batch: string, { followUp }: BatchRow, run: string): boolean {
  for (let number = 0; number < (followUp?.parts ?? 0); number += 1)
    if (source.get(keys.batchPart(batch, number))?.runs.includes(run)) return true;
  return false;
}

/** The optional fields that have no data of a caller or a handler. Any other field is deleted, including a new one. */
const KEPT_FIELDS = [
  ...(['number', 'failure', 'retriedAs', 'supersededBy', 'isRetryTracked', 'isDiscarded', 'hasStarted'] as const),
  ...(['unit', 'aliases', 'isRepair', 'isRedundant', 'isRerun', 'retriesFailure', 'isStopped', 'wasPurged'] as const),
  ...(['parents', 'triggeredMs', 'isFilling', 'schedule', 'position', 'lack', 'hasExpiredRetry'] as const),
] satisfies readonly (keyof EndedRun)[];

/** The row that replaces a deleted run: its outcome, and its links to the runs that do the same work. */
export function stubOf(run: EndedRun): EndedRun {
  const { type, id, job, group, cause, createdMs, scheduledAtMs, phase, reason, finishedMs } = run;
  return {
    ...{ type, id, job, group, cause, createdMs, scheduledAtMs, phase, reason, finishedMs },
    ...definedFields(Object.fromEntries(KEPT_FIELDS.map((field) => [field, run[field]]))),
    // The outcome of a run with overrides says nothing about its job's health.
    ...(run.change && { change: {} }),
    ...(run.workflow && { workflow: withoutInputs(run.workflow) }),
    ...{ targets: 0, attempts: 0, isDeleted: true },
  };
}

export function withoutInputs<Context extends WorkflowContext>(context: Context): Context {
  const { inputs, omittedInputs: _omittedInputs, ...rest } = context;
  return inputs === undefined ? context : ({ ...rest, areInputsDeleted: true } as Context);
}
