/** Reads jobs as queues, from their counters and the heads of their lanes, and samples them in the background. */

import type { Clock, Timer } from '../../base/clock.ts';
import { pause } from '../../base/system-clock.ts';
import { jobsOfWorker } from '../../jobs/placement/node-executors.ts';
import type { Activity } from '../../scheduler/state/model/activity-rows.ts';
import { jobView } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { scheduleSummary } from '../../scheduler/state/model/schedule-lookup.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { JobView, NodeView, RunView } from '../../scheduler/state/model/views.ts';
import type { Check } from '../health-checks.ts';
import type { JobFilter } from '../jobs/list-jobs.ts';
import { listNodes } from '../runs/list-executions.ts';
import { oldestWaitingRun, oldestWaitMs, oldestWaits, readWaiting } from '../runs/waiting-runs.ts';
import { typesWithoutWorker } from '../runs/waiting-types.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { hasMetadata, hasText, type JobScope } from '../state/job-filters.ts';
import { type Page, selectPage } from '../state/page.ts';
import { type ActivityPeriod, readActivity } from '../state/queue-activity.ts';
import {
  type Flow,
  figuresOf,
  type HistoryPoint,
  type QueueFigures,
  QueueHistory,
  SAMPLE_MS,
  SAMPLED_QUEUES_MAX,
} from './queue-history.ts';

export interface QueueFilter extends JobScope, Pick<JobFilter, 'metadata' | 'text' | 'start'> {
  /** `backlog`: the most unfinished runs first. `oldest`: the longest wait first. */
  readonly sort: 'name' | 'backlog' | 'oldest';
  readonly end: number;
  /** Omits scheduled jobs that are listed only for as long as they have waiting runs or failures. */
  readonly isLasting?: boolean;
  readonly omitsIdleScheduled?: boolean;
  readonly omitsScheduled?: boolean;
  /** The uids of jobs that come before all others, in this order. */
  readonly leading?: readonly string[];
  readonly uids?: ReadonlySet<string>;
}

export interface QueueView {
  readonly job: JobView;
  readonly status: StatusRow;
  readonly figures: QueueFigures;
  /** The run that has waited longest. */
  readonly oldest: RunView | null;
  readonly flow: Flow | null;
  readonly workers: readonly NodeView[];
  /** The types of waiting runs that none of these workers takes, the longest wait first. */
  readonly untakenTypes: readonly string[];
  /** The waiting runs of paused types. */
  readonly pausedRuns?: number;
}

export interface WholeQueueView extends QueueView {
  readonly schedules: number;
  readonly history: readonly HistoryPoint[];
  /** The stored history of the requested period, if any. */
  readonly activity: readonly Activity[];
}

type WorkersByJob = ReadonlyMap<string, readonly NodeView[]>;

const FRESH_NODES_MAX = 1_000;
const SHARED_MS = 5_000;
const ALL = { metadata: {}, text: '', start: 0 };
const LOOKED_UP_MAX = 1_000;
const QUEUES_PER_TURN = 50;
/** Looking for new queues refreshes the job index, which is costly with many busy jobs, so it happens once a minute. */
const SAMPLES_PER_SEARCH = 12;
const LONG_WAIT_MS = 600_000;

export class QueueReader {
  readonly #reader: DiskReader;
  readonly #clock: Clock;
  readonly #history: QueueHistory;
  #timer: Timer | undefined;
  #isClosed = false;
  #waitedMs = 0;
  #workers: { readonly readMs: number; readonly byJob: Promise<WorkersByJob> } | undefined;
  #nodeCount = 0;

  constructor(reader: DiskReader, clock: Clock) {
    this.#reader = reader;
    this.#clock = clock;
    this.#history = new QueueHistory(clock);
  }

  async list(jobs: Iterable<JobEntry>, filter: QueueFilter): Promise<Page<QueueView>> {
    const { items: entries, total } = await this.#select(jobs, filter);
    const workers = entries.length === 0 ? new Map() : await this.#workersByJob();
    const items: QueueView[] = [];
    for (const [at, { uid }] of entries.entries()) {
      const view = await this.#view(uid, workers);
      if (view !== undefined) items.push(view);
      if (at % QUEUES_PER_TURN === QUEUES_PER_TURN - 1) await pause();
    }
    return { items, total };
  }

