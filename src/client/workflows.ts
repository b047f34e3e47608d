/** Reads a workflow run with all its steps, and waits for it to finish. */
import type { WholeWorkflowRun } from '../api/workflows/schemas.ts';
import { STEPS_MAX, sortSteps } from '../api/workflows/step-order.ts';
import { isWorkflowFinished } from '../jobs/workflows/workflow.ts';
import { LONG_POLL_MS, parseReply, type SendRequest } from './client.ts';
import { isTooLarge } from './pagination.ts';

/** Merges the pages of steps, halving the page size whenever a response is too large for NATS. */
export async function fetchWorkflow(ask: SendRequest, id: string): Promise<WholeWorkflowRun> {
  let whole: WholeWorkflowRun | undefined;
  for (let limit = STEPS_MAX; whole?.next_steps !== null;) {
    const query = { limit: String(limit), ...(whole === undefined ? {} : { cursor: whole.next_steps }) };
    try {
      const { steps, ...page } = await askWorkflow(ask, whole?.id ?? id, query);
      // Keep the first page's state, so that no step is older than it.
      whole = { ...(whole ?? page), steps: [...(whole?.steps ?? []), ...steps], next_steps: page.next_steps };
    } catch (error) {
      if (!isTooLarge(error) || limit === 1) throw error;
      limit = Math.ceil(limit / 2);
    }
  }
  return { ...whole, steps: sortSteps(whole.steps) };
}

interface Polling {
  readonly timeoutMs: number;
  /** Also return once the workflow run is only waiting for a parent from elsewhere. */
  readonly stopsAtWaiting?: boolean;
}

/** A server ends a long poll early only if the workflow run finishes. */
const WAITING_POLL_MS = 500;

/** Long-polls a workflow run until it finishes or the timeout passes, and returns its last state without steps. */
export async function pollWorkflow(
  ask: SendRequest,
  id: string,
  { timeoutMs, stopsAtWaiting = false }: Polling,
): Promise<Omit<WholeWorkflowRun, 'steps' | 'next_steps'>> {
  const untilMs = performance.now() + timeoutMs;
  // After a retry through another server, this one may still show the earlier outcome.
  let found = await askWorkflow(ask, id, { limit: '1', consistent: 'true' });
  const isOver = (): boolean => isWorkflowFinished(found.state) || (stopsAtWaiting && found.state === 'waiting');
  while (!isOver() && performance.now() < untilMs) {
    const waitMs = Math.min(stopsAtWaiting ? WAITING_POLL_MS : LONG_POLL_MS, Math.ceil(untilMs - performance.now()));
    found = await askWorkflow(ask, found.id, { limit: '1', wait: `${Math.max(1, waitMs)}ms` });
  }
  return found;
}

async function askWorkflow(ask: SendRequest, id: string, query: Record<string, string>): Promise<WholeWorkflowRun> {
  return parseReply(await ask({ operation: 'workflow', id, query })) as unknown as WholeWorkflowRun;
}
