/** The checks that the scoped variants of all resources share. */
import type { CodedError } from '../../base/errors.ts';
import type { TokenLimits } from '../../scheduler/state/model/record-rows.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { Backend } from '../backend.ts';
import type { JobScopeFields } from '../state/job-filters.ts';
import { coversJob, matchesGlob } from './scope.ts';

export type ScopeGuard = ReturnType<typeof scopeGuard>;

export function scopeGuard(unscoped: Backend, limits: TokenLimits, refuse: (what: string, why?: string) => CodedError) {
  const own = { fits: (job: JobScopeFields) => coversJob(limits, job) };
  const requireInScope = (job: JobScopeFields): void => {
    if (!own.fits(job)) throw refuse(`job ${job.name}`);
  };
  /** Checks the name even if no such job exists, so that the response does not reveal whether it does. */
  const requireNameInScope = (name: string): void => {
    if (limits.jobs?.some((pattern) => matchesGlob(name, pattern)) === false) throw refuse(`job ${name}`);
  };
  /** Throws if the job is out of scope. */
  const job: Backend['jobs']['get'] = async (name) => {
    requireNameInScope(name);
    const found = await unscoped.jobs.get(name);
    if (found !== undefined) requireInScope(found.job.job);
    return found;
  };
  /** For lookups by ID, such as runs and batches. The error must not reveal the job's name. */
  const requireOwner = (owner: JobScopeFields, what: string): void => {
    if (!own.fits(owner)) throw refuse(`job *** (of ${what})`);
  };
  const ownJobs = async (names: readonly string[]): Promise<ReadonlyMap<string, JobView>> => {
    const found = await Promise.all(names.map(async (name) => (await unscoped.jobs.get(name))?.job));
    return new Map(
      found.flatMap((one) => (one !== undefined && own.fits(one.job) ? [[one.job.name, one] as const] : [])),
    );
  };
  const scopedRead =
    <Rest extends readonly unknown[], Answer>(read: (name: string, ...rest: Rest) => Promise<Answer>) =>
    async (name: string, ...rest: Rest): Promise<Answer> => {
      await job(name);
      return read(name, ...rest);
    };
  /** Omits items from before their job was created: they belong to a deleted job of the same name. */
  const filterInScope = async <Item extends { readonly job: string }>(
    items: readonly Item[],
    timeOf: (item: Item) => number,
  ): Promise<readonly Item[]> => {
    const jobs = await ownJobs([...new Set(items.map((item) => item.job))]);
    return items.filter((item) => timeOf(item) >= (jobs.get(item.job)?.createdMs ?? Number.POSITIVE_INFINITY));
  };
  return {
    unscoped,
    limits,
    refuse,
    own,
    job,
    ownJobs,
    requireInScope,
    requireNameInScope,
    requireOwner,
    scopedRead,
    filterInScope,
  };
}
