/**
 * Wraps the backend for a scoped token: lists contain only its jobs, and reads and writes of other jobs are denied.
 * Handlers use it like the full backend, so none can forget a check, and every new backend method must be handled here.
 */
import type { CodedError } from '../../base/errors.ts';
import { jobsOfWorker, nameableExecutors, workFor } from '../../jobs/node-executors.ts';
import type { JobResult, Submission } from '../../scheduler/state/intent.ts';
import type { TokenLimits } from '../../scheduler/state/record-rows.ts';
import { type Changes, isNothing, joinChanges, NOTHING_CHANGED } from '../../scheduler/storage/changes.ts';
import type { Backend, Submitted } from '../backend/backend.ts';
import type { ChangeListener } from '../backend/change-feed.ts';
import type { JobMark } from '../backend/list-jobs.ts';
import { judged, judgedList } from './limited-writes.ts';
import { fits, fitsPattern, fitsSecret } from './limits.ts';
import { withOwnChildren } from './own-children.ts';

export function limitedBackend(
  whole: Backend,
  limits: TokenLimits,
  refuse: (what: string, why?: string) => CodedError,
): Backend {
  const own = { fits: (job: JobMark) => fits(limits, job) };
  const mustBeOwn = (job: JobMark): void => {
    if (!own.fits(job)) throw refuse(`job ${job.name}`);
  };
  /** Checks the name even if no such job exists, so that the response does not reveal whether it does. */
  const mustBeNamed = (name: string): void => {
    if (limits.jobs?.some((pattern) => fitsPattern(name, pattern)) === false) throw refuse(`job ${name}`);
  };
  const job: Backend['job'] = async (name) => {
    mustBeNamed(name);
    const found = await whole.job(name);
    if (found !== undefined) mustBeOwn(found.job.job);
    return found;
  };
  /** For lookups by ID, such as runs and batches. The error must not reveal the job's name. */
  const mustBelong = (mark: JobMark, what: string): void => {
    if (!own.fits(mark)) throw refuse(`job *** (of ${what})`);
  };
  const { view, submitted } = withOwnChildren((names) => ownNames(whole, own.fits, names));
  const ofOwn =
    <Rest extends readonly unknown[], Answer>(read: (name: string, ...rest: Rest) => Promise<Answer>) =>
    async (name: string, ...rest: Rest): Promise<Answer> => {
      await job(name);
      return read(name, ...rest);
    };
  const onlyOwn = async <Item>(items: readonly Item[], jobOf: (item: Item) => string): Promise<readonly Item[]> => {
    const names = await ownNames(whole, own.fits, [...new Set(items.map(jobOf))]);
    return items.filter((item) => names.has(jobOf(item)));
  };
  const backend: Backend = {
    async job(name) {
      const found = await job(name);
      return found && { ...found, job: await view(found.job) };
    },
    async jobToRun(name, isNewest) {
      mustBeNamed(name);
      const found = await whole.jobToRun(name, isNewest);
      if (found !== undefined) mustBeOwn(found.job);
      return found;
    },
    async jobs(filter) {
      const page = await whole.jobs({ ...filter, ...own });
      return { ...page, items: await Promise.all(page.items.map(view)) };
    },
    async run(run) {
      const found = await whole.run(run);
      if (found !== undefined) mustBelong(await lastVersion(whole, found.run.job), `run ${found.run.id}`);
      return found;
    },
    async allRuns(filter) {
      if (filter.job !== null) await job(filter.job);
      return whole.allRuns({ ...filter, ...own });
    },
    failures: (filter) => whole.failures({ ...filter, ...own }),
    ended: (range) => whole.ended({ ...range, ...own }),
    starts: (range, nowMs) => whole.starts({ ...range, ...own }, nowMs),
    runs: ofOwn((name) => whole.runs(name)),
    executions: ofOwn((name, order) => whole.executions(name, order)),
    execution: ofOwn((name, execution) => whole.execution(name, execution)),
    fires: ofOwn((name, range) => whole.fires(name, range)),
    missed: ofOwn((name, range) => whole.missed(name, range)),
    nominalTime: ofOwn((name, atMs) => whole.nominalTime(name, atMs)),
    async busy() {
      const page = await whole.busy();
      const items = await onlyOwn(page.items, (item) => item.job);
      return { ...page, items, total: items.length };
    },
    async messages(filter) {
      const page = await whole.messages({ ...filter, limit: MESSAGES_MAX });
      const items = await onlyOwn(page.items, (item) => item.job);
      return { ...page, items: items.slice(0, filter.limit), total: items.length };
    },
    listen: (listener) => listenToOwn(whole, limits, listener),
    async submit(submission, waitMs) {
      const { intent } = submission;
      // This server's copy of the job may be stale.
      await whole.catchUp();
      if (intent.type === 'put-jobs') return submitted(await putOwn(submission, intent.jobs));
      const allowed = await judged({ backend, limits, refuse }, intent);
      return submitted(await whole.submit({ ...submission, intent: allowed }, waitMs));
    },
    async membership(request) {
      if (request.type !== 'status') throw refuse('the servers');
      return whole.membership(request);
    },
    async audit(filter) {
      const page = await whole.audit(filter);
      const items = await onlyOwn(page.items, ({ about }) => about);
      // An earlier version of the job may be outside the scope.
      return {
        ...page,
        items: items.filter(({ versions = [] }) => versions.every((version) => own.fits(version.job))),
      };
    },
    async versions(name) {
      await job(name);
      const found = await whole.versions(name);
      return { ...found, versions: found.versions.filter((version) => own.fits(version.job)) };
    },
    backup: async () => {
      throw refuse('the whole cluster');
    },
    secrets: async () => (await whole.secrets()).filter(({ name }) => fitsSecret(limits, name)),
    // Do not reveal whether out-of-scope secrets exist.
    hasSecret: (name) => !fitsSecret(limits, name) || whole.hasSecret(name),
    tokens: async () => [],
    recordsIndex: () => 0,
    subjectsIndex: () => 0,
    subjects: async () => new Map(),
    async batch(id) {
      const found = await whole.batch(id);
      if (found !== undefined) mustBelong(await lastVersion(whole, found.job), `batch ${id}`);
      return found;
    },
    async untilEnded(run, waitMs) {
      const found = await whole.untilEnded(run, waitMs);
      if (found !== undefined) mustBelong(found.job.job, `run ${found.run.id}`);
      return found;
    },
    async members() {
      const page = await whole.members();
      // A worker's executors include one per job, which would reveal job names.
      const names = await ownNames(whole, own.fits, [...new Set(page.items.flatMap(jobsOfWorker))]);
      const items = page.items.map((node) => {
        const jobs = jobsOfWorker(node).filter((name) => names.has(name));
        return { ...node, executors: [...nameableExecutors(node), ...jobs.map(workFor)] };
      });
      return { ...page, items };
    },
    // Handlers read the run first, which checks the scope.
    output: (execution, bytesMax, search) => whole.output(execution, bytesMax, search),
    outputPart: (node, wanted) => whole.outputPart(node, wanted),
    // These reveal nothing about jobs.
    settings: () => whole.settings(),
    storedLimits: () => whole.storedLimits(),
    limits: () => whole.limits(),
    schedules: whole.schedules,
    calendars: () => whole.calendars(),
    servers: () => whole.servers(),
    staleness: () => whole.staleness(),
    catchUp: () => whole.catchUp(),
    health: () => whole.health(),
    metrics: () => whole.metrics(),
    facts: () => whole.facts(),
  };

  async function putOwn(
    submission: Submission,
    jobs: Parameters<typeof judgedList>[1],
  ): Promise<Submitted | Awaited<ReturnType<Backend['submit']>>> {
    const { left, refusals } = await judgedList({ backend, limits, refuse }, jobs);
    const answer =
      left.length === 0
        ? ({ type: 'jobs', jobs: [] } as const)
        : await whole.submit({ ...submission, intent: { type: 'put-jobs', jobs: left } });
    if (answer.type !== 'jobs') return answer;
    const put = answer.jobs.values();
    return { ...answer, jobs: jobs.map((_, place) => refusals.get(place) ?? (put.next().value as JobResult)) };
  }

  return backend;
}

