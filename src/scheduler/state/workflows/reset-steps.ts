/** Resets steps for a retry. They keep their workflow run, and the parent runs that they got from other ones. */

import { partsOfRun } from '../../../jobs/ids.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { patchRun } from '../core/run-store.ts';
import type { RowSource } from '../model/reader.ts';
import { branchAfter, branchNamed, branchOf, keyOfStep, linkTo } from '../model/workflow-branches.ts';
import type { StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { contextOf, stepsOf } from '../model/workflow-views.ts';
import { reopenCycle } from './cycles.ts';
import { NOT_NEEDED } from './join.ts';
import { leaveSlot } from './matching.ts';
import { putStep, putSteps, type Step, storeWorkflow, withReview, workflowRow } from './steps.ts';

/** A retry resets its steps in one entry, so that no join can see some of them reset and others not. */
export const RETRIED_STEPS_MAX = 2_000;

export interface Reset {
  readonly steps: readonly StepRow[];
  /** The branches that those steps had opened. Their next runs may open them again. */
  readonly undone: ReadonlySet<string | undefined>;
}

/** Returns the selected steps with their descendants, or undefined if the workflow run has too many steps. */
export function planReset(
  applying: { readonly state: Pick<RowSource, 'get'>; readonly work: { steps: number } },
  workflow: WorkflowRow,
  isSelected: (step: StepRow) => boolean,
): Reset | undefined {
  const { counts } = workflow;
  if (Object.values(counts).reduce((sum, count) => sum + count) > RETRIED_STEPS_MAX) return undefined;
  const all = [...stepsOf(applying.state, workflow)];
  applying.work.steps += all.length;
  const steps = all.filter(({ isVacant }) => isVacant !== true);
  return withDescendants(workflow, steps, isSelected);
}

export function withDescendants(
  workflow: WorkflowRow,
  steps: readonly StepRow[],
  isSelected: (step: StepRow) => boolean,
): Reset {
  const { id } = workflow;
  const children = new Map<string, StepRow[]>();
  for (const step of steps)
    for (const parent of parentsOf(workflow, step)) {
      const key = keyOfStep(id, linkTo(parent));
      children.get(key)?.push(step) ?? children.set(key, [step]);
    }
  const selected = new Set(steps.filter(isSelected));
  const undone = new Set<string | undefined>();
  for (const step of selected)
    for (const child of children.get(keyOfStep(id, linkTo(step))) ?? []) {
      selected.add(child);
      if (child.opensBranch === true) undone.add(child.branch);
    }
  return { steps: [...selected], undone };
}

/** The root may have parents too, and with `after_any` only one parent has started the job. */
function parentsOf(workflow: WorkflowRow, step: StepRow): readonly Pick<Step, 'job' | 'branch'>[] {
  const { job, branch, after = [], parents } = step;
  if (step.opensBranch === true) return parents?.filter((parent) => branchAfter(parent, job) === branch) ?? [];
  if (job === workflow.job && branch === undefined) return [];
  const names = after.filter((name) => parents?.some((run) => run.job === name) ?? true);
  return names.map((name) => ({ job: name, ...branchOf(step) }));
}

/** Makes the steps wait again, except `started`. The review that follows starts those whose parents have ended. */
export function resetSteps(applying: ApplyContext, id: string, reset: Reset, started?: StepRow): void {
  const { state, loggedMs } = applying;
  const steps = reset.steps.filter(({ job, branch }) => job !== started?.job || branch !== started.branch);
  for (const step of steps) {
    leaveSlot(applying, id, step);
    reopenCycle(applying, id, step);
    if (step.state === 'active') moveToOutdatedBranch(applying, workflowRow(state, id), step);
  }
  putSteps(
    applying,
    id,
    steps.map((step) => [step, (reset.undone.has(step.branch) ? vacant : waitingAgain)(step, loggedMs)]),
  );
  const { isCancelled: _cancelled, cancelledBy: _by, continuedIn, retries = 0, ...row } = workflowRow(state, id);
  const isRelinked = steps.some((step) => step.continuedIn !== undefined);
  const links = isRelinked ? [...stepsOf(state, row)].map((step) => step.continuedIn) : continuedIn;
  const linked = continuedIn?.filter((other) => links?.includes(other)) ?? [];
  const retried = { ...row, retries: retries + 1, ...(linked.length === 0 ? {} : { continuedIn: linked }) };
  storeWorkflow(applying, steps.length === 0 ? retried : withReview(retried));
}

/** Lets a step's run finish, and start its children, while the step waits for the retry. */
function moveToOutdatedBranch(
  applying: ApplyContext,
  workflow: WorkflowRow,
  { earlier: _earlier, rejections: _rejections, ...step }: StepRow,
): void {
  const branch = branchNamed(`${step.branch ?? ''} ${workflow.retries ?? 0}`, true);
  putStep(applying, workflow.id, { ...step, branch, opensBranch: true });
  patchRun(applying.state, ...partsOfRun(step.run as string), { workflow: { ...contextOf(workflow), branch } });
}

function waitingAgain({ uid, job, branch, state, run, after, parents, triggeredMs }: StepRow, sinceMs: number): Step {
  return {
    ...{ uid, job, ...branchOf({ branch }), state: 'waiting', sinceMs },
    ...(run === undefined || state === 'active' ? {} : { run }),
    ...(triggeredMs === undefined ? {} : { triggeredMs }),
    ...(after === undefined ? {} : { after }),
    ...(parents === undefined ? {} : { parents }),
  };
}

function vacant({ uid, job, branch }: StepRow, sinceMs: number): Step {
  return { uid, job, ...branchOf({ branch }), ...NOT_NEEDED, sinceMs, endedMs: sinceMs, isVacant: true };
}
