/** Retries one finished run of a workflow run, for `run again` and kept failures. */
import type { WorkflowContext } from '../../../jobs/workflows/workflow.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { Refusal, SettleOutcome } from '../model/intent.ts';
import { branchNamed, branchOf, isOutdated } from '../model/workflow-branches.ts';
import type { WorkflowRow } from '../model/workflow-rows.ts';
import { findWorkflow } from '../model/workflow-views.ts';
import type { Lineage } from './membership.ts';
import { planReset, resetSteps } from './reset-steps.ts';
import { stepRow } from './steps.ts';

/** A workflow run with this many retries refuses those that would add a branch. */
const BRANCHING_RETRIES_MAX = 10_000;
export const CANCELLING = 'it is still being cancelled';
export const INPUTS_DELETED = 'its inputs were deleted with its first run; start a new run instead';

/** The new run takes its place in its step if it can, and otherwise opens a branch. */
export function retryStepRun(
  applying: ApplyContext,
  run: { readonly id: string; readonly job: string },
  context: WorkflowContext,
  submit: (lineage: Lineage) => SettleOutcome,
): SettleOutcome {
  const { id } = context;
  const workflow = findWorkflow(applying.state, id);
  const refuse = (message: string, code: Refusal['code'] = 'conflict'): Refusal => ({ type: 'refused', code, message });
  if (context.areInputsDeleted || workflow?.areInputsDeleted)
    return refuse(`workflow run ${id} cannot be retried: ${INPUTS_DELETED}`);
  if (workflow === undefined) return submit({ type: 'copy', context });
  const step = stepRow(applying.state, id, run.job, context.branch);
  const isCurrent = step?.run === run.id;
  if (isCurrent && step.state === 'waiting') return refuse(`the retry of workflow run ${id} will run it again`);
  if (isBeingCancelled(workflow)) return refuse(`workflow run ${id} cannot be retried: ${CANCELLING}`);
  const reset = isCurrent ? planReset(applying, workflow, (other) => other.run === run.id) : undefined;
  if (reset?.steps.some(({ isNotifying }) => isNotifying))
    return refuse(`workflow run ${id} is still starting dependent jobs: try again`, 'overloaded');
  const addsBranch = reset?.steps.some(({ state }) => state === 'active') ?? true;
  if (addsBranch && (workflow.retries ?? 0) >= BRANCHING_RETRIES_MAX)
    return refuse(`workflow run ${id} has been retried ${BRANCHING_RETRIES_MAX} times; start a new run instead`);
  const place =
    reset === undefined
      ? { branch: branchNamed(run.id, !isCurrent || isOutdated(step)), opensBranch: true as const }
      : branchOf(context);
  const outcome = submit({ type: 'step', workflow: id, ...place });
  if (outcome.type === 'retried') resetSteps(applying, id, reset ?? { steps: [], undone: new Set() }, step);
  return outcome;
}

export function isBeingCancelled({ isCancelled, endedMs }: WorkflowRow): boolean {
  return isCancelled === true && endedMs === null;
}
