/** A job with `approve_within` runs only as a step that a person has approved (`workflow-repairs/mark-step.ts`). */
import type { ApplyContext } from '../core/apply-context.ts';
import type { Refusal } from '../model/intent.ts';
import type { JobRow } from '../model/rows.ts';
import { notifySubscribers } from '../notifications/subscribers.ts';
import { putStep, type Step } from './steps.ts';

/** Makes a step that has all its parents wait. The workflow run's timer enforces the deadline. */
export function requestApproval(
  applying: ApplyContext,
  id: string,
  child: JobRow,
  { match: _match, ...step }: Step,
): void {
  const { loggedMs } = applying;
  const limitMs = child.job.approveWithinMs ?? 0;
  putStep(applying, id, { ...step, awaitsApproval: true, sinceMs: loggedMs, untilMs: loggedMs + limitMs });
  notifySubscribers(applying, child, { happening: 'waiting', approvalIn: id, limitMs });
}

/** The cluster that made the backup may have run or rejected the step since. */
export function isRestoredRequest({ state }: ApplyContext, { sinceMs }: Step): boolean {
  return state.meta.restoring !== undefined || sinceMs < (state.meta.restored?.untilMs ?? 0);
}

/** The response to any other request for a run. `workflow` is that of a retried run. */
export function approvalRefusal({ job: { name } }: JobRow, workflow = 'ID'): Refusal {
  const advice = `run its parent, or request a new approval with: carillon workflow retry ${workflow} --from ${name}`;
  return {
    type: 'refused',
    code: 'conflict',
    message: `job '${name}' requires an approval (approve_within): ${advice}`,
  };
}
