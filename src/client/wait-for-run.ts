import type { WholeRun } from '../api/runs/schemas.ts';
import { isFinished } from '../jobs/run.ts';
import { parseReply, type SendRequest } from './client.ts';

/** Duration of one long poll, limited so that the next can reach another server. */
export const LONG_POLL_MS = 20_000;

/** Long-polls a run until it finishes or the timeout passes, and returns its last state. `text` is the raw response. */
export async function pollUntilFinished(
  { ask }: { readonly ask: SendRequest },
  id: string,
  timeoutMs: number,
): Promise<{ readonly run: WholeRun; readonly text: string }> {
  const untilMs = performance.now() + timeoutMs;
  for (;;) {
    const waitMs = Math.max(1, Math.min(LONG_POLL_MS, Math.ceil(untilMs - performance.now())));
    const reply = await ask({ operation: 'run-get', id, query: { wait: `${waitMs}ms` } });
    const run = parseReply(reply) as unknown as WholeRun;
    if (isFinished(run.state) || performance.now() >= untilMs) return { run, text: reply.text };
  }
}
