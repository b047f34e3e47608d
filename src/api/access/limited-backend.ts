/**
 * The cluster as a token with limits sees it: lists hold its jobs alone, and reads and changes of other jobs are refused. All code of
 * operations works on it as on the whole cluster, so none can forget a limit, and a new method of the backend has to say here what it
 * shows.
 */
import type { CodedError } from '../../base/errors.ts';
import { jobsOfWorker, nameableExecutors, workFor } from '../../jobs/node-executors.ts';
import type { JobResult, Submission } from '../../scheduler/state/intent.ts';
import type { TokenLimits } from '../../scheduler/state/records.ts';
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
  /** Also for a name that no job has: whether there is one is nobody else's business. */
  const mustBeNamed = (name: string): void => {
    if (limits.jobs?.some((pattern) => fitsPattern(name, pattern)) === false) throw refuse(`job ${name}`);
  };
  const job: Backend['job'] = async (name) => {
    mustBeNamed(name);
    const found = await whole.job(name);
    if (found !== undefined) mustBeOwn(found.job.job);
    return found;
  };
  /** For what is found by an id, such as a run or a batch: the refusal must not tell the name of the job. */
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
  /** Of things that are about a job. */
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
      // What this server has may be older than the job that is to be changed.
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
      // A job may have been one of others before.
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
    // Of others it is not said whether they are there.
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
      // A worker has an executor for each of its jobs.
      const names = await ownNames(whole, own.fits, [...new Set(page.items.flatMap(jobsOfWorker))]);
      const items = page.items.map((node) => {
        const jobs = jobsOfWorker(node).filter((name) => names.has(name));
        return { ...node, executors: [...nameableExecutors(node), ...jobs.map(workFor)] };
      });
      return { ...page, items };
    },
    // Who asks for these has read the run before.
    output: (execution, bytesMax, search) => whole.output(execution, bytesMax, search),
    outputPart: (node, wanted) => whole.outputPart(node, wanted),
    // These say nothing of a job.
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

/** The job as it is, or as it was when it was deleted. Only its name is left once its versions are gone. */
async function lastVersion(whole: Backend, name: string): Promise<JobMark> {
  const found = (await whole.job(name))?.job ?? (await whole.versions(name)).versions[0];
  return found?.job ?? { name, metadata: null, tags: null };
}

/** Those of the names that are of the token's jobs. Jobs that are no more are left out. */
async function ownNames(
  whole: Backend,
  isOwn: (job: JobMark) => boolean,
  names: readonly string[],
): Promise<ReadonlySet<string>> {
  const found = await Promise.all(names.map((name) => whole.job(name)));
  return new Set(found.flatMap((one) => (one !== undefined && isOwn(one.job.job) ? [one.job.job.name] : [])));
}

/** Jobs are read one question after another; all that changes meanwhile is the next one. */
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
  // Nobody can say any more whose job it was that is gone: whoever shows jobs loads them anew.
  if (found.includes(undefined)) return 'all';
  return found.flatMap((one) => (one !== undefined && fits(limits, one.job.job) ? [one.job.job.name] : []));
}
