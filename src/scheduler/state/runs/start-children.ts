/**
 * Passes the end of a step to its job's children, which then wait, start or get an outcome without a run. Such an
 * outcome is passed on in turn, so every descendant of the root gets exactly one.
 *
 *   a step ends ─► trigger/… ───► each child: advanceStep ─┬─► waiting
 *        ▲                                                 ├─► triggerChild ─► a run
 *        └─────────────────────────────────────────────────┴── upstream failed, skipped, missed, continued
 */

import { triggersOf } from '../../../jobs/triggers.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { recordParentEnd } from '../dependencies/parent-runs.ts';
import { drainTriggers, forChildren } from '../dependencies/trigger-lists.ts';
import type { JobRow } from '../model/rows.ts';
import { branchAfter, branchOf } from '../model/workflow-branches.ts';
import type { StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { requestApproval } from '../workflows/approvals.ts';
import { afterOf, decideJoin, followsEachParent, isCleanup, parentRunOf } from '../workflows/join.ts';
import { recordForSchedule } from '../workflows/matching.ts';
import { linkedStep, putStep, type Step, stepRow, waitsOutside, workflowRow } from '../workflows/steps.ts';
import { cancelStep, overtakeOlderCycle } from './blocked-cycles.ts';
import { joinParents } from './join-parents.ts';
import { markReplacedRun } from './start-step.ts';
import { needsApproval, triggerChild } from './trigger-child.ts';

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
        if (parents !== null && !needsApproval(applying, child, isRestored))
          triggerChild(applying, child, { parents, isRestored });
      });
    }
    const { isNotifying: _isNotifying, ...parent } = linkedStep(state, ended.workflow, ended.step);
    const left = forChildren(applying, children, (child) =>
      notifyChild(applying, workflowRow(state, ended.workflow), child, {
        parent,
        isRestored: isRestored || ended.isRestored === true,
      }),
    );
    if (left.length === 0) putStep(applying, ended.workflow, parent);
    return left;
  });
}

function notifyChild(
  applying: ApplyContext,
  workflow: WorkflowRow,
  child: JobRow,
  { parent, isRestored }: { readonly parent: StepRow; readonly isRestored: boolean },
): void {
  const { job } = child;
  const { parents, ends, isScheduled } = triggersOf(job);
  const required = ends[parents.indexOf(parent.job)];
  if (required === undefined) return;
  const stepIn = (branch?: string): StepRow | undefined => stepRow(applying.state, workflow.id, job.name, branch);
  const step = stepIn(parent.branch);
  const isUndecided = step?.state === 'waiting' && !waitsOutside(step);
  // A rerun of one step reaches only the children that another retry has reset meanwhile.
  if (parent.isAlone === true && !isUndecided) return;
  if (isScheduled) return recordForSchedule(applying, child, workflow, parent);
  overtakeOlderCycle(applying, workflow.id, child, parent);
  if (step === undefined || isUndecided)
    advanceStep(applying, workflow, child, { known: step ?? branchOf(parent), isRestored });
  const run = followsEachParent(job) ? parentRunOf(workflow.id, parent, required) : undefined;
  if (run === undefined || workflow.isCancelled === true) return;
  if (stepIn(parent.branch)?.parents?.some((given) => given.job === run.job && given.run === run.run)) return;
  // With `after_any` the job runs after each parent, and another one has taken its step in this branch.
  const branch = branchAfter(parent, job.name);
  if (stepIn(branch) !== undefined) return;
  if (needsApproval(applying, child, isRestored)) {
    const opening = waitingStep(applying, child, { branch, opensBranch: true, parents: [run] });
    return requestApproval(applying, workflow.id, child, opening);
  }
  const lineage = { type: 'step', workflow: workflow.id, branch, opensBranch: true } as const;
  triggerChild(applying, child, { parents: [run], isRestored, lineage });
  markReplacedRun(applying, stepIn(branch));
}

/** Decides a step that is new, or waits for parents in its own workflow run. */
export function advanceStep(
  applying: ApplyContext,
  workflow: WorkflowRow,
  child: JobRow,
  { known, isRestored }: { readonly known: Partial<Step>; readonly isRestored: boolean },
): void {
  const { job } = child;
  const { id, isCancelled = false } = workflow;
  const step = waitingStep(applying, child, known);
  const deciding = { id, child, step, isRestored };
  if (isCancelled && !isCleanup(job)) return cancelStep(applying, deciding);
  const join = decideJoin(applying, id, job, step);
  if (join.type === 'wait') {
    const deadline = job.afterTimeoutMs === null ? {} : { untilMs: step.sinceMs + job.afterTimeoutMs };
    return putStep(applying, id, { ...step, ...deadline });
  }
  if (isCancelled && (join.type === 'blocked' || join.needsOthers)) return cancelStep(applying, deciding);
  joinParents(applying, deciding, join);
}

function waitingStep({ loggedMs }: ApplyContext, { uid, job }: JobRow, known: Partial<Step>): Step {
  return { state: 'waiting', sinceMs: loggedMs, ...known, uid, job: job.name, ...afterOf(job) };
}