  async get(uid: string, period?: ActivityPeriod): Promise<WholeQueueView | undefined> {
    const view = await this.#view(uid, await this.#workersByJob());
    const activity = period === undefined ? [] : readActivity(this.#reader, uid, period);
    const schedules = scheduleSummary(this.#reader, uid)?.count ?? 0;
    return view && { ...view, schedules, history: this.#history.points(uid), activity };
  }

  growth(uid: string, spanMs: number): number {
    const figures = this.#figures(uid);
    return figures === undefined ? 0 : this.#history.growth(uid, figures, spanMs);
  }

  /** A health warning if a run has waited long. It names no job, because `/readyz` needs no token. */
  checks(): readonly Check[] {
    if (this.#waitedMs < LONG_WAIT_MS) return [];
    const detail = `a run has been waiting for ${Math.floor(this.#waitedMs / 60_000)} minutes: see carillon queue list`;
    return [{ name: 'backlog', isOk: true, detail }];
  }

  /** Samples the queues until `close`. */
  watch(jobs: () => Promise<Iterable<JobEntry>>, round = 0): void {
    const next = (): void => {
      if (!this.#isClosed)
        this.#timer = this.#clock.after(SAMPLE_MS, () => this.watch(jobs, round + 1), SAMPLE_MS / 10);
    };
    // A failed round leaves a gap. Requests report the same error.
    this.#sample(jobs, round % SAMPLES_PER_SEARCH === 0).then(next, next);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #sample(jobs: () => Promise<Iterable<JobEntry>>, isSearching: boolean): Promise<void> {
    this.#history.sample((uid) => this.#figures(uid));
    if (isSearching || this.#waitedMs >= LONG_WAIT_MS)
      this.#waitedMs = await oldestWaitMs(this.#reader, this.#clock.now());
    if (!isSearching) return;
    const { items } = await this.#select(await jobs(), { ...ALL, sort: 'backlog', end: SAMPLED_QUEUES_MAX });
    this.#history.makeRoom(new Set(items.map(({ uid }) => uid)));
    for (const { uid } of items) {
      const figures = this.#figures(uid);
      if (figures !== undefined) this.#history.track(uid, figures);
    }
  }

  #figures(uid: string): QueueFigures | undefined {
    const status = this.#reader.get(keys.status(uid));
    return status && figuresOf(status);
  }

  async #select(jobs: Iterable<JobEntry>, filter: QueueFilter): Promise<Page<JobEntry>> {
    const { metadata, text, fits, sort, start, end, isLasting = false } = filter;
    const isWanted = (job: JobEntry): boolean =>
      job.queue !== undefined &&
      (job.queue.isLasting || !isLasting) &&
      !(filter.omitsIdleScheduled && job.queue.isScheduled && job.queue.isIdle) &&
      !(filter.omitsScheduled && job.queue.isScheduled) &&
      filter.uids?.has(job.uid) !== false &&
      hasText(job, text) &&
      hasMetadata(job, metadata) &&
      fits?.(job) !== false;
    const all = sort === 'oldest' ? [...jobs].filter(isWanted) : jobs;
    const since = sort === 'oldest' ? await this.#waitingSince(all) : undefined;
    const rankOf = ({ uid, queue }: JobEntry): number =>
      sort === 'backlog' ? -(queue?.unfinished ?? 0) : (since?.get(uid) ?? Number.MAX_SAFE_INTEGER);
    const places = new Map(filter.leading?.map((uid, place) => [uid, place]));
    const placeOf = ({ uid }: JobEntry): number => places.get(uid) ?? places.size;
    const compare = (left: JobEntry, right: JobEntry): number =>
      placeOf(left) - placeOf(right) || rankOf(left) - rankOf(right) || (left.name < right.name ? -1 : 1);
    return selectPage(all, { fits: isWanted, compare, start, end });
  }

  /** One scan of all lanes serves most jobs. Those with runs in no lane are looked up singly, up to a bound. */
  async #waitingSince(jobs: Iterable<JobEntry>): Promise<ReadonlyMap<string, number>> {
    const since = new Map(await oldestWaits(this.#reader, this.#clock.now()));
    const others = [...jobs].filter(({ queue }) => queue?.hasRunsOutsideLanes === true).slice(0, LOOKED_UP_MAX);
    for (const { uid } of others) {
      const sinceMs = (await oldestWaitingRun(this.#reader, uid))?.waitingSinceMs;
      if (sinceMs) since.set(uid, sinceMs);
    }
    return since;
  }

  /** Undefined if the job has been deleted meanwhile. */
  async #view(uid: string, workers: ReadonlyMap<string, readonly NodeView[]>): Promise<QueueView | undefined> {
    const reader = this.#reader;
    const { oldest, types, paused } = await readWaiting(reader, uid);
    const [row, status] = [reader.get(keys.job(uid)), reader.get(keys.status(uid))];
    if (row === undefined || status === undefined) return undefined;
    const figures = figuresOf(status);
    this.#history.track(uid, figures);
    const own = row.job.executor === 'worker' ? (workers.get(row.job.name) ?? []) : [];
    const untakenTypes = typesWithoutWorker(types, row.job.name, own).map(({ type }) => type);
    const measured = this.#history.flow(uid, figures);
    // However fast the backlog has shrunk, the runs that no worker takes will remain.
    const isUntaken = row.job.executor === 'worker' && (own.length === 0 || untakenTypes.length > 0);
    const flow = measured && isUntaken ? { ...measured, drainMs: null } : measured;
    return {
      job: jobView(reader, row),
      status,
      figures,
      oldest,
      flow,
      workers: own,
      untakenTypes,
      ...(paused && { pausedRuns: paused.count }),
    };
  }

  /** With many nodes, requests share a reading for a few seconds. */
  #workersByJob(): Promise<WorkersByJob> {
    const nowMs = this.#clock.monotonic();
    if (this.#workers === undefined || this.#nodeCount <= FRESH_NODES_MAX || nowMs - this.#workers.readMs >= SHARED_MS)
      this.#workers = { readMs: nowMs, byJob: this.#readWorkers() };
    return this.#workers.byJob;
  }

  async #readWorkers(): Promise<WorkersByJob> {
    const nodes = await listNodes(this.#reader, null);
    this.#nodeCount = nodes.length;
    const workers = new Map<string, NodeView[]>();
    for (const node of nodes) {
      for (const job of node.isAlive ? jobsOfWorker(node) : []) workers.getOrInsert(job, []).push(node);
    }
    return workers;
  }
}
