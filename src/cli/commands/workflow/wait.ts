/** Waits for a whole workflow run, for `workflow wait`, `workflow retry --wait` and `job run --wait-workflow`. */
import type { WholeWorkflowRun } from '../../../api/workflows/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { fetchWorkflow, pollWorkflow } from '../../../client/workflows.ts';
import { isHiddenRoot } from '../../../jobs/workflows/describe-workflow.ts';
import { isWorkflowFinished } from '../../../jobs/workflows/workflow.ts';
import { JOB_CANCELLED, JOB_FAILED } from '../../exit-codes.ts';
import { zoneOfJob } from '../common/output.ts';
import type { Session } from '../common/session.ts';
import { acrossRestarts, readTimeout } from '../run/wait.ts';
import { stepDetail, workflowText } from './workflow-text.ts';

/**
 * Prints the finished workflow run and returns the exit code. The timeout counts from `startedMs`, a monotonic time.
 * Call it only after the server has responded once.
 */
export async function waitForWorkflow(
  given: Session,
  id: string,
  timeout: string,
  startedMs = performance.now(),
): Promise<number> {
  const advice = `to wait for it: carillon workflow wait ${id}${given.where}`;
  const session = acrossRestarts(given, `workflow run ${id} may still be running; ${advice}`);
  const untilMs = startedMs + readTimeout(timeout);
  const poll = (own: string, stopsAtWaiting: boolean) =>
    pollWorkflow(session.ask, own, { timeoutMs: untilMs - performance.now(), stopsAtWaiting });
  const first = await poll(id, true);
  if (first.state === 'waiting') {
    // Such a wait can last for days, so say what it is for.
    const { steps } = await fetchWorkflow(session.ask, first.id);
    for (const step of steps)
      if (step.state === 'waiting') session.note(`${step.job} is ${stepDetail(step, Date.now())}`);
    await poll(first.id, false);
  }
  const workflow = await fetchWorkflow(session.ask, first.id);
  const { state } = workflow;
  if (!isWorkflowFinished(state))
    throw new CodedError(
      'deadline',
      `workflow run ${first.id} is still ${state} after ${timeout}; ${advice}${session.where}`,
    );
  await printWorkflow(session, workflow);
  if (state === 'succeeded') return 0;
  return state === 'cancelled' ? JOB_CANCELLED : JOB_FAILED;
}

export async function printWorkflow(session: Session, workflow: WholeWorkflowRun): Promise<void> {
  if (session.isJson) return session.print(`${JSON.stringify(workflow)}\n`);
  const zone = isHiddenRoot(workflow.job) ? undefined : await zoneOfJob(session, workflow.job);
  session.print(workflowText(workflow, Date.now(), zone));
}
