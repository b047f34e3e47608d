/** Adds a token's `max_waiting` to the submissions that can create runs. */
import { sha256Hex } from '../../base/hash.ts';
import { intentRules } from '../../scheduler/state/core/writes.ts';
import type { Submission } from '../../scheduler/state/model/intent.ts';
import type { TokenLimits } from '../../scheduler/state/model/record-rows.ts';
import type { Backend } from '../backend.ts';
import { coversJob } from './scope.ts';

export async function withWaitingCap(
  backend: Backend,
  limits: TokenLimits,
  submission: Submission,
): Promise<Submission> {
  const { maxWaiting: max } = limits;
  const runs = max === undefined ? 0 : intentRules(submission.intent).addedRuns(submission.intent);
  if (max === undefined || runs === 0) return submission;
  const cap = await backend.waitingCap({ id: idOfJobs(limits), fits: (job) => coversJob(limits, job), max, runs });
  return { ...submission, cap };
}

/** The same for all tokens with these `jobs`, `labels` and `nodes`, in any order. */
function idOfJobs({ jobs = [], labels = {}, nodes = {} }: TokenLimits): string {
  const parts = [jobs, Object.entries(labels), Object.entries(nodes)];
  return sha256Hex(JSON.stringify(parts.map((items) => items.map((item) => JSON.stringify(item)).sort())));
}
