/** Builds a run's context from its row. */

import type { Writable } from '../base/defined-fields.ts';
import type { AttemptWorkflow, ParentRun, RunContext } from '../executors/run-context.ts';
import { attributesOf } from '../jobs/runs/run-attributes.ts';
import { writeInstant } from '../jobs/schedule/time/instant.ts';
import { isResultOmitted } from '../jobs/stored-wording.ts';
import { logicalDateOf, type WorkflowContext } from '../jobs/workflows/workflow.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { findRun } from '../scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../scheduler/state/model/run-row.ts';
import type { ParentRunEnd } from '../scheduler/state/model/status-row.ts';

export function contextOfRun(state: State, run: RunRow): RunContext {
  const { change: overrides, parents, workflow, afterBatch, schedule, options } = run;
  const context: Writable<RunContext> = attributesOf(options) ?? {};
  if (overrides?.event !== undefined) context.event = overrides.event;
  if (parents !== undefined) context.parents = parentRuns(state, parents);
  if (workflow !== undefined) context.workflow = attemptWorkflow(workflow);
  if (afterBatch !== undefined) context.batch = afterBatch;
  if (schedule !== undefined) context.scheduleKey = schedule;
  if (options?.headers !== undefined) context.headers = options.headers;
  return context;
}

function attemptWorkflow(context: WorkflowContext): AttemptWorkflow {
  const { id, logicalMs, inputs = {}, omittedInputs } = context;
  return {
    id,
    logicalTime: writeInstant(logicalMs),
    logicalDate: logicalDateOf(context),
    inputs,
    ...(omittedInputs === undefined ? {} : { omittedInputs }),
  };
}

/** Total size of the parent results sent with an order. The most recently finished parents take precedence. */
const RESULT_BYTES_MAX = 64 * 1024;

function parentRuns(state: State, arrivals: readonly ParentRunEnd[]): readonly ParentRun[] {
  let left = RESULT_BYTES_MAX;
  return arrivals
    .toSorted((one, other) => other.atMs - one.atMs)
    .map((parent): ParentRun => {
      const { job, run, state: end } = parent;
      // A scheduled time that was missed has no run.
      const { result = null, isOmitted = false } = run === '' ? {} : resultOf(state, parent);
      if (result !== null) left -= Buffer.byteLength(result);
      return isOmitted || (result !== null && left < 0)
        ? { job, run, state: end, result: null, result_omitted: true }
        : { job, run, state: end, result };
    })
    .toReversed();
}

/** Only a single-target run has a result. Its step keeps it after the run has left the history. */
function resultOf(
  state: State,
  { job, run, workflow, branch }: ParentRunEnd,
): { readonly result?: string | null; readonly isOmitted?: boolean } {
  const { targets, attempt } = findRun(state, run) ?? {};
  if (targets === 1) return { result: attempt?.result ?? null, isOmitted: isResultOmitted(attempt) };
  const step = workflow === undefined ? undefined : state.get(keys.step(workflow, job, branch));
  return step?.run === run ? { result: step.result ?? null, isOmitted: step.isResultOmitted === true } : {};
}
