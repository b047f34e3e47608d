/** Hides out-of-scope dependent jobs from a scoped token: another team's job can depend on one of its jobs. */
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { Failed, Submitted } from '../backend/backend.ts';

interface DependentsFilter {
  readonly view: (job: JobView) => Promise<JobView>;
  readonly submitted: (result: Submitted | Failed) => Promise<Submitted | Failed>;
}

/** Matches the child's name in the error for deleting a parent. */
const CHILD = /(?<=is the parent of )'([^']*)'/;

/** `ownNames` returns those of the names that belong to the token's jobs. */
export function scopeDependents(
  ownNames: (names: readonly string[]) => Promise<ReadonlySet<string>>,
): DependentsFilter {
  const view: DependentsFilter['view'] = async (job) => {
    if (job.dependentJobs.length === 0) return job;
    const own = await ownNames(job.dependentJobs);
    return { ...job, dependentJobs: job.dependentJobs.filter((name) => own.has(name)) };
  };
  const inResult = async <Result extends { readonly job: JobView }>(result: Result): Promise<Result> => ({
    ...result,
    job: await view(result.job),
  });
  const submitted: DependentsFilter['submitted'] = async (result) => {
    switch (result.type) {
      case 'job':
        return inResult(result);
      case 'jobs':
        return {
          ...result,
          jobs: await Promise.all(result.jobs.map(async (one) => (one.type === 'job' ? inResult(one) : one))),
        };
      case 'run': {
        const { finished } = result;
        const ended = finished?.job ? { finished: { ...finished, job: await view(finished.job) } } : {};
        return { ...(await inResult(result)), ...ended };
      }
      case 'refused': {
        const child = CHILD.exec(result.message)?.[1];
        if (child === undefined || (await ownNames([child])).has(child)) return result;
        return { ...result, message: result.message.replace(CHILD, 'a job that this token cannot see') };
      }
      default:
        return result;
    }
  };
  return { view, submitted };
}
