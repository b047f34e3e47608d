/** Decides whether a workflow run owes a join that has not run: rule 5 of `docs/reference/joins.md`. */

import { CAUSE } from '../../../jobs/run.ts';
import { isJoin, triggersOf } from '../../../jobs/triggers.ts';
import { type ApplyContext, jobNamed, jobRow } from '../core/apply-context.ts';
import type { JobRow } from '../model/rows.ts';
import { isOutdated } from '../model/workflow-branches.ts';
import type { StepRow } from '../model/workflow-rows.ts';
import { findWorkflow } from '../model/workflow-views.ts';
import { cycleOf } from '../workflows/cycles.ts';
import { endWaitingStep } from '../workflows/end-steps.ts';
import { hasEndedHere, type Outcome, parentRunOf } from '../workflows/join.ts';
import { putStep, type Step, stepRow } from '../workflows/steps.ts';
import { policyOf } from './admission.ts';

/** A search for the cause of a skip ignores further ancestors. */
const ANCESTORS_MAX = 200;

/** Like `endWaitingStep`, for outcomes that can leave a join owed. */
export function endWithoutRun(applying: ApplyContext, id: string, child: JobRow, step: Step, outcome: Outcome): void {
  const isOwed = outcome.state === 'skipped' && isJoinOwed(applying, id, child, { ...step, ...outcome });
  endWaitingStep(applying, id, step, isOwed ? { ...outcome, isOwed } : outcome);
}

/** Call with a step that is skipped, or waits in a slot. */
export function isJoinOwed(applying: ApplyContext, id: string, child: JobRow, step: Step): boolean {
  const { job } = child;
  if (!isJoin(job) || isOutdated(step)) return false;
  if (policyOf(applying, child, { cause: CAUSE.parent, scheduledAtMs: null })?.outcome === 'skipped') return false;
  const isCycle = (): boolean => cycleOf(applying, id, job) !== undefined;
  const isStranded = (): boolean => step.branch === undefined && isStrandedByEdit(applying, id, job.name);
  switch (step.reason) {
    case 'overlap':
    case 'unmatched':
      return true;
    case 'upstream-skipped':
      return (job.afterMatch === 'date' || isCycle()) && !isSkipExplained(applying, id, step);
    case 'superseded':
    case 'removed':
    case undefined:
      return isStranded();
    default:
      return false;
  }
}

/** A parent run outlasts its step's wait. Call when it leaves the slot, because it is paired or replaced. */
export function settleUnmatched(applying: ApplyContext, id: string, child: JobRow, isPaired: boolean): void {
  const stored = stepRow(applying.state, id, child.job.name);
  if (!stored?.isOwed || stored.reason !== 'unmatched' || findWorkflow(applying.state, id) === undefined) return;
  const { isOwed: _isOwed, ...step } = stored;
  if (isPaired || !isJoinOwed(applying, id, child, { ...step, reason: 'superseded' })) putStep(applying, id, step);
}

/** A rerun of one step leaves its descendants skipped, and would otherwise make the workflow run succeed without them. */
export function oweSkippedJoins(applying: ApplyContext, id: string, descendants: readonly StepRow[]): void {
  for (const step of descendants) {
    const child = step.reason === 'upstream-skipped' && !step.isOwed ? jobRow(applying.state, step.uid) : undefined;
    if (child && isJoinOwed(applying, id, child, step)) putStep(applying, id, { ...step, isOwed: true });
  }
}

/** Whether an ancestor was skipped on purpose, or is itself an owed join, whose repair continues with this one. */
function isSkipExplained(applying: ApplyContext, id: string, { job, branch }: Step): boolean {
  const { state, work } = applying;
  const skipped = new Set([job]);
  for (const name of skipped) {
    const { parents, ends, isOneEnough } = triggersOf(jobNamed(state, name)?.job ?? {});
    work.steps += parents.length;
    for (const [at, parent] of parents.entries()) {
      const [step, required = 'succeeded'] = [stepRow(state, id, parent, branch), ends[at]];
      if (step === undefined || !hasEndedHere(step) || parentRunOf(id, step, required)) continue;
      if (step.isOwed || (!isOneEnough && (required === 'failed' || required === 'missed'))) return true;
      if (step.reason === 'overlap') continue;
      if (step.reason === 'removed' && isStrandedByEdit(applying, id, parent)) continue;
      if (step.reason !== 'upstream-skipped') return true;
      if (skipped.size < ANCESTORS_MAX) skipped.add(parent);
    }
  }
  return false;
}

/** Whether the job's current parents belong in this workflow run, so that no other can take its place. */
function isStrandedByEdit(applying: ApplyContext, id: string, job: string): boolean {
  const { state } = applying;
  const steps = parentsOf(applying, job).map((name) => ({ name, step: stepRow(state, id, name) }));
  const reached = steps.filter(({ step }) => step !== undefined);
  const added = steps.filter(({ name, step }) => step === undefined && wasPassedOver(applying, id, name));
  const ended = reached.filter(({ step }) => hasEndedHere(step));
  return (added.length > 0 && reached.length > 1) || (steps.length > 0 && ended.length + added.length === steps.length);
}

/** A job without a step was added too late if one of its ancestors has a step. */
function wasPassedOver(applying: ApplyContext, id: string, job: string): boolean {
  const ancestors = new Set(parentsOf(applying, job));
  for (const name of ancestors) {
    applying.work.steps += 1;
    if (stepRow(applying.state, id, name) !== undefined) return true;
    if (ancestors.size < ANCESTORS_MAX) for (const parent of parentsOf(applying, name)) ancestors.add(parent);
  }
  return false;
}

/** A job with a schedule is no step of its parents' workflow runs. */
function parentsOf({ state }: ApplyContext, job: string): readonly string[] {
  const { parents, isScheduled } = triggersOf(jobNamed(state, job)?.job ?? {});
  return isScheduled ? [] : parents;
}
