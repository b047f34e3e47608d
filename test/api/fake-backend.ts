/** An in-memory server: jobs and runs in plain maps, with switches that make it slow or failing. */
import { TokenCache } from '../../src/api/access/token-cache.ts';
import type { AuditView } from '../../src/api/audit/list-audit.ts';
import type { Backend, Failed, HealthView, Submitted } from '../../src/api/backend.ts';
import type { KnownServers } from '../../src/api/cluster/reads.ts';
import { API } from '../../src/api/dispatch.ts';
import { RetryReview } from '../../src/api/failures/retry-review.ts';
import type { MissedRange, MissedTimes } from '../../src/api/fires/missed-times.ts';
import type { FailureFilter, FailuresPage } from '../../src/api/jobs/list-failures.ts';
import type { JobFilter } from '../../src/api/jobs/list-jobs.ts';
import type { NotificationView } from '../../src/api/notifications/list-notifications.ts';
import { type ApiContext, CHANGE_STREAMS_MAX, WAITING_REQUESTS_MAX } from '../../src/api/request.ts';
import type { OutputSearch } from '../../src/api/runs/execution-reads.ts';
import { pageOf, sortKeyOf } from '../../src/api/runs/list-executions.ts';
import type { RunFilter, RunsPage } from '../../src/api/runs/list-runs.ts';
import type { ChangeListener } from '../../src/api/state/change-feed.ts';
import type { DiskReader } from '../../src/api/state/disk-reader.ts';
import type { BackupItem } from '../../src/backup/backup-format.ts';
import { noSuch } from '../../src/base/errors.ts';
import { noMetrics, silentLog } from '../../src/base/telemetry.ts';
import type { MembershipAnswer, MembershipRequest } from '../../src/calls/membership-requests.ts';
import { fullJob, jobAtLevel, type ShortJob } from '../../src/jobs/job.ts';
import type { LiveNode } from '../../src/jobs/job-check.ts';
import type { Staleness } from '../../src/jobs/staleness.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import type { FinishedRun, JobResult, Result, Submission } from '../../src/scheduler/state/model/intent.ts';
import type { RecordRow } from '../../src/scheduler/state/model/record-rows.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../../src/scheduler/state/model/settings.ts';
import type { AttemptView, FireView, JobView, NodeView, RunView } from '../../src/scheduler/state/model/views.ts';
import { ALL_CHANGED, NOTHING_CHANGED } from '../../src/scheduler/storage/changes.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { schedules } from '../scheduler/machine.ts';
import { node } from './node-view.ts';
import { attemptView, GROUP, jobView, NOW_MS, runView } from './views.ts';

export { attemptView, GROUP, jobView, NOW_MS, node, runView };

export class FakeBackend implements Backend {
  readonly schedules = schedules;
  readonly stored = new Map<string, JobView>();
  readonly submissions: Submission[] = [];
  readonly finished = new Map<string, FinishedRun>();
  readonly outputs = new Map<string, Uint8Array>();
  /** The output of running attempts. */
  readonly growing = new Map<string, Uint8Array>();
  readonly searches: OutputSearch[] = [];
  level = KNOWN_LEVEL;
  /** Jobs that are being changed concurrently with a list request. */
  readonly busyNames = new Set<string>();
  clusterSettings = DEFAULT_CLUSTER_SETTINGS;
  readonly records = new Map<string, RecordRow<'token'>>();
  fireItems: FireView[] = [];
  readonly missedTimes = new Map<string, MissedTimes>();
  missedRange: MissedRange | undefined;
  nodeItems: NodeView[] = [
    node('n1', 'alpha', { isLeader: true }),
    node('n2', 'beta', { isServer: false, isAlive: false }),
  ];
  /** The running attempts. */
  busyItems: AttemptView[] = [];
  /** If set, submissions return this instead of being applied. */
  answer: Result | Failed | undefined;
  /** Field overrides for the attempts of manual runs, and their number of targets. */
  shape: Partial<AttemptView> = {};
  targets = 1;
  /** If set, a wait ends with this failure instead of the finished run. */
  waitAnswer: Failed | 'gone' | undefined;
  /** While it is set, waiting for a run lasts until it is resolved. */
  gate: Promise<void> | undefined;
  filter: JobFilter | undefined;
  fireRange: Parameters<Backend['fires']['list']>[1] | undefined;
  /** Runs that were waited for, and how long. */
  readonly waits: (readonly [run: string, waitMs: number])[] = [];
  runFilter: RunFilter | undefined;
  /** The run list across all jobs. Undefined simulates an unknown job. */
  listed: RunsPage | undefined = { items: [], next: null };
  failureFilter: FailureFilter | undefined;
  failuresPage: FailuresPage = { items: [], isCut: false };
  /** Notifications whose delivery was abandoned. */
  givenUp: readonly NotificationView[] = [];
  auditItems: readonly AuditView[] = [];
  liveNodes: readonly LiveNode[] = [
    { isServer: true, tags: { my_role: 'web', a: 'b' } },
    { isServer: false, tags: { my_role: 'web', a: 'b' } },
  ];
  knownServers: KnownServers = { known: [], waiting: [], level: { featureLevel: KNOWN_LEVEL } };
  readonly agents = { identities: async () => [], joinTokens: async () => [], joinTokenOf: async () => undefined };
  readonly membershipRequests: MembershipRequest[] = [];
  membershipAnswer: MembershipAnswer = { type: 'failed', code: 'no-leader', message: 'no server leads' };
  readonly listeners = new Set<ChangeListener>();
  stale: Staleness | null = null;
  staleness = async (): Promise<Staleness | null> => this.stale;
  catchUps = 0;
  catchUpFailure: Error | undefined;
  /** Lets a test apply changes that other servers already have. */
  onCatchUp = (): void => {};
  isHealthy = true;
  isLeader = true;
  index = 41;
  failure: Error | undefined;
  waitingCap: Backend['waitingCap'] = async ({ id, max }) => ({ counter: id, ceiling: max, max });

