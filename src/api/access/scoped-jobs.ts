/** Restricts jobs, their audit records and their problems to a token's scope. */
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { Backend } from '../backend.ts';
import type { ScopeGuard } from './scope-guard.ts';

export function scopedJobs(guard: ScopeGuard): Backend['jobs'] {
  const { unscoped, own, job, requireInScope, requireNameInScope, scopedRead } = guard;
  const view = (one: JobView): Promise<JobView> => hideDependents(guard, one);
  return {
    async get(name) {
      const found = await job(name);
      return found && { ...found, job: await view(found.job) };
    },
    contents: scopedRead(unscoped.jobs.contents),
    // Only selects the defaults of a save, which is checked itself.
    lookup: unscoped.jobs.lookup,
    async toRun(name, isNewest) {
      requireNameInScope(name);
      const found = await unscoped.jobs.toRun(name, isNewest);
      if (found !== undefined) requireInScope(found.job);
      return found;
    },
    cached(name) {
      const found = unscoped.jobs.cached(name);
      return found !== undefined && own.fits(found.job) ? found : undefined;
    },
    async list(filter) {
      const page = await unscoped.jobs.list({ ...filter, ...own });
      return { ...page, items: await Promise.all(page.items.map(view)) };
    },
    failures: (filter) => unscoped.jobs.failures({ ...filter, ...own }),
    subjectsIndex: () => 0,
    restoredMs: () => 0,
    natsJobs: async () => [],
    subjects: async () => new Map(),
  };
}

export function scopedAudit({ unscoped, own, job }: ScopeGuard): Backend['audit'] {
  return {
    list: (filter) => unscoped.audit.list({ ...filter, ...own }),
    deletedJobs: (filter) => unscoped.audit.deletedJobs({ ...filter, ...own }),
    async versions(name) {
      await job(name);
      const found = await unscoped.audit.versions(name);
      return { ...found, versions: found.versions.filter((version) => own.fits(version.job)) };
    },
  };
}

export function scopedAttention({ unscoped, own }: ScopeGuard): Backend['attention'] {
  return {
    list: (filter) => unscoped.attention.list({ ...filter, ...own }),
    neededAgents: () => unscoped.attention.neededAgents(own),
    async ofJobs(names) {
      const { problems, index } = await unscoped.attention.ofJobs(names);
      return { problems: problems.filter((problem) => own.fits(problem.job)), index };
    },
  };
}

/** Hides out-of-scope dependent jobs, since another team's job can depend on one of the token's jobs. */
export async function hideDependents({ ownJobs }: ScopeGuard, job: JobView): Promise<JobView> {
  if (job.dependentJobs.length === 0) return job;
  const own = await ownJobs(job.dependentJobs);
  return { ...job, dependentJobs: job.dependentJobs.filter((name) => own.has(name)) };
}
