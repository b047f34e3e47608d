/** Adds a token's `max_waiting` to the submissions that can create runs. */
import { sha256Hex } from '../../base/hash.ts';
import type { Intent, Submission } from '../../scheduler/state/model/intent.ts';
import type { TokenLimits } from '../../scheduler/state/model/record-rows.ts';
import type { Backend } from '../backend.ts';
import { coversJob } from './scope.ts';

export async function withWaitingCap(
  backend: Backend,
  limits: TokenLimits,
  submission: Submission,
): Promise<Submission> {
  const { maxWaiting: max } = limits;
  const runs = max === undefined ? 0 : requestedRuns(submission.intent);
  if (max === undefined || runs === 0) return submission;
  const cap = await backend.waitingCap({ id: idOfJobs(limits), fits: (job) => coversJob(limits, job), max, runs });
  return { ...submission, cap };
}

function requestedRuns(intent: Intent): number {
  switch (intent.type) {
    case 'run-job':
    case 'retry-workflow':
    case 'resume-backfill':
      return 1;
    case 'mark-step':
      return intent.as === 'rejected' ? 0 : 1;
    case 'run-jobs':
      return (intent.events ?? intent.runs).length + (intent.followUp === undefined ? 0 : 1);
    case 'settle-failures':
      return intent.action === 'discard' ? 0 : intent.runs.length;
    case 'act-on-runs':
      return intent.action === 'retry' ? intent.runs.length : 0;
    case 'start-backfill':
      return Math.min(intent.parallel, intent.times.length);
    case 'backfill-schedules':
      return intent.slices.reduce((sum, { times }) => sum + times.length, 0);
    case 'put-job':
      return intent.runOnCreate ? 1 : 0;
    case 'put-jobs':
      return intent.jobs.filter(({ runOnCreate }) => runOnCreate).length;
    default:
      return 0;
  }
}

/** The same for all tokens with these `jobs`, `labels` and `nodes`, in any order. */
function idOfJobs({ jobs = [], labels = {}, nodes = {} }: TokenLimits): string {
  const parts = [jobs, Object.entries(labels), Object.entries(nodes)];
  return sha256Hex(JSON.stringify(parts.map((items) => items.map((item) => JSON.stringify(item)).sort())));
}