  async membership(request: MembershipRequest): Promise<MembershipAnswer> {
    this.membershipRequests.push(request);
    return this.membershipAnswer;
  }

  async catchUp(): Promise<void> {
    this.catchUps += 1;
    if (this.catchUpFailure !== undefined) throw this.catchUpFailure;
    this.onCatchUp();
  }

  async submit(submission: Submission, waitMs?: number): Promise<Submitted | Failed> {
    if (this.failure !== undefined) throw this.failure;
    this.submissions.push(submission);
    if (this.answer !== undefined) return this.answer;
    const { intent } = submission;
    this.index += 1;
    switch (intent.type) {
      case 'put-job':
        return { type: 'job', ...this.#put(intent.job) };
      case 'put-jobs': {
        const jobs = intent.jobs.map(({ job: definition }): JobResult => {
          if (this.busyNames.has(definition.name)) return { type: 'later' };
          const { job, isNew } = this.#put(definition);
          return { type: 'job', job, change: isNew ? 'created' : 'changed' };
        });
        return { type: 'jobs', jobs };
      }
      case 'stop-run': {
        if (waitMs !== undefined) await this.gate;
        const finished = this.finished.get(intent.run);
        const job = finished && this.stored.get(finished.run.job);
        if (finished === undefined || job === undefined) {
          return { type: 'refused', code: 'not-found', ...noSuch('run', intent.run) };
        }
        return { type: 'run', job, run: finished.run, ...(waitMs === undefined ? {} : { finished }) };
      }
      case 'set-settings':
        this.clusterSettings = { ...this.clusterSettings, ...intent.settings };
        return { type: 'settings', settings: this.clusterSettings };
      case 'set-record': {
        const { kind, name, value, isNew } = intent;
        const isKnown = this.records.has(name);
        if (isNew === true && isKnown) return { type: 'refused', code: 'conflict', message: 'it is there already' };
        if (value === null && !isKnown) return { type: 'refused', code: 'not-found', message: 'it is not there' };
        if (kind !== 'token' || value === null) this.records.delete(name);
        else this.records.set(name, { type: 'record', name, value, createdMs: NOW_MS, modifiedMs: NOW_MS });
        for (const listener of this.listeners) listener({ ...NOTHING_CHANGED, cluster: true }, this.index);
        return { type: 'record' };
      }
      case 'note':
      case 'note-attention':
      case 'note-problem':
      case 'report-incidents':
      case 'note-deliveries':
      case 'stage-payload':
      case 'note-stream':
      case 'settle-ranges':
      case 'discard-upload':
      case 'save-checkpoint':
        return { type: 'noted' };
      case 'note-results':
        return {
          type: 'jobs',
          jobs: intent.results.map(({ name }): JobResult => {
            const job = this.stored.get(name);
            if (job !== undefined) return { type: 'job', job, change: 'changed' };
            return { type: 'refused', code: 'not-found', ...noSuch('job', name) };
          }),
        };
      case 'drain-node':
      case 'undrain-node':
      case 'set-pause':
      case 'set-limit':
      case 'restore':
      case 'restore-runs':
      case 'start-backfill':
      case 'cancel-backfill':
      case 'resume-backfill':
      case 'change-agents':
      case 'cancel-workflow':
      case 'retry-workflow':
      case 'mark-step':
        return { type: 'refused', code: 'invalid', message: 'not here' };
      default: {
        const job = this.stored.get(intent.name);
        if (job === undefined) return { type: 'refused', code: 'not-found', ...noSuch('job', intent.name) };
        if (intent.type === 'delete-job') this.stored.delete(intent.name);
        if (intent.type === 'run-jobs' && intent.events !== undefined)
          return { type: 'runs', batch: '', runs: intent.events.map(() => ({ type: 'run', run: this.#run(job) })) };
        if (intent.type === 'run-job') {
          const run = this.#run(job);
          if (waitMs === undefined) return { type: 'run', job, run };
          await this.gate;
          if (this.waitAnswer !== undefined && this.waitAnswer !== 'gone') return { type: 'run', job, run };
          const finished = this.waitAnswer === 'gone' ? null : (this.finished.get(run.id) ?? null);
          return { type: 'run', job, run, finished };
        }
        const disabled = (intent.type === 'toggle-job' ? intent.disabled : undefined) ?? !job.job.disabled;
        const toggled = { ...job, job: { ...job.job, disabled } };
        if (intent.type === 'toggle-job') this.stored.set(intent.name, toggled);
        return { type: 'job', job: intent.type === 'toggle-job' ? toggled : job, isNew: false };
      }
    }
  }

  #put(definition: ShortJob): { readonly job: JobView; readonly isNew: boolean } {
    const isNew = !this.stored.has(definition.name);
    const job: JobView = {
      ...jobView(definition.name),
      job: fullJob(jobAtLevel(definition, this.level)),
      modifiedIndex: this.index,
    };
    this.stored.set(definition.name, job);
    return { job, isNew };
  }

  isLeading(): boolean {
    return this.isLeader;
  }

  readonly jobs: Backend['jobs'] = {
    get: async (name) => {
      if (this.failure !== undefined) throw this.failure;
      const job = this.stored.get(name);
      return job === undefined ? undefined : { job, index: this.index };
    },
    contents: async (name) =>
      this.stored.get(name) && {
        activeRuns: 0,
        finishedRuns: 0,
        keptFailures: 0,
        schedules: 0,
        backlog: { waiting: 0, delayed: 0, retrying: 0, running: 0 },
        index: this.index,
      },
    toRun: async (name, isNewest) => {
      if (isNewest) await this.catchUp();
      return (await this.jobs.get(name))?.job;
    },
    cached: () => undefined,
    lookup: () => async (name) => ({
      job: this.stored.get(name)?.job ?? null,
      cluster: { settings: await this.cluster.settings(), featureLevel: this.cluster.facts().level },
    }),
    list: async (filter) => {
      this.filter = filter;
      const items = [...this.stored.values()].filter(({ job }) => filter.fits?.(job) !== false);
      return { items: items.slice(filter.start, filter.end ?? undefined), total: items.length, index: this.index };
    },
    failures: async (filter) => {
      this.failureFilter = filter;
      return { ...this.failuresPage, index: this.index };
    },
    subjectsIndex: () => this.index,
    restoredMs: () => 0,
    natsJobs: async () => [],
    subjects: async () =>
      new Map([...this.stored.values()].flatMap(({ job }) => (job.natsSubjects ?? []).map((one) => [one, [job.name]]))),
  };

  readonly runs: Backend['runs'] = {
    batch: async () => undefined,
    get: async (run) => {
      const finishedRun = this.finished.get(run);
      return finishedRun && { ...finishedRun, index: this.index };
    },
    untilEnded: async (run, waitMs) => {
      this.waits.push([run, waitMs]);
      await this.gate;
      return undefined;
    },
    list: async (filter) => {
      this.runFilter = filter;
      return this.listed && { ...this.listed, index: this.index };
    },
    payloadParts: async () => undefined,
    mayHaveDropped: async () => false,
    jobOfExpired: async () => undefined,
    ofJob: async (job) =>
      this.stored.has(job) ? this.#page([...this.finished.values()].map((finishedRun) => finishedRun.run)) : undefined,
    blocker: () => null,
    storedPayload: () => undefined,
  };

  readonly executions: Backend['executions'] = {
    list: async (job, order) => {
      if (!this.stored.has(job)) return undefined;
      const views = [...this.finished.values()].flatMap((finishedRun) => finishedRun.executions);
      const items = pageOf(views, order, (view) => sortKeyOf(order.sort, view.attempt, () => view));
      return { items, total: views.length, index: this.index };
    },
    get: async (_job, execution) => {
      const views = [...this.finished.values()].flatMap((finishedRun) => finishedRun.executions);
      const found = views.find((view) => view.id === execution);
      return found && { ...found, index: this.index };
    },
    output: async (execution, bytesMax, search) => {
      this.searches.push(search);
      const bytes = this.outputs.get(execution);
      return bytes?.subarray(Math.max(0, bytes.byteLength - bytesMax));
    },
    outputPart: async (_node, { execution, from, bytesMax }) => {
      const written = this.growing.get(execution);
      if (written === undefined) return null;
      return { from, bytes: written.subarray(from, from + bytesMax), writtenBytes: written.length };
    },
    active: async () => this.#page(this.busyItems),
  };

  readonly fires: Backend['fires'] = {
    at: async (_job, atMs) => {
      const noRun = { reason: '', run: null, previousMs: null, nextMs: null } as const;
      return { atMs, outcome: 'not-due', ...noRun, index: this.index };
    },
    list: async (job, range) => {
      this.fireRange = range;
      return this.stored.has(job) ? { ...this.#page(this.fireItems), next: 'c2' as string | null } : undefined;
    },
    missed: async (job, range) => {
      this.missedRange = range;
      const others = { paused: 0, restored: 0, skipped: 0 };
      const noMissedTimes = { stretches: [], times: [], others, lackingParents: [] };
      return this.stored.has(job) ? { ...(this.missedTimes.get(job) ?? noMissedTimes), index: this.index } : undefined;
    },
    starts: async ({ steps }) => ({ counts: Array.from({ length: steps }, (_, step) => step), index: this.index }),
    upcoming: async () => ({ items: [], total: 0, delayed: [], notShown: [], index: this.index }),
    ended: async ({ steps }) => Array.from({ length: steps }, (_, step) => ({ succeeded: step, failed: 1 })),
  };

  readonly failures: Backend['failures'] = { retrying: async () => undefined, kept: async () => undefined };
  readonly queues: Backend['queues'] = { get: async () => undefined, list: async () => this.#page([]) };
  readonly queueSchedules: Backend['queueSchedules'] = { of: async () => undefined };

  readonly selection: Backend['selection'] = {
    scan: async () => undefined,
    review: (nowMs, options) => new RetryReview({ get: () => undefined } as unknown as DiskReader, nowMs, options),
  };

  readonly statistics: Backend['statistics'] = {
    ofJob: async () => undefined,
    rank: async () => this.#page([]),
    dropped: async () => undefined,
  };

  readonly audit: Backend['audit'] = {
    list: async () => {
      const newest = { change: 0, run: 0, refusal: 0 };
      return { items: this.auditItems, next: null, newest, index: this.index };
    },
    deletedJobs: async () => ({ items: [], next: null, index: this.index }),
    versions: async (job) => {
      const view = this.stored.get(job);
      const current = view && { index: view.modifiedIndex, atMs: NOW_MS, job: view.job, isCurrent: true };
      return { versions: current === undefined ? [] : [current], index: this.index };
    },
  };

  readonly notifications: Backend['notifications'] = {
    list: async ({ isGivenUp }) => this.#page(isGivenUp ? this.givenUp : []),
    receivers: async () => [],
    dismissedMs: async () => 0,
  };
  readonly tokens: Backend['tokens'] = { recordsIndex: () => this.index, list: async () => [...this.records.values()] };
  readonly secrets: Backend['secrets'] = { list: async () => [], users: async () => new Map(), has: () => false };
  readonly calendars: Backend['calendars'] = { list: async () => [] };

  readonly cluster: Backend['cluster'] = {
    limits: async () => ({ limits: [], index: this.index }),
    servers: async () => this.knownServers,
    settings: async () => this.clusterSettings,
    serverLevels: () => [],
    storedLimits: () => [],
    loggedMs: () => 0,
    members: async () => this.#page(this.nodeItems),
    facts: () => {
      const { level, liveNodes: nodes } = this;
      const executors = nodes.flatMap(({ executors: nodeExecutors = [] }) => nodeExecutors);
      return { cluster: 'dev', defaultZone: 'UTC', defaultTargets: 'all', nodes, executors, level } as const;
    },
  };

  readonly attention: Backend['attention'] = {
    list: async () => ({ items: [], all: [], causes: [], total: 0, jobs: 0, acknowledged: 0, index: 0 }),
    neededAgents: async () => [],
    ofJobs: async () => ({ problems: [], index: 0 }),
  };

  backfills: Backend['backfills'] = {
    overlaps: async () => [],
    reruns: async () => ({ count: 0, unknown: 0, doneTimes: [] }),
    hasDroppedRuns: async () => false,
    skippingJobs: async () => [],
    list: async () => ({ items: [], next: null, index: this.index }),
    get: async () => undefined,
  };

  workflows: Backend['workflows'] = {
    list: async () => ({ items: [], next: null, index: this.index }),
    get: async () => undefined,
    affectedBy: async () => ({ jobs: [] }),
    job: async (name) => this.stored.get(name)?.job,
    reviewRetry: async () => ({ steps: 0 }),
    fedJoinWarnings: async () => [],
    repeatsJoin: async () => false,
    owesJoin: async () => false,
    recentSteps: async () => [],
  };

  backupItems: readonly BackupItem[] = [];

  async backup(): ReturnType<Backend['backup']> {
    if (this.failure !== undefined) throw this.failure;
    const items = this.backupItems;
    return (async function* () {
      yield items;
    })();
  }

  listen(listener: ChangeListener) {
    this.listeners.add(listener);
    listener(ALL_CHANGED, this.index);
    return () => void this.listeners.delete(listener);
  }

  async health(): Promise<HealthView> {
    const isOk = this.isHealthy;
    return {
      isLeader: this.isLeader,
      leader: isOk ? { node: 'n1', name: 'alpha' } : null,
      term: 3,
      appliedIndex: this.index,
      commitIndex: this.index,
      checks: [
        { name: 'leader', isOk, detail: isOk ? '' : 'no leader for 6 s' },
        { name: 'storage', isOk: true, detail: '' },
      ],
    };
  }

  async metrics() {
    return '# HELP carillon_jobs Jobs.\n# TYPE carillon_jobs gauge\ncarillon_jobs 1\n';
  }

  #run(job: JobView): RunView {
    const ordinal = this.finished.size;
    const id = `${job.uid}-hrun${ordinal}`;
    const executions = Array.from({ length: this.targets }, (_, target) =>
      attemptView(`${id}-${target}-1`, { run: id, job: job.job.name, nodeName: `node${target}`, ...this.shape }),
    );
    const state = executions.every((view) => view.state === 'succeeded') ? 'succeeded' : 'failed';
    const run = runView(id, { job: job.job.name, state });
    const updatedJob = { ...job, successCount: job.successCount + (state === 'succeeded' ? 1 : 0) };
    this.finished.set(id, { run, executions, job: updatedJob });
    return { ...run, state: 'running', phase: 'running', finishedMs: null };
  }

  #page<Item>(items: readonly Item[]) {
    return { items, total: items.length, index: this.index };
  }
}

export function fakeContext(backend: FakeBackend, changes: Partial<ApiContext> = {}): ApiContext {
  let requests = 0;
  return {
    operations: API,
    version: '0.0.0',
    backend,
    clock: new VirtualClock(NOW_MS),
    zones: schedules.zones,
    executors: ['shell', 'http', 'function'],
    log: silentLog,
    metrics: noMetrics,
    workers: null,
    messages: {
      test: async (job) => [{ receiver: job?.job.name ?? 'all', error: null }],
      receivers: () => ['ops'],
      load: async () => {},
      isInSettings: (name) => name === 'ops',
      recipients: () => ['ops'],
      hasMail: () => false,
      hasMailSettings: () => false,
      unreported: () => [],
    },
    access: { tokens: new TokenCache(backend), apiToken: null, natsRole: 'admin' },
    refused: () => {},
    deliveries: { add: () => {} },
    firstSettings: { defaultTargets: 'all' },
    leave: () => {},
    makeRequestId: () => `made-${++requests}`,
    waiting: { count: 0, countMax: WAITING_REQUESTS_MAX },
    diskUsage: async () => ({ server: 's1', free_bytes: 5e9, remaining_seconds: null, parts: [], jobs: [] }),
    listening: { count: 0, countMax: CHANGE_STREAMS_MAX },
    ...changes,
  };
}
