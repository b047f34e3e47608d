/** Submits a scoped token's write: authorizes it, adds the token's cap, and hides other teams' jobs in the result. */
import type { DesiredJob, Intent, JobResult, Submission } from '../../scheduler/state/model/intent.ts';
import { hiddenChildRefusal } from '../../scheduler/state/model/parent-refusal.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { Backend, Failed, Submitted } from '../backend.ts';
import type { ScopeGuard } from './scope-guard.ts';
import { withWaitingCap } from './scoped-cap.ts';
import { hideDependents } from './scoped-jobs.ts';
import { authorizeIntent, authorizeJobList, checkedJob } from './scoped-writes.ts';

export function scopedSubmit(guard: ScopeGuard, backend: Backend): Backend['submit'] {
  const { unscoped, limits, refuse } = guard;
  const submitCapped: Backend['submit'] = async (submission, waitMs) =>
    unscoped.submit(await withWaitingCap(unscoped, limits, submission), waitMs);
  const putOwn = async (submission: Submission, jobs: readonly DesiredJob[]): Promise<Submitted | Failed> => {
    const { left, refusals } = await authorizeJobList({ backend, limits, refuse }, jobs);
    const answer =
      left.length === 0
        ? ({ type: 'jobs', jobs: [] } as const)
        : await submitCapped({ ...submission, intent: { type: 'put-jobs', jobs: left } });
    if (answer.type !== 'jobs') return answer;
    const put = answer.jobs.values();
    return { ...answer, jobs: jobs.map((_, position) => refusals.get(position) ?? (put.next().value as JobResult)) };
  };
  return async (submission, waitMs) => {
    const { intent } = submission;
    // This server's copy of the job may be stale.
    if (checkedJob(backend, intent) === undefined) await unscoped.catchUp();
    if (intent.type === 'put-jobs') return scopedResult(guard, intent, await putOwn(submission, intent.jobs));
    const allowed = await authorizeIntent({ backend, limits, refuse }, intent);
    return scopedResult(guard, intent, await submitCapped({ ...submission, intent: allowed }, waitMs));
  };
}

async function scopedResult(
  guard: ScopeGuard,
  intent: Intent,
  result: Submitted | Failed,
): Promise<Submitted | Failed> {
  const inResult = async <Part extends { readonly job: JobView }>(part: Part): Promise<Part> => ({
    ...part,
    job: await hideDependents(guard, part.job),
  });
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
      const ended = finished?.job ? { finished: { ...finished, job: await hideDependents(guard, finished.job) } } : {};
      return { ...(await inResult(result)), ...ended };
    }
    case 'refused': {
      if (intent.type !== 'delete-job') return result;
      const { child } = result;
      return child === undefined || (await guard.ownJobs([child])).has(child)
        ? result
        : hiddenChildRefusal(intent.name);
    }
    default:
      return result;
  }
}
