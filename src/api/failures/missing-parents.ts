import { CodedError } from '../../base/errors.ts';
import { missingParents } from '../../jobs/triggers.ts';
import type { JobView, RunView } from '../../scheduler/state/model/views.ts';

/** A replay is a manual run, which waits for no parents, so it would bypass `after`. */
export function missingParentsError(
  { needsSinceMs }: Pick<RunView, 'needsSinceMs'>,
  { job, arrived = [] }: Pick<JobView, 'job' | 'arrived'>,
): CodedError | undefined {
  const missing = needsSinceMs === undefined ? [] : missingParents(job, arrived, needsSinceMs);
  if (missing.length === 0) return undefined;
  const reason = `the run waited for ${missing.join(' and ')}, which ${missing.length === 1 ? 'has' : 'have'} not ended as the job needs (after)`;
  return new CodedError('conflict', `${reason}; to run the job anyway: carillon job run ${job.name}`);
}
