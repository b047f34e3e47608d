/** Decides what the retry of a workflow run skips or repeats of other repairs' work. Its preview asks here too. */

import { isClaimed, type Work } from '../../../jobs/runs/work-state.ts';
import { ownClaimOf, successorOfJoin, successorOfWorkflow, workOfStep } from '../model/owed-work.ts';
import { keys } from '../model/row-keys.ts';
import type { FireRow } from '../model/rows.ts';
import { findRun } from '../model/run-lookup.ts';
import type { IndexSource } from '../model/sorted-index.ts';
import { startingParentsOf } from '../model/step-units.ts';
import { originsOf } from '../model/unit-index.ts';
import { countedKindOf, isOutdated } from '../model/workflow-branches.ts';
import type { StepRow, WorkflowRetry, WorkflowRow } from '../model/workflow-rows.ts';
import { followsEachParent, hasEndedHere } from '../workflows/join.ts';
import { type Reset, withDescendants } from '../workflows/reset-steps.ts';

export interface RetryPlan extends Reset {
  /** Another repair of the same work. Without `steps`, it has taken over the whole workflow run. */
  readonly repeats?: Work | undefined;
  /** How many steps are left to other repairs. */
  readonly spared?: number;
}

/** The backfill that has taken over a step, and continues with its children. */
interface Backfill {
  readonly work: Work;
  /** Its workflow run, once it has started. */
  readonly workflow: string | undefined;
}

/** A finished backfill has marked the run that it repaired. Finding any other takes many reads for each step. */
const SEARCHES_MAX = 60;

export function isUndone(step: StepRow): boolean {
  return ['failed', 'cancelled', 'skipped'].includes(countedKindOf(step));
}

export function selectedBy({ from }: WorkflowRetry): (step: StepRow) => boolean {
  return from === undefined ? isUndone : (step) => step.job === from && !isOutdated(step);
}

export function rootAmong(workflow: WorkflowRow, steps: readonly StepRow[]): StepRow | undefined {
  return steps.find(({ job, branch }) => job === workflow.job && branch === undefined);
}

/** Only the retry of many workflow runs, which queues its steps, skips any. `fire` is the range with the root's time. */
export function spareSteps(
  source: IndexSource,
  workflow: WorkflowRow,
  reset: Reset,
  { queuesSteps }: WorkflowRetry,
  fire?: FireRow,
): RetryPlan {
  const undone = reset.steps.filter(isUndone);
  const origins = originsOf(source, workflow.id, undone.flatMap(startingParentsOf));
  const successor =
    origins.length > 0
      ? successorOfJoin(source, origins)
      : successorOfWorkflow(source, workflow.id, workflow.job, fire);
  const root = rootAmong(workflow, undone);
  const whole = successor ?? (root && claimsAmong(source, workflow, [root]).get(root));
  const claims = claimsAmong(source, workflow, whole ? [] : undone);
  const repeats = whole ?? [...claims.values()][0];
  if (!queuesSteps || repeats === undefined) return { ...reset, repeats };
  const needed = neededAmong(whole ? [] : undone, claims);
  const plan = withDescendants(workflow, reset.steps, (step) => needed.has(step));
  if (needed.size === 0) return { ...plan, repeats };
  const repeated = plan.steps.flatMap((step) => claims.get(step) ?? []);
  return { ...plan, repeats: repeated[0], spared: claims.size - repeated.length };
}

/** Returns the steps whose work is done or in progress elsewhere. `steps` are newest first. */
export function claimsAmong(
  source: IndexSource,
  workflow: WorkflowRow,
  steps: readonly StepRow[],
): ReadonlyMap<StepRow, Work> {
  const claims = new Map<StepRow, Work>();
  const backfills = new Map<string, Backfill>();
  let searches = 0;
  for (const step of steps.toReversed()) {
    const run = step.run === undefined ? undefined : findRun(source, step.run);
    if (run?.supersededBy === undefined && run?.phase !== 'succeeded' && ++searches > SEARCHES_MAX) continue;
    const [backfill] = step.after?.flatMap((parent) => backfills.get(parent) ?? []) ?? [];
    const work = (backfill && workOfTwin(source, workflow, step, backfill)) ?? workOfStep(source, workflow, step);
    if (!isClaimed(work)) continue;
    claims.set(step, work);
    const other = work.run === undefined ? undefined : findRun(source, work.run)?.workflow;
    if (step.branch === undefined) backfills.set(step.job, { work, workflow: other?.id });
  }
  return claims;
}

/** A step's twin is its job's step in a parent's backfill. A job that runs once per parent does other work there. */
function workOfTwin(source: IndexSource, workflow: WorkflowRow, step: StepRow, backfill: Backfill): Work | undefined {
  const job = source.get(keys.job(step.uid))?.job;
  if (step.branch !== undefined || job === undefined || followsEachParent(job)) return undefined;
  const twin = backfill.workflow === undefined ? undefined : source.get(keys.step(backfill.workflow, step.job));
  if (twin?.state === 'succeeded' || twin?.state === 'active') return workOfStep(source, workflow, twin);
  if (twin?.state === 'cancelled') return ownClaimOf(source, twin);
  // The twin waits for parents from elsewhere, which this workflow run has.
  const isHere = (name: string): boolean => hasEndedHere(source.get(keys.step(workflow.id, name)));
  if (twin?.match !== undefined && (step.parents || step.after?.every(isHere))) return undefined;
  const isComing = twin === undefined ? backfill.work.state === 'in-progress' : twin.state === 'waiting';
  return isComing && step.run === undefined ? { ...backfill.work, state: 'in-progress' } : undefined;
}

/** An owed step starts only if its parents succeed in this workflow run, so those run again even if they are done. */
function neededAmong(steps: readonly StepRow[], claims: ReadonlyMap<StepRow, Work>): ReadonlySet<StepRow> {
  // A bulk retry is the remedy for steps that an overlap has replaced, however their runs ended.
  const isReplaced = (step: StepRow): boolean =>
    step.state === 'cancelled' && step.reason === 'overlap' && claims.get(step)?.run === step.run;
  const needed = new Set(steps.filter((step) => !claims.has(step) || isReplaced(step)));
  const done = new Map(
    steps.filter((step) => claims.get(step)?.state === 'done').map((step) => [`${step.branch} ${step.job}`, step]),
  );
  for (const { after = [], branch, run } of needed)
    for (const name of run === undefined ? after : []) {
      const parent = done.get(`${branch} ${name}`);
      if (parent !== undefined) needed.add(parent);
    }
  return needed;
}
