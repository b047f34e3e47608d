/** Serialises workflow runs and their steps. */

import { formatCaller } from '../../jobs/caller.ts';
import type { RunState } from '../../jobs/run.ts';
import { describeReason } from '../../jobs/runs/describe-outcome.ts';
import { describeMiss } from '../../jobs/runs/describe-wait.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { describeOwedJoin, logicalDateOf, STEP_REASON_DESCRIPTIONS } from '../../jobs/workflows/workflow.ts';
import type { StepMark } from '../../scheduler/state/model/workflow-rows.ts';
import { shorten } from '../json.ts';
import { endingOf } from '../runs/run-explainer.ts';
import { writeInstantOrNull } from '../view-json.ts';
import type { ReadWorkflow } from './reads.ts';
import type { WholeWorkflowRun, WorkflowRun, WorkflowStep } from './schemas.ts';
import { sortSteps } from './step-order.ts';
import type { ExplainedStep } from './workflow-steps.ts';

const WHY_LENGTH_MAX = 200;

export function writeWorkflow(view: ReadWorkflow): WorkflowRun {
  return {
    id: view.id,
    job: view.job,
    state: view.state,
    logical_time: writeInstant(view.logicalMs),
    logical_date: logicalDateOf(view),
    inputs: view.inputs ?? {},
    ...(view.omittedInputs === undefined ? {} : { inputs_omitted: view.omittedInputs }),
    backfill: view.isBackfill === true,
    created_at: writeInstant(view.createdMs),
    finished_at: writeInstantOrNull(view.endedMs),
    duration_ms: view.durationMs,
    counts: view.counts,
    retries: view.retries,
    continued_in: view.continuedIn,
    ...(view.by === undefined ? {} : { by: formatCaller(view.by) }),
    ...(view.cancelledBy === undefined ? {} : { cancelled_by: formatCaller(view.cancelledBy) }),
  };
}

export function writeWholeWorkflow(view: ReadWorkflow): WholeWorkflowRun {
  return { ...writeWorkflow(view), steps: sortSteps(view.steps.map(writeStep)), next_steps: view.nextStep };
}

export function writeStep(step: ExplainedStep): WorkflowStep {
  const isWaiting = step.state === 'waiting';
  const completion = step.completedIn && `a manual run has completed the join in workflow run ${step.completedIn}`;
  return {
    job: step.job,
    state: step.state,
    reason: step.reason || null,
    why: completion ? [describeStep(step), completion].filter(Boolean).join(', but ') : describeStep(step),
    run: step.run ?? null,
    after: step.after ?? [],
    since: writeInstant(step.sinceMs),
    finished_at: writeInstantOrNull(step.endedMs ?? null),
    duration_ms: step.durationMs ?? null,
    waiting_for: isWaiting ? step.blockers : null,
    expires_at: writeInstantOrNull(isWaiting ? (step.untilMs ?? null) : null),
    continued_in: step.continuedIn ?? null,
    ...(step.completedIn && { completed_in: step.completedIn }),
    ...(isOwed(step) && { owed: true }),
    ...(step.awaitsApproval && { awaits_approval: true }),
    ...(step.mark && { mark: writeMark(step.mark) }),
    ...(step.rejections && { rejections: step.rejections.map(writeMark) }),
    ...(step.supersededBy && { superseded_by: step.supersededBy }),
    ...(step.repair && { repair: step.repair }),
    history: step.history.map(({ run, state, sinceMs, endedMs = null, durationMs = null }) => ({
      run,
      state: state as RunState,
      created_at: writeInstant(sinceMs),
      finished_at: writeInstantOrNull(endedMs),
      duration_ms: durationMs,
    })),
  };
}

function isOwed(step: ExplainedStep): boolean {
  return step.isOwed === true && step.completedIn === undefined;
}

function writeMark({ as, by, reason, atMs }: StepMark): NonNullable<WorkflowStep['mark']> {
  return { as, by: by === undefined ? null : formatCaller(by), reason, at: writeInstant(atMs) };
}

/** Says why a step failed or has no run, or returns null. */
function describeStep(step: ExplainedStep): string | null {
  const { state, reason = '', blockers, continuedIn, failedAttempt, waitContext } = step;
  if (failedAttempt !== undefined) return shorten(endingOf(failedAttempt), WHY_LENGTH_MAX);
  if (waitContext !== undefined && reason === 'no-target') return describeMiss(reason, waitContext);
  if (isOwed(step)) return describeOwedJoin(step.reason);
  if (state === 'cancelled' && reason === 'expired') return 'its run expired (start_within or expires_in)';
  if (state === 'continued') return `it joined workflow run ${continuedIn}`;
  if (state === 'upstream-failed')
    return blockers.length === 0 ? describeReason(state) : `${blockers.join(' and ')} did not succeed`;
  if ((state !== 'skipped' && state !== 'missed') || reason === '') return null;
  return (STEP_REASON_DESCRIPTIONS as Readonly<Record<string, string>>)[reason] ?? describeReason(reason);
}