const MESSAGES_MAX = 1_000;

/** The current job, or its last version if it was deleted. Once the versions are pruned, only the name remains. */
async function lastVersion(whole: Backend, name: string): Promise<JobMark> {
  const found = (await whole.job(name))?.job ?? (await whole.versions(name)).versions[0];
  return found?.job ?? { name, metadata: null, tags: null };
}

/** Filters the names to existing jobs in the token's scope. */
async function ownNames(
  whole: Backend,
  isOwn: (job: JobMark) => boolean,
  names: readonly string[],
): Promise<ReadonlySet<string>> {
  const found = await Promise.all(names.map((name) => whole.job(name)));
  return new Set(found.flatMap((one) => (one !== undefined && isOwn(one.job.job) ? [one.job.job.name] : [])));
}

/** Filters one batch of changes at a time; changes that arrive meanwhile form the next batch. */
function listenToOwn(whole: Backend, limits: TokenLimits, listener: ChangeListener): () => void {
  let pending = NOTHING_CHANGED;
  let index = 0;
  let [isOver, isTelling] = [false, false];
  const tell = async (): Promise<void> => {
    isTelling = true;
    while (!isOver && !isNothing(pending)) {
      const changes = pending;
      pending = NOTHING_CHANGED;
      const own: Changes = { ...changes, jobs: await ownChanges(whole, limits, changes.jobs) };
      if (!isOver && !isNothing(own)) listener(own, index);
    }
    isTelling = false;
  };
  const end = whole.listen((changes, shownIndex) => {
    pending = joinChanges(pending, changes);
    index = shownIndex;
    if (!isTelling) void tell();
  });
  return () => {
    isOver = true;
    end();
  };
}

async function ownChanges(whole: Backend, limits: TokenLimits, jobs: Changes['jobs']): Promise<Changes['jobs']> {
  if (jobs === 'all') return jobs;
  const found = await Promise.all(jobs.map((name) => whole.job(name).catch(() => undefined)));
  // A deleted job's scope is unknown, so make the client reload everything.
  if (found.includes(undefined)) return 'all';
  return found.flatMap((one) => (one !== undefined && fits(limits, one.job.job) ? [one.job.job.name] : []));
}
