/**
 * Decides what a job's parents in one workflow run mean for it. A join waits for every parent that the workflow run may
 * still reach, so the order in which they finish does not matter. Other parents are left to `matching.ts`.
 */

import type { ParentOutcome } from '../../../jobs/fields/after.ts';
import type { Job } from '../../../jobs/job.ts';
import { satisfiesOutcome, triggersOf } from '../../../jobs/triggers.ts';
import { stepKindOf } from '../../../jobs/workflows/workflow.ts';
import { type ApplyContext, jobNamed } from '../core/apply-context.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { EXPIRED } from '../model/run-expiry.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import { branchAfter, branchOf, isOverruled } from '../model/workflow-branches.ts';
import type { StepRow } from '../model/workflow-rows.ts';
import { viaOf } from '../model/workflow-views.ts';
import { isUnfinished, type Step, stepRow } from './steps.ts';

export type Outcome = Pick<Step, 'state' | 'reason' | 'continuedIn' | 'triggeredMs' | 'isOwed'>;

export const NOT_NEEDED: Outcome = { state: 'skipped', reason: 'not-needed' };

export type Join =
  | { readonly type: 'wait' }
  /** `parents` are all that the job needs, unless `needsOthers`. */
  | { readonly type: 'satisfied'; readonly parents: readonly ParentRunEnd[]; readonly needsOthers: boolean }
  /** The job does not run here. `parents` ended as required; `failed` were required to succeed. */
  | {
      readonly type: 'blocked';
      readonly outcome: Outcome;
      readonly parents: readonly ParentRunEnd[];
      readonly failed: readonly ParentRunEnd[];
    };

interface Parent {
  readonly name: string;
  readonly required: ParentOutcome;
  readonly step: StepRow | undefined;
}
type EndedParent = Parent & { readonly step: StepRow };

export function afterOf(job: Job): Pick<Step, 'after'> {
  const { parents, isScheduled } = triggersOf(job);
  return isScheduled ? {} : { after: parents };
}

/** Whether the job runs after each of several parents, instead of joining them. */
export function followsEachParent(job: Job): boolean {
  return job.afterAny && triggersOf(job).parents.length > 1;
}

/** Whether the job still runs in a cancelled workflow run. */
export function isCleanup(job: Job): boolean {
  return job.approveWithinMs === null && triggersOf(job).ends.includes('always');
}

/** If `own` is being retried, it has the parent runs that it was given before. */
export function decideJoin(applying: ApplyContext, workflow: string, job: Job, own: Step): Join {
  const { parents: kept = [], sinceMs, branch } = own;
  if (own.opensBranch === true) return { type: 'satisfied', parents: kept, needsOthers: false };
  const { state } = applying;
  const { parents: names, ends } = triggersOf(job);
  const all = names.map((name, at): Parent => {
    return { name, required: ends[at] as ParentOutcome, step: stepRow(state, workflow, name, branch) };
  });
  applying.work.steps += all.length;
  const ended = all.filter(isEndedParent);
  const isEach = followsEachParent(job);
  // Such a job has already run for the other parents that ended before its retry.
  const isDone = (run: ParentRunEnd): boolean =>
    isEach &&
    ((run.atMs < sinceMs && kept.some(({ job: name }) => name !== run.job)) ||
      stepRow(state, workflow, job.name, branchAfter(run, job.name)) !== undefined);
  const parents = ended
    .flatMap(({ required, step }) => parentRunOf(workflow, step, required) ?? [])
    .filter((run) => !isDone(run));
  if (isEach && parents.length > 0) return { type: 'satisfied', parents: parents.slice(0, 1), needsOthers: false };
  const visited = new Set<string>();
  if (
    all.some(({ name, step }) =>
      step === undefined ? mayReach(applying, workflow, name, visited, branch) : isUnfinished(step),
    )
  )
    return { type: 'wait' };
  if (parents.length < ended.length || ended.length === 0) {
    const failed = ended.flatMap(({ required, step }) =>
      required === 'succeeded' ? (parentRunOf(workflow, step, 'failed') ?? []) : [],
    );
    return { type: 'blocked', outcome: whyBlocked(workflow, all), parents, failed };
  }
  const others = all.filter((parent) => !isEndedParent(parent));
  const earlier = others.flatMap(({ name, required }) =>
    kept.filter((run) => run.job === name && satisfiesOutcome(required, run.state)),
  );
  if (earlier.length < others.length) return { type: 'satisfied', parents, needsOthers: true };
  return { type: 'satisfied', parents: [...earlier, ...parents], needsOthers: false };
}

function isEndedParent(parent: Parent): parent is EndedParent {
  return hasEndedHere(parent.step);
}

/** Whether the step has an outcome in its own workflow run. */
export function hasEndedHere(step: StepRow | undefined): boolean {
  return step !== undefined && !isUnfinished(step) && step.state !== 'continued';
}

/** Returns the step's run if it ended as required. A time missed by a restore may in fact have run. */
export function parentRunOf(workflow: string, step: StepRow, required: ParentOutcome): ParentRunEnd | undefined {
  const { job, run = '', reason, endedMs = 0 } = step;
  const state = stateForChildren(step);
  if (!hasEndedHere(step) || reason === RESTORED || !satisfiesOutcome(required, state)) return undefined;
  return { job, run, state, atMs: endedMs, workflow, ...branchOf(step), ...viaOf(workflow, step.parents) };
}

/** Children see only run states. Any other outcome appears as `cancelled`, which only `always` accepts. */
function stateForChildren(step: StepRow): ParentRunEnd['state'] {
  const { state } = step;
  if (state === 'succeeded' || isOverruled(step)) return 'succeeded';
  return state === 'failed' || state === 'partially-failed' || state === 'missed' ? state : 'cancelled';
}

/** Whether a job without a step will get one, because an ancestor has yet to end or to notify its children. */
export function mayReach(
  { state, work }: ApplyContext,
  workflow: string,
  name: string,
  visited: Set<string>,
  branch?: string,
): boolean {
  const unreached = [name];
  for (const one of unreached) {
    if (visited.has(one)) continue;
    visited.add(one);
    work.steps += 1;
    const { parents = [], isScheduled = true } = triggersOf(jobNamed(state, one)?.job ?? {});
    for (const parent of isScheduled ? [] : parents) {
      const step = stepRow(state, workflow, parent, branch);
      if (step === undefined) unreached.push(parent);
      else if (isUnfinished(step) || step.isNotifying === true) return true;
    }
  }
  return false;
}

function whyBlocked(workflow: string, all: readonly Parent[]): Outcome {
  const unmet = all.filter(isEndedParent).filter(({ step, required }) => !parentRunOf(workflow, step, required));
  // A job that runs after a failure or a miss is simply not needed otherwise.
  const needed = unmet.filter(({ required }) => required !== 'failed' && required !== 'missed');
  if (needed.some(({ step }) => ['failed', 'cancelled'].includes(stepKindOf(step)) && step.reason !== EXPIRED))
    return { state: 'upstream-failed' };
  if (needed.some(({ step }) => step.reason !== 'not-needed')) return { state: 'skipped', reason: 'upstream-skipped' };
  if (all.some(isEndedParent)) return NOT_NEEDED;
  const continuedIn = all.find(({ step }) => step?.continuedIn !== undefined)?.step?.continuedIn;
  return continuedIn === undefined ? { state: 'skipped', reason: 'removed' } : { state: 'continued', continuedIn };
}
