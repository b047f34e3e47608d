/**
 * Wraps the backend for a token that is restricted to some jobs (its scope). Lists contain only those jobs, and access
 * to other jobs is denied. Handlers use the wrapper like the full backend, so no handler can forget a check.
 *
 * Every read is listed by name, so a new one does not compile until it is scoped here. Never spread or pass on a whole
 * resource of the unscoped backend.
 */
import type { CodedError } from '../../base/errors.ts';
import { jobsOfWorker, selectableExecutors, workerExecutorName } from '../../jobs/placement/node-executors.ts';
import type { Intent, JobResult, Submission } from '../../scheduler/state/model/intent.ts';
import { blockingChild, hiddenChildRefusal } from '../../scheduler/state/model/parent-refusal.ts';
import type { TokenLimits } from '../../scheduler/state/model/record-rows.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { type Changes, hasNoChanges, joinChanges, NOTHING_CHANGED } from '../../scheduler/storage/changes.ts';
import { deletedJobAt } from '../audit/list-audit.ts';
import type { Backend, Failed, Submitted } from '../backend.ts';
import type { ChangeListener } from '../state/change-feed.ts';
import type { JobScopeFields } from '../state/job-filters.ts';
import { coversJob, coversSecret, matchesGlob } from './scope.ts';
import { withWaitingCap } from './scoped-cap.ts';
import { scopedWorkflows } from './scoped-workflows.ts';
import { authorizeIntent, authorizeJobList, checkedJob } from './scoped-writes.ts';

