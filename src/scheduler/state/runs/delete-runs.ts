/**
 * Deletes a finished run, and the copies of its data in other rows. A stub takes its place until retention drops it, so
 * that the job's lists keep their order, and outcomes and repairs stay as they were. Readers take a stub for a missing run.
 */

import { partsOfRun } from '../../../jobs/ids.ts';
import { attributesOf } from '../../../jobs/runs/run-attributes.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import { patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import { keepPhase } from '../core/transitions.ts';
import { ATTEMPTS_PER_ENTRY_MAX, isLarge } from '../history/large-run.ts';
import type { RunError } from '../model/incident-rows.ts';
import type { Refusal } from '../model/intent.ts';
import { keys } from '../model/row-keys.ts';
import { deletionRefusal, stubOf, withoutInputs } from '../model/run-deletion.ts';
import { findRun } from '../model/run-lookup.ts';
import type { EndedRun, RunRow } from '../model/run-row.ts';
import { runsOfStep } from '../model/workflow-branches.ts';
import type { WorkflowRow } from '../model/workflow-rows.ts';
import { findWorkflow, stepsOf } from '../model/workflow-views.ts';
import { patchNotificationState } from '../notifications/subscribers.ts';
import { releaseKey } from '../queue/run-keys.ts';
import { dropRunData, shrinkLargeRun } from './purge.ts';
import { isOpenFailure, markSettled } from './record-repairs.ts';
import { hasDropBudget } from './retention.ts';

/** The run's own row, its entries in two indexes, and the job's status. */
const ROWS_PER_RUN = 5;
const DELETED_ERROR = 'the run was deleted';

/** `unfinished`: the entry's budget has run out. The run then still has its ID and its payload, and the request is repeated. */
export function deleteFinishedRun(applying: ApplyContext, given: EndedRun): 'changed' | 'unfinished' | Refusal {
  const { state, loggedMs } = applying;
  const refusal = deletionRefusal(state, given);
  if (refusal !== undefined) return refusal;
  const { id } = given;
  const [uid, key] = partsOfRun(id);
  // It always grows, because the output stores compare it with the value at their last check.
  patchStatus(state, uid, { lastDeletionMs: Math.max(loggedMs, (statusRow(state, uid).lastDeletionMs ?? 0) + 1) });
  if (!shrink(applying, id) || !deleteFromWorkflow(applying, given)) return 'unfinished';
  deleteFromBatch(state, given);
  deleteFromStreak(state, uid, id);
  // A reservation keeps a view of its run.
  const options = attributesOf(given.options);
  if (given.key !== undefined) releaseKey(applying, { ...stubOf(given), key: given.key, ...(options && { options }) });
  if (isOpenFailure(state, id)) markSettled(applying, id, { isDiscarded: true });
  // A kept failure that has left the history is dropped as soon as it is discarded.
  if (findRun(state, id) === undefined) return 'changed';
  const run = patchRun(state, uid, key, { isDeleted: true }) as EndedRun;
  spend(applying, ROWS_PER_RUN + run.targets * run.attempts);
  dropRunData(applying, run);
  keepPhase(applying, stubOf(run));
  return 'changed';
}

function spend({ work }: ApplyContext, rows: number): void {
  work.retentionRows = (work.retentionRows ?? 0) + rows;
}

/** Removes attempts until the rest fit into one entry. Returns false if they do not yet. */
function shrink(applying: ApplyContext, id: string): boolean {
  for (;;) {
    const run = findRun(applying.state, id) as RunRow;
    if (!isLarge(run)) return true;
    if (!hasDropBudget(applying)) return false;
    spend(applying, shrinkLargeRun(applying, run));
  }
}

/** Deletes the result in the run's step, and the inputs that a root has passed on. Returns false if some are left. */
function deleteFromWorkflow(applying: ApplyContext, { id, job, change, workflow: context }: RunRow): boolean {
  const { state } = applying;
  const workflow = context && findWorkflow(state, context.id);
  if (context === undefined || workflow === undefined) return true;
  const key = keys.step(workflow.id, job, context.branch);
  const step = state.get(key);
  if (step?.run !== id) return true;
  const { result, ...rest } = step;
  if (result !== undefined) state.put(key, { ...rest, isResultOmitted: true });
  const hasGivenInputs =
    workflow.job === job && (change?.inputValues ?? change?.payloadInputs ?? change?.executorConfig) !== undefined;
  return !hasGivenInputs || deleteInputs(applying, workflow);
}

function deleteInputs(applying: ApplyContext, workflow: WorkflowRow): boolean {
  const { state } = applying;
  state.put(keys.workflow(workflow.id), withoutInputs(workflow));
  let left = ATTEMPTS_PER_ENTRY_MAX;
  for (const step of stepsOf(state, workflow))
    for (const { run: id } of runsOfStep(step)) {
      const context = findRun(state, id)?.workflow;
      if (context?.inputs === undefined) continue;
      if (left-- === 0) return false;
      patchRun(state, ...partsOfRun(id), { workflow: withoutInputs(context) });
      spend(applying, ROWS_PER_RUN);
    }
  return true;
}

/** A batch keeps the request for its follow-up. */
function deleteFromBatch(state: State, { afterBatch }: RunRow): void {
  const key = afterBatch && keys.batchPart(afterBatch.id, 0);
  const part = key && state.get(key);
  if (key && part) state.put(key, { type: part.type, runs: part.runs });
}

/** The job's latest failure streak quotes the errors of a few runs. */
function deleteFromStreak(state: State, uid: string, run: string): void {
  const streak = statusRow(state, uid).told?.streak;
  if (streak === undefined) return;
  const { latest, cause, earlier, tallies, strays } = streak;
  const clear = <Quoted extends RunError>(quoted: Quoted): Quoted =>
    quoted.run === run ? { ...quoted, error: DELETED_ERROR } : quoted;
  patchNotificationState(state, uid, {
    streak: {
      ...streak,
      latest: clear(latest),
      cause: cause && clear(cause),
      strays: strays && { ...strays, errors: strays.errors.map(clear) },
      ...(earlier && { earlier: clear(earlier) }),
      ...(tallies && { tallies: tallies.map(clear) }),
    },
  });
}
