/** Restricts runs, attempts, run selectors and backfills to a token's scope. */

import type { Backend } from '../backend.ts';
import type { JobScopeFields } from '../state/job-filters.ts';
import { deletedJobAt } from '../state/job-versions.ts';
import type { ScopeGuard } from './scope-guard.ts';

export function scopedRuns({ unscoped, own, job, requireOwner, scopedRead }: ScopeGuard): Backend['runs'] {
  return {
    async get(run) {
      const found = await unscoped.runs.get(run);
      if (found !== undefined) requireOwner(await jobAt(unscoped, found.run.job), `run ${found.run.id}`);
      return found;
    },
    async list(filter) {
      if (filter.selector.job !== undefined) await job(filter.selector.job);
      return unscoped.runs.list({ ...filter, ...own });
    },
    ofJob: scopedRead(unscoped.runs.ofJob),
    payloadParts: scopedRead(unscoped.runs.payloadParts),
    async jobOfExpired(run) {
      const name = await unscoped.runs.jobOfExpired(run);
      return name !== undefined && own.fits(await jobAt(unscoped, name)) ? name : undefined;
    },
    async batch(id, range) {
      const found = await unscoped.runs.batch(id, range);
      if (found !== undefined) requireOwner(await jobAt(unscoped, found.job, found.createdMs), `batch ${id}`);
      if (found?.followUp === undefined || own.fits(await jobAt(unscoped, found.followUp.job, found.createdMs)))
        return found;
      const { refusal, ...shown } = found.followUp;
      const hidden = refusal && { refusal: { ...refusal, message: 'job *** did not start' } };
      return { ...found, followUpType: undefined, followUp: { ...shown, job: '***', ...hidden } };
    },
    async untilEnded(run, waitMs) {
      const found = await unscoped.runs.untilEnded(run, waitMs);
      if (found !== undefined) requireOwner(found.job.job, `run ${found.run.id}`);
      return found;
    },
    // The caller has read the run through this backend.
    blocker: unscoped.runs.blocker,
    storedPayload: unscoped.runs.storedPayload,
    // The caller has read the job through this backend.
    mayHaveDropped: unscoped.runs.mayHaveDropped,
  };
}

export function scopedExecutions({ unscoped, scopedRead, filterInScope }: ScopeGuard): Backend['executions'] {
  return {
    list: scopedRead(unscoped.executions.list),
    get: scopedRead(unscoped.executions.get),
    async active() {
      const page = await unscoped.executions.active();
      const items = await filterInScope(page.items, (item) => item.assignedMs);
      return { ...page, items, total: items.length };
    },
    // Handlers read the run first, which checks the scope.
    output: unscoped.executions.output,
    outputPart: unscoped.executions.outputPart,
  };
}

export function scopedSelection({ unscoped, own, job }: ScopeGuard): Backend['selection'] {
  return {
    // It receives only runs that a scoped read has returned.
    review: (nowMs, options) => unscoped.selection.review(nowMs, options),
    async scan(query) {
      if (query.selector.job !== undefined) await job(query.selector.job);
      return unscoped.selection.scan({ ...query, ...own });
    },
  };
}

export function scopedBackfills({ unscoped, own, job, requireOwner }: ScopeGuard): Backend['backfills'] {
  return {
    async overlaps(wanted) {
      await job('name' in wanted ? wanted.name : wanted.job);
      return unscoped.backfills.overlaps(wanted);
    },
    async reruns(wanted) {
      await job('name' in wanted ? wanted.name : wanted.job);
      return unscoped.backfills.reruns(wanted);
    },
    async hasDroppedRuns(name) {
      await job(name);
      return unscoped.backfills.hasDroppedRuns(name);
    },
    async skippingJobs(name) {
      await job(name);
      return unscoped.backfills.skippingJobs(name, own);
    },
    async list(filter) {
      if (filter.job !== null) await job(filter.job);
      return unscoped.backfills.list({ ...filter, ...own });
    },
    async get(id, skipped) {
      const found = await unscoped.backfills.get(id, skipped, own);
      if (found !== undefined) requireOwner(found.job, `backfill ${id}`);
      return found;
    },
  };
}

/** The job that had this name at `atMs`, by default now, even if it has been deleted since. */
async function jobAt(unscoped: Backend, name: string, atMs = Number.POSITIVE_INFINITY): Promise<JobScopeFields> {
  const current = (await unscoped.jobs.get(name))?.job;
  if (current !== undefined && current.createdMs <= atMs) return current.job;
  return deletedJobAt(name, (await unscoped.audit.versions(name)).versions, atMs);
}
