/**
 * Passes the end of a step to its job's children, which then wait, start or get an outcome without a run. Such an
 * outcome is passed on in turn, so every descendant of the root gets exactly one.
 *
 *   a step ends ─► trigger/<n> ─► each child: advanceStep ─┬─► waiting
 *        ▲                                                 ├─► triggerChild ─► a run
 *        └─────────────────────────────────────────────────┴── upstream failed, skipped, missed, continued
 */
import { triggersOf } from '../../../jobs/triggers.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { drainTriggers, forChildren } from '../dependencies/children.ts';
import { recordParentEnd } from '../dependencies/parent-runs.ts';
import type { StepEnd } from '../model/queue-rows.ts';
import type { JobRow } from '../model/rows.ts';
import type { StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { endWaitingStep } from '../workflows/end-steps.ts';
import { afterOf, decideJoin, followsEachParent, parentRunOf } from '../workflows/join.ts';
import { recordForSchedule } from '../workflows/matching.ts';
import { putStep, type Step, stepRow, workflowRow } from '../workflows/steps.ts';
import { joinParents } from './join-parents.ts';
import { triggerChild } from './trigger-child.ts';

/** Notifies the children of ended steps, oldest first, as far as the entry's budget allows. */
export function notifyChildren(applying: ApplyContext): void {
  const { state } = applying;
  drainTriggers(applying, ({ ended, children }) => {
    // The children of a run that ended before a restore may have run, and are recorded as missed.
    const isRestored = ended.atMs < (state.meta.restored?.untilMs ?? 0);
    // Converted or restored data may hold the end of a run that belongs to no workflow run.
    if (!('step' in ended)) {
      return forChildren(applying, children, (child) => {
        const parents = recordParentEnd(applying, child, ended);
        if (parents !== null) triggerChild(applying, child, { parents, isRestored });
      });
    }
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
  joinParents(applying, { id, child, step, isRestored }, join);
}