export function scopedBackend(
  unscoped: Backend,
  limits: TokenLimits,
  refuse: (what: string, why?: string) => CodedError,
): Backend {
  const own = { fits: (job: JobScopeFields) => coversJob(limits, job) };
  const requireInScope = (job: JobScopeFields): void => {
    if (!own.fits(job)) throw refuse(`job ${job.name}`);
  };
  /** Checks the name even if no such job exists, so that the response does not reveal whether it does. */
  const requireNameInScope = (name: string): void => {
    if (limits.jobs?.some((pattern) => matchesGlob(name, pattern)) === false) throw refuse(`job ${name}`);
  };
  const job: Backend['jobs']['get'] = async (name) => {
    requireNameInScope(name);
    const found = await unscoped.jobs.get(name);
    if (found !== undefined) requireInScope(found.job.job);
    return found;
  };
  /** For lookups by ID, such as runs and batches. The error must not reveal the job's name. */
  const mustBelong = (mark: JobScopeFields, what: string): void => {
    if (!own.fits(mark)) throw refuse(`job *** (of ${what})`);
  };
  const { view, submitted } = scopeDependents((names) => jobsInScope(unscoped, own.fits, names));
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
    const jobs = await jobsInScope(unscoped, own.fits, [...new Set(items.map((item) => item.job))]);
    return items.filter((item) => timeOf(item) >= (jobs.get(item.job)?.createdMs ?? Number.POSITIVE_INFINITY));
  };
  const submitCapped: Backend['submit'] = async (submission, waitMs) =>
    unscoped.submit(await withWaitingCap(unscoped, limits, submission), waitMs);
  const backend: Backend = {
    jobs: {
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
      defaultRisks: (jobs) => unscoped.jobs.defaultRisks(jobs.filter((one) => own.fits(one.job))),
      failures: (filter) => unscoped.jobs.failures({ ...filter, ...own }),
      subjectsIndex: () => 0,
      restoredMs: () => 0,
      natsJobs: async () => [],
      subjects: async () => new Map(),
    },
    runs: {
      async get(run) {
        const found = await unscoped.runs.get(run);
        if (found !== undefined) mustBelong(await jobAt(unscoped, found.run.job), `run ${found.run.id}`);
        return found;
      },
      async list(filter) {
        if (filter.job !== null) await job(filter.job);
        return unscoped.runs.list({ ...filter, ...own });
      },
      ofJob: scopedRead(unscoped.runs.ofJob),
      async jobOfExpired(run) {
        const name = await unscoped.runs.jobOfExpired(run);
        return name !== undefined && own.fits(await jobAt(unscoped, name)) ? name : undefined;
      },
      async batch(id, range) {
        const found = await unscoped.runs.batch(id, range);
        if (found !== undefined) mustBelong(await jobAt(unscoped, found.job, found.createdMs), `batch ${id}`);
        if (found?.followUp === undefined || own.fits(await jobAt(unscoped, found.followUp.job, found.createdMs)))
          return found;
        const { refusal } = found.followUp;
        const hidden = refusal && { refusal: { ...refusal, message: 'job *** did not start' } };
        return { ...found, followUp: { ...found.followUp, job: '***', ...hidden } };
      },
      async untilEnded(run, waitMs) {
        const found = await unscoped.runs.untilEnded(run, waitMs);
        if (found !== undefined) mustBelong(found.job.job, `run ${found.run.id}`);
        return found;
      },
      // The caller has read the run through this backend.
      blocker: unscoped.runs.blocker,
    },
    executions: {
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
    },
    fires: {
      ended: (range) => unscoped.fires.ended({ ...range, ...own }),
      starts: (range, nowMs) => unscoped.fires.starts({ ...range, ...own }, nowMs),
      list: scopedRead(unscoped.fires.list),
      missed: scopedRead(unscoped.fires.missed),
      at: scopedRead(unscoped.fires.at),
    },
    failures: { kept: scopedRead(unscoped.failures.kept), retrying: scopedRead(unscoped.failures.retrying) },
    queues: {
      list: (filter) => unscoped.queues.list({ ...filter, ...own }),
      get: scopedRead(unscoped.queues.get),
    },
    queueSchedules: { of: scopedRead(unscoped.queueSchedules.of) },
    selection: {
      // It receives only runs that a scoped read has returned.
      review: (nowMs, options) => unscoped.selection.review(nowMs, options),
      async scan(query) {
        if (query.selector.job !== undefined) await job(query.selector.job);
        return unscoped.selection.scan({ ...query, ...own });
      },
    },
    audit: {
      list: (filter) => unscoped.audit.list({ ...filter, ...own }),
      async versions(name) {
        await job(name);
        const found = await unscoped.audit.versions(name);
        return { ...found, versions: found.versions.filter((version) => own.fits(version.job)) };
      },
    },
    notifications: {
      receivers: async () => [],
      dismissedMs: unscoped.notifications.dismissedMs,
      async list(filter) {
        const page = await unscoped.notifications.list({ ...filter, limit: MESSAGES_MAX });
        const items = await filterInScope(page.items, (item) => item.sinceMs);
        return { ...page, items: items.slice(0, filter.limit), total: items.length };
      },
    },
    tokens: { list: async () => [], recordsIndex: () => 0 },
    secrets: {
      list: async () => (await unscoped.secrets.list()).filter(({ name }) => coversSecret(limits, name)),
      // Do not reveal whether out-of-scope secrets exist.
      has: (name) => !coversSecret(limits, name) || unscoped.secrets.has(name),
    },
    calendars: { list: unscoped.calendars.list },
    cluster: {
      async members() {
        const page = await unscoped.cluster.members();
        // A worker's executors include one per job, which would reveal job names.
        const names = await jobsInScope(unscoped, own.fits, [...new Set(page.items.flatMap(jobsOfWorker))]);
        const items = page.items.map((node) => {
          const jobs = jobsOfWorker(node).filter((name) => names.has(name));
          return { ...node, executors: [...selectableExecutors(node), ...jobs.map(workerExecutorName)] };
        });
        return { ...page, items };
      },
      // These reveal nothing about jobs.
      settings: unscoped.cluster.settings,
      storedLimits: unscoped.cluster.storedLimits,
      loggedMs: unscoped.cluster.loggedMs,
      limits: unscoped.cluster.limits,
      servers: unscoped.cluster.servers,
      serverLevels: unscoped.cluster.serverLevels,
      facts: unscoped.cluster.facts,
    },
    workflows: scopedWorkflows(unscoped.workflows, { ...own, job, refuse }),
    attention: {
      list: (filter) => unscoped.attention.list({ ...filter, ...own }),
      async ofJobs(names) {
        const { problems, index } = await unscoped.attention.ofJobs(names);
        return { problems: problems.filter((problem) => own.fits(problem.job)), index };
      },
    },
    backfills: {
      async overlaps(wanted) {
        await job('name' in wanted ? wanted.name : wanted.job);
        return unscoped.backfills.overlaps(wanted);
      },
      async reruns(wanted) {
        await job('name' in wanted ? wanted.name : wanted.job);
        return unscoped.backfills.reruns(wanted);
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
        if (found !== undefined) mustBelong(found.job, `backfill ${id}`);
        return found;
      },
    },
    agents: { identities: async () => [], joinTokens: async () => [], joinTokenOf: async () => undefined },
    listen: (listener) => listenInScope(unscoped, limits, listener),
    async submit(submission, waitMs) {
      const { intent } = submission;
      // This server's copy of the job may be stale.
      if (checkedJob(backend, intent) === undefined) await unscoped.catchUp();
      if (intent.type === 'put-jobs') return submitted(intent, await putOwn(submission, intent.jobs));
      const allowed = await authorizeIntent({ backend, limits, refuse }, intent);
      return submitted(intent, await submitCapped({ ...submission, intent: allowed }, waitMs));
    },
    async membership(request) {
      if (request.type !== 'status') throw refuse('the servers');
      return unscoped.membership(request);
    },
    backup: async () => {
      throw refuse('the whole cluster');
    },
    // These reveal nothing about jobs.
    isLeading: () => unscoped.isLeading(),
    waitingCap: (request) => unscoped.waitingCap(request),
    schedules: unscoped.schedules,
    staleness: () => unscoped.staleness(),
    catchUp: () => unscoped.catchUp(),
    health: () => unscoped.health(),
    metrics: () => unscoped.metrics(),
  };

  async function putOwn(
    submission: Submission,
    jobs: Parameters<typeof authorizeJobList>[1],
  ): Promise<Submitted | Awaited<ReturnType<Backend['submit']>>> {
    const { left, refusals } = await authorizeJobList({ backend, limits, refuse }, jobs);
    const answer =
      left.length === 0
        ? ({ type: 'jobs', jobs: [] } as const)
        : await submitCapped({ ...submission, intent: { type: 'put-jobs', jobs: left } });
    if (answer.type !== 'jobs') return answer;
    const put = answer.jobs.values();
    return { ...answer, jobs: jobs.map((_, position) => refusals.get(position) ?? (put.next().value as JobResult)) };
  }

  return backend;
}

