/**
 * Passes the end of a step to its job's children, which then wait, start or get an outcome without a run. Such an
 * outcome is passed on in turn, so every descendant of the root gets exactly one. Since feature level 10.
 *
 *   a step ends ─► trigger/<n> ─► each child: advanceStep ─┬─► waiting
 *        ▲                                                 ├─► triggerChild ─► a run
 *        └─────────────────────────────────────────────────┴── upstream failed, skipped, missed, continued
 */
import { triggersOf } from '../../../jobs/triggers.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { drainTriggers, forChildren } from '../dependencies/children.ts';
import { recordTrigger } from '../history/fires.ts';
import type { StepEnd } from '../model/queue-rows.ts';
import type { JobRow } from '../model/rows.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import type { StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { endWaitingStep } from '../workflows/end-steps.ts';
import { afterOf, decideJoin, followsEachParent, type Join, type Outcome, parentRunOf } from '../workflows/join.ts';
import {
  MATCH_TIMEOUT_MS,
  matchableRuns,
  recordForSchedule,
  runsInSlot,
  slotOf,
  spansUpgrade,
  storeSlot,
  withParentRuns,
} from '../workflows/matching.ts';
import { putStep, type Step, stepRow, workflowRow } from '../workflows/steps.ts';
import { startChildrenBelowLevel10, triggerChild } from './apply-ends.ts';
import { markRetried } from './settle-failures.ts';

const UPSTREAM_FAILED = { outcome: 'skipped', reason: 'upstream-failed' } as const;

/** Notifies the children of ended steps, oldest first, as far as the entry's budget allows. */
export function notifyChildren(applying: ApplyContext): void {
  const { state } = applying;
  drainTriggers(applying, ({ ended, children }) => {
    // The children of a run that ended before a restore may have run, and are recorded as missed.
    const isRestored = ended.atMs < (state.meta.restored?.untilMs ?? 0);
    if (!('step' in ended)) return startChildrenBelowLevel10(applying, ended, children, isRestored);
    const left = forChildren(applying, children, (child) =>
      notifyChild(applying, child, ended, isRestored || ended.isRestored === true),
    );
    if (left.length === 0) {
      const { isNotifying: _isNotifying, ...step } = stepRow(state, ended.workflow, ended.step) as StepRow;
      putStep(applying, ended.workflow, step);
    }
    return left;
  });
}

function notifyChild(applying: ApplyContext, child: JobRow, ended: StepEnd, isRestored: boolean): void {
  const { state } = applying;
  const { job } = child;
  const { parents, ends, isScheduled } = triggersOf(job);
  const required = ends[parents.indexOf(ended.step)];
  if (required === undefined) return;
  const workflow = workflowRow(state, ended.workflow);
  const parent = (): StepRow => stepRow(state, workflow.id, ended.step) as StepRow;
  if (isScheduled) return recordForSchedule(applying, child, workflow, parent());
  const step = stepRow(state, workflow.id, job.name);
  if (step === undefined || (step.state === 'waiting' && step.match === undefined))
    advanceStep(applying, workflow, child, { known: step, isRestored });
  // With `after_any` the job runs after each parent, and has only one step here.
  const run = followsEachParent(job) ? parentRunOf(workflow.id, parent(), required) : undefined;
  if (run === undefined || workflow.isCancelled === true) return;
  const given = stepRow(state, workflow.id, job.name)?.parents ?? [];
  if (!given.some((other) => other.job === run.job && other.run === run.run))
    triggerChild(applying, child, { parents: [run], isRestored, lineage: { type: 'copy', context: workflow } });
}

/** Decides a step that is new, or waits for parents in its own workflow run. */
export function advanceStep(
  applying: ApplyContext,
  workflow: WorkflowRow,
  child: JobRow,
  { known, isRestored }: { readonly known: StepRow | undefined; readonly isRestored: boolean },
): void {
  const { loggedMs } = applying;
  const { uid, job } = child;
  const { id } = workflow;
  const step: Step = { state: 'waiting', sinceMs: loggedMs, ...known, uid, job: job.name, ...afterOf(job) };
  if (workflow.isCancelled === true) return endWaitingStep(applying, id, step, { state: 'cancelled' });
  const join = decideJoin(applying, id, job, step);
  if (join.type === 'wait') {
    const deadline = job.afterTimeoutMs === null ? {} : { untilMs: step.sinceMs + job.afterTimeoutMs };
    return putStep(applying, id, { ...step, ...deadline });
  }
  if (!triggersOf(job).isOneEnough) return joinParents(applying, { id, child, step, isRestored }, join);
  if (join.type === 'blocked') blockStep(applying, { id, child, step, isRestored }, join.outcome);
  else startStep(applying, { id, child, step, isRestored }, join.parents);
}

