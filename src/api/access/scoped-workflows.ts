/** Restricts workflow runs to a token's scope. Jobs of several teams can depend on one another. */
import type { CodedError } from '../../base/errors.ts';
import type { JobScopeFields } from '../state/job-filters.ts';
import type { StepsWanted, WorkflowReads } from '../workflows/reads.ts';

interface WorkflowScope {
  readonly fits: (job: JobScopeFields) => boolean;
  /** Throws if the job is out of scope. */
  readonly job: (name: string) => Promise<unknown>;
  readonly refuse: (what: string) => CodedError;
}

export function scopedWorkflows(unscoped: WorkflowReads, { fits, job, refuse }: WorkflowScope): WorkflowReads {
  const get = async (id: string, wanted: StepsWanted, allowsApprover: boolean): ReturnType<WorkflowReads['get']> => {
    const found = await unscoped.get(id, { ...wanted, fits });
    if (allowsApprover && found?.approval !== undefined) return found;
    if (found !== undefined && !fits(found.root)) throw refuse(`job *** (the root of workflow run ${found.id})`);
    return found;
  };
  return {
    get: (id, wanted) => get(id, wanted, true),
    async list(filter) {
      if (filter.job !== null) await job(filter.job);
      return unscoped.list({ ...filter, fits });
    },
    async affectedBy(id, from, purpose) {
      await get(id, { stepsMax: 0 }, purpose === 'approval');
      if (from !== undefined) await job(from);
      const affected = await unscoped.affectedBy(id, from);
      if (!affected.jobs.every(fits)) throw refuse(`job *** (which would be affected in workflow run ${id})`);
      return affected;
    },
    reviewRetry: (request, review) => unscoped.reviewRetry(request, review, { fits }),
    async job(name) {
      const found = await unscoped.job(name);
      return found !== undefined && fits(found) ? found : undefined;
    },
    async recentSteps(name) {
      await job(name);
      return unscoped.recentSteps(name, { fits });
    },
  };
}
