/** Waits for a run to finish, using long polls that are short enough to avoid proxy timeouts. */
import type { WholeRun } from '../src/api/rows/run-answers.ts';
import { ask, isUnsure, part, Refusal } from './api.ts';

const RETRY_MS = 2_000;

export async function untilEnded(run: string): Promise<void> {
  for (;;) {
    try {
      const { body } = await ask<WholeRun>(`/v1/runs/${part(run)}?wait=20s`);
      if (body.finished_at !== null) return;
    } catch (error) {
      // The run was deleted with its job.
      if (error instanceof Refusal && error.status === 404) return;
      // The run continues while the server is unreachable or has too many long polls.
      const isLater = isUnsure(error) || (error instanceof Refusal && error.status === 429);
      if (!isLater) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}
