/** Enqueues runs as one batch, optionally with a job that follows them. */
import { CodedError } from '../base/errors.ts';
import { ignoredFollowUp } from '../jobs/runs/ended-batch.ts';
import type { BatchRun, Connection } from './connection.ts';
import { RefusedRunsError } from './refused-runs-error.ts';

export interface BatchOptions {
  /** A job to start once when all runs have ended. Its handler finds the batch's ID and counts in `context.batch`. */
  readonly then?: string | FollowUp | undefined;
}

export interface FollowUp {
  readonly job: string;
  readonly payload?: unknown;
  readonly inputs?: Readonly<Record<string, string | number | boolean>>;
}

export interface StartedBatch {
  readonly batch: string;
  readonly ids: readonly string[];
}

/** `runs` are serialised already. */
export async function startBatch(
  connection: Pick<Connection, 'call'>,
  job: string,
  runs: readonly BatchRun[],
  options: BatchOptions,
): Promise<StartedBatch> {
  const hasFollowUp = options.then !== undefined;
  if (runs.length === 0 && !hasFollowUp) return { batch: '', ids: [] };
  const answer = await connection.call('run-many', { name: job, body: { runs, ...(hasFollowUp ? options : {}) } });
  if (hasFollowUp && answer.follow_up === undefined) throw new CodedError('conflict', ignoredFollowUp(answer.batch));
  const ids = answer.runs.flatMap(({ id }) => id ?? []);
  if (ids.length < runs.length) throw new RefusedRunsError(answer);
  return { batch: answer.batch, ids };
}
