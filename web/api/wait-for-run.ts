/** Waits for a run to finish, using long polls that are short enough to avoid proxy timeouts. */
import type { WholeRun } from '../../src/api/runs/schemas.ts';
import { ApiError, encodeSegment, fetchJson, isOutcomeUnknown } from './client.ts';

const RETRY_MS = 2_000;

export async function waitForRun(run: string): Promise<void> {
  for (;;) {
    try {
      const { body } = await fetchJson<WholeRun>(`/v1/runs/${encodeSegment(run)}?wait=20s`);
      if (body.finished_at !== null) return;
    } catch (error) {
      // The run was deleted with its job.
      if (error instanceof ApiError && error.status === 404) return;
      // The run continues while the server is unreachable or has too many long polls.
      const isRetryable = isOutcomeUnknown(error) || (error instanceof ApiError && error.status === 429);
      if (!isRetryable) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}