interface Deciding {
  /** The id of the workflow run. */
  readonly id: string;
  readonly child: JobRow;
  readonly step: Step;
  readonly isRestored: boolean;
}

/**
 * Decides a job with several parents, once those in this workflow run have ended. If it cannot run here, the parents
 * that ended as required still count for it, so that a manual run of the one that failed completes the join.
 */
function joinParents(applying: ApplyContext, deciding: Deciding, join: Exclude<Join, { type: 'wait' }>): void {
  const { state, loggedMs } = applying;
  const { id, child, step } = deciding;
  const { uid, job } = child;
  const slot = slotOf(state, job, workflowRow(state, id));
  const before = runsInSlot(state, uid, slot);
  const waiting = [...new Set(before.flatMap(({ workflow }) => workflow ?? []))].filter(
    (other) => stepRow(state, other, job.name)?.match === slot,
  );
  const isAlone = join.type === 'satisfied' && !join.needsOthers;
  // A retry leaves the slot to newer workflow runs, except for its own parent runs.
  // A join that was half finished at the upgrade stays there too, since its other parents may still be running.
  if (isAlone && ((workflowRow(state, id).retries ?? 0) > 0 || before.some((run) => spansUpgrade(state, run)))) {
    storeSlot(
      applying,
      child,
      slot,
      before.filter(({ workflow }) => workflow !== id),
    );
    return startStep(applying, deciding, join.parents);
  }
  const arrived = isAlone ? join.parents : withParentRuns(job, matchableRuns(state, id, before, join.parents), join);
  const isIn = (other: string): boolean => arrived.some(({ workflow }) => workflow === other);
  const isFull = arrived.length === triggersOf(job).parents.length;
  const owner = !isFull ? undefined : join.type === 'satisfied' && isIn(id) ? id : waiting.findLast(isIn);
  storeSlot(applying, child, slot, owner === undefined ? arrived : []);

  const stepIn = (other: string): Step => stepRow(state, other, job.name) as StepRow;
  if (owner !== undefined)
    startStep(applying, { ...deciding, id: owner, step: owner === id ? step : stepIn(owner) }, arrived);
  if (join.type === 'blocked') blockStep(applying, deciding, join.outcome);
  else if (owner === undefined && isIn(id))
    putStep(applying, id, { ...step, match: slot, untilMs: step.untilMs ?? deadlineOf(child, loggedMs) });
  else if (owner !== id) endWaitingStep(applying, id, step, SUPERSEDED);
  for (const other of waiting) {
    if (other === owner) continue;
    if (!isIn(other)) endWaitingStep(applying, other, stepIn(other), SUPERSEDED);
    else if (owner !== undefined)
      endWaitingStep(
        applying,
        other,
        { ...stepIn(other), parents: arrived },
        { state: 'continued', continuedIn: owner },
      );
  }
}

const SUPERSEDED: Outcome = { state: 'skipped', reason: 'superseded' };

function deadlineOf({ job }: JobRow, nowMs: number): number {
  return nowMs + (job.afterTimeoutMs ?? MATCH_TIMEOUT_MS);
}

function blockStep(applying: ApplyContext, { id, child, step }: Deciding, outcome: Outcome): void {
  if (outcome.state === 'upstream-failed') recordTrigger(applying, child, UPSTREAM_FAILED);
  endWaitingStep(applying, id, step, outcome);
}

function startStep(applying: ApplyContext, deciding: Deciding, parents: readonly ParentRunEnd[]): void {
  const { id, child, step, isRestored } = deciding;
  const started = triggerChild(applying, child, { parents, isRestored, lineage: { type: 'step', workflow: id } });
  if (typeof started !== 'string')
    endWaitingStep(applying, id, { ...step, parents }, { state: started.outcome, reason: started.reason });
  else if (step.run !== undefined) markRetried(applying, step.run, started);
}
