/** Ends steps. Their children are notified at the end of the entry, or by later entries (`runs/start-children.ts`). */

import type { RunOrder } from '../../../jobs/ids.ts';
import { isResultOmitted } from '../../../jobs/stored-wording.ts';
import { inputsOfRun } from '../../../jobs/workflows/run-inputs.ts';
import { type LogicalTime, stepOutcomeOf } from '../../../jobs/workflows/workflow.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { childrenOf } from '../dependencies/children.ts';
import { appendTrigger } from '../dependencies/trigger-lists.ts';
import { isOwnWork } from '../history/job-status.ts';
import type { JobRow } from '../model/rows.ts';
import { hasExpired } from '../model/run-expiry.ts';
import { attemptOf } from '../model/run-lookup.ts';
import { type RunRow, stateOf } from '../model/run-row.ts';
import { linkTo } from '../model/workflow-branches.ts';
import type { Outcome } from './join.ts';
import { createWorkflow, putStep, type Step, stepRow, storeWorkflow, workflowRow } from './steps.ts';

/** Maximum workflow runs that one is linked to. Its steps keep their own links beyond that. */
const CONTINUATIONS_MAX = 20;

/** Call when a run has ended, or is deleted with its job. */
export function endStepOfRun(applying: ApplyContext, run: RunRow): void {
  if (run.workflow === undefined) return;
  const { id } = run.workflow;
  const children = childrenOf(applying, run.job);
  endStep(applying, id, endedStepOf(applying.state, run, id, children.length > 0), children);
}

function endedStepOf(state: State, run: RunRow, workflow: string, hasChildren: boolean): Step {
  const step = stepRow(state, workflow, run.job, run.workflow?.branch);
  if (step?.run !== run.id || step.state !== 'active') throw new Error(`run ${run.id} is no step of ${workflow}`);
  const attempt = (number: number) => attemptOf(state, run, 0, number);
  const last = run.targets === 1 ? attempt(run.attempts) : undefined;
  const startedMs = attempt(1)?.startedMs ?? last?.startedMs ?? null;
  const finishedMs = last?.finishedMs ?? state.meta.loggedMs;
  const result = hasChildren ? (last?.result ?? null) : null;
  return {
    ...step,
    state:
      run.isStopped === true || !isOwnWork(run.change) || hasExpired(run) ? 'cancelled' : stepOutcomeOf(stateOf(run)),
    ...(run.phase === 'missed' ? { reason: run.reason } : {}),
    ...(startedMs === null ? {} : { durationMs: Math.max(0, finishedMs - startedMs) }),
    ...(result === null ? {} : { result }),
    ...(hasChildren && isResultOmitted(last) ? { isResultOmitted: true } : {}),
  };
}

/** Records a missed range of scheduled times as one workflow run, for the last of them. */
export function missRoot(
  applying: ApplyContext,
  { uid, job }: JobRow,
  { time, order, reason }: { readonly time: LogicalTime; readonly order: RunOrder; readonly reason: string },
): void {
  const { id } = createWorkflow(applying, { uid, job: job.name, order }, { ...time, ...inputsOfRun(job, undefined) });
  endStep(applying, id, { uid, job: job.name, state: 'missed', reason, sinceMs: applying.loggedMs });
}

/** Gives a waiting step an outcome without a run. */
export function endWaitingStep(applying: ApplyContext, workflow: string, step: Step, outcome: Outcome): void {
  const { match: _match, untilMs: _untilMs, run: _run, awaitsApproval: _awaits, isOwed: _isOwed, ...rest } = step;
  const { continuedIn: next } = outcome;
  const row = workflowRow(applying.state, workflow);
  const { continuedIn = [] } = row;
  if (next !== undefined && !continuedIn.includes(next) && continuedIn.length < CONTINUATIONS_MAX)
    storeWorkflow(applying, { ...row, continuedIn: [...continuedIn, next] });
  endStep(applying, workflow, { ...rest, ...outcome });
}

export function endStep(
  applying: ApplyContext,
  workflow: string,
  step: Step,
  children = childrenOf(applying, step.job),
): void {
  const { state, loggedMs: atMs } = applying;
  if (children.length === 0) return putStep(applying, workflow, { ...step, endedMs: atMs });
  putStep(applying, workflow, { ...step, endedMs: atMs, isNotifying: true });
  const restored = state.meta.restoring === undefined ? {} : { isRestored: true as const };
  appendTrigger(applying, step.uid, { workflow, step: linkTo(step), atMs, ...restored }, children);
}
