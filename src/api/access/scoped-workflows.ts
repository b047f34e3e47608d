/** Restricts workflow runs to a token's scope. Jobs of several teams can depend on one another. */
import type { Backend } from '../backend.ts';
import type { ScopeGuard } from './scope-guard.ts';

type WorkflowReads = Backend['workflows'];
type StepsWanted = Parameters<WorkflowReads['get']>[1];

export function scopedWorkflows({ unscoped, own, job, refuse }: ScopeGuard): WorkflowReads {
  const { fits } = own;
  const get = async (id: string, wanted: StepsWanted, allowsApprover: boolean): ReturnType<WorkflowReads['get']> => {
    const found = await unscoped.workflows.get(id, { ...wanted, fits });
    if (allowsApprover && found?.approval !== undefined) return found;
    if (found !== undefined && !fits(found.root)) throw refuse(`job *** (the root of workflow run ${found.id})`);
    return found;
  };
  return {
    get: (id, wanted) => get(id, wanted, true),
    async list(filter) {
      if (filter.job !== null) await job(filter.job);
      return unscoped.workflows.list({ ...filter, fits });
    },
    async affectedBy(id, from, purpose) {
      await get(id, { stepsMax: 0 }, purpose === 'approval');
      if (from !== undefined) await job(from);
      const affected = await unscoped.workflows.affectedBy(id, from);
      if (!affected.jobs.every(fits)) throw refuse(`job *** (which would be affected in workflow run ${id})`);
      return affected;
    },
    reviewRetry: (request, review) => unscoped.workflows.reviewRetry(request, review, { fits }),
    fedJoinWarnings: (id) => unscoped.workflows.fedJoinWarnings(id, { fits }),
    async repeatsJoin(id, name) {
      await get(id, { stepsMax: 0 }, false);
      return unscoped.workflows.repeatsJoin(id, name);
    },
    async owesJoin(id) {
      await get(id, { stepsMax: 0 }, false);
      return unscoped.workflows.owesJoin(id);
    },
    async job(name) {
      const found = await unscoped.workflows.job(name);
      return found !== undefined && fits(found) ? found : undefined;
    },
    async recentSteps(name) {
      await job(name);
      return unscoped.workflows.recentSteps(name, { fits });
    },
  };
}