const MESSAGES_MAX = 1_000;

/** The job that had this name at `atMs`, by default now, even if it has been deleted since. */
async function jobAt(unscoped: Backend, name: string, atMs = Number.POSITIVE_INFINITY): Promise<JobScopeFields> {
  const current = (await unscoped.jobs.get(name))?.job;
  if (current !== undefined && current.createdMs <= atMs) return current.job;
  return deletedJobAt(name, (await unscoped.audit.versions(name)).versions, atMs);
}

async function jobsInScope(
  unscoped: Backend,
  isOwn: (job: JobScopeFields) => boolean,
  names: readonly string[],
): Promise<ReadonlyMap<string, JobView>> {
  const found = await Promise.all(names.map(async (name) => (await unscoped.jobs.get(name))?.job));
  return new Map(found.flatMap((one) => (one !== undefined && isOwn(one.job) ? [[one.job.name, one] as const] : [])));
}

/** Filters one batch of changes at a time; changes that arrive meanwhile form the next batch. */
function listenInScope(unscoped: Backend, limits: TokenLimits, listener: ChangeListener): () => void {
  let pending = NOTHING_CHANGED;
  let index = 0;
  let [isOver, isNotifying] = [false, false];
  const notify = async (): Promise<void> => {
    isNotifying = true;
    while (!isOver && !hasNoChanges(pending)) {
      const changes = pending;
      pending = NOTHING_CHANGED;
      const own: Changes = { ...changes, jobs: await ownChanges(unscoped, limits, changes.jobs) };
      if (!isOver && !hasNoChanges(own)) listener(own, index);
    }
    isNotifying = false;
  };
  const end = unscoped.listen((changes, shownIndex) => {
    pending = joinChanges(pending, changes);
    index = shownIndex;
    if (!isNotifying) void notify();
  });
  return () => {
    isOver = true;
    end();
  };
}

async function ownChanges(unscoped: Backend, limits: TokenLimits, jobs: Changes['jobs']): Promise<Changes['jobs']> {
  if (jobs === 'all') return jobs;
  const found = await Promise.all(jobs.map((name) => unscoped.jobs.get(name).catch(() => undefined)));
  // A deleted job's scope is unknown, so make the client reload everything.
  if (found.includes(undefined)) return 'all';
  return found.flatMap((one) => (one !== undefined && coversJob(limits, one.job.job) ? [one.job.job.name] : []));
}

interface DependentsFilter {
  readonly view: (job: JobView) => Promise<JobView>;
  readonly submitted: (intent: Intent, result: Submitted | Failed) => Promise<Submitted | Failed>;
}

/**
 * Hides out-of-scope dependent jobs, since another team's job can depend on one of the token's jobs. `ownNames` filters
 * a list of job names down to those in scope.
 */
function scopeDependents(
  ownNames: (names: readonly string[]) => Promise<ReadonlyMap<string, JobView>>,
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
  const submitted: DependentsFilter['submitted'] = async (intent, result) => {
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
        if (intent.type !== 'delete-job') return result;
        const child = blockingChild(result, intent.name);
        return child === undefined || (await ownNames([child])).has(child) ? result : hiddenChildRefusal(intent.name);
      }
      default:
        return result;
    }
  };
  return { view, submitted };
}
