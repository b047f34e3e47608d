/** Resets steps for a retry. They keep their workflow run, and the parent runs that they got from other ones. */
import { stepKindOf } from '../../../jobs/workflows/workflow.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { stepsOf } from '../model/workflow-views.ts';
import { leaveSlot } from './matching.ts';
import { putSteps, type Step, storeWorkflow, withReview, workflowRow } from './steps.ts';

/** A retry resets its steps in one entry, so that no join can see some of them reset and others not. */
export const RETRIED_STEPS_MAX = 2_000;

/**
 * Returns the step of the job `from`, or else those that left work undone, with their descendants; or a message that
 * says why they cannot be reset now.
 */
export function stepsToRetry(
  applying: ApplyContext,
  workflow: WorkflowRow,
  from?: string,
): readonly StepRow[] | string {
  const { counts, isCancelled, endedMs } = workflow;
  if (isCancelled === true && endedMs === null) return 'it is still being cancelled';
  if (Object.values(counts).reduce((sum, count) => sum + count) > RETRIED_STEPS_MAX)
    return `it has more than ${RETRIED_STEPS_MAX} jobs; use carillon run again`;
  const steps = [...stepsOf(applying.state, workflow)];
  applying.work.steps += steps.length;
  const children = new Map<string, StepRow[]>();
  for (const step of steps)
    for (const parent of step.after ?? []) children.get(parent)?.push(step) ?? children.set(parent, [step]);
  const selected = new Set(steps.filter((step) => (from === undefined ? isUndone(step) : step.job === from)));
  for (const { job } of selected)
    for (const child of children.get(job) ?? []) {
      // The root may have parents too, and with `after_any` another parent may have started the child.
      const isItsChild = child.job !== workflow.job && (child.parents?.some((run) => run.job === job) ?? true);
      if (isItsChild) selected.add(child);
    }
  const busy = [...selected].find(({ state, isNotifying }) => state === 'active' || isNotifying === true);
  return busy === undefined
    ? [...selected]
    : `job '${busy.job}' has not finished; wait for it, or cancel the workflow run`;
}

function isUndone(step: StepRow): boolean {
  return ['failed', 'cancelled', 'skipped'].includes(stepKindOf(step));
}

/** Makes the steps wait again. The review that follows starts those whose parents have ended. */
export function resetSteps(applying: ApplyContext, id: string, steps: readonly StepRow[]): void {
  const { state, loggedMs } = applying;
  for (const step of steps) leaveSlot(applying, id, step);
  putSteps(
    applying,
    id,
    steps.map((step) => [step, waitingAgain(step, loggedMs)]),
  );
  const { isCancelled: _cancelled, cancelledBy: _by, continuedIn, retries = 0, ...row } = workflowRow(state, id);
  const links = continuedIn === undefined ? [] : [...stepsOf(state, row)].map((step) => step.continuedIn);
  const linked = continuedIn?.filter((other) => links.includes(other)) ?? [];
  const retried = { ...row, retries: retries + 1, ...(linked.length === 0 ? {} : { continuedIn: linked }) };
  storeWorkflow(applying, steps.length === 0 ? retried : withReview(retried));
}

function waitingAgain({ uid, job, run, after, parents }: StepRow, sinceMs: number): Step {
  return {
    ...{ uid, job, state: 'waiting', sinceMs },
    ...(run === undefined ? {} : { run }),
    ...(after === undefined ? {} : { after }),
    ...(parents === undefined ? {} : { parents }),
  };
}
