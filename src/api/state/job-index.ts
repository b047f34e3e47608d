/**
 * An in-memory index of all jobs, a few hundred bytes each, for filtering, sorting and counting starts. It is loaded at
 * start-up or on first use; after that, only changed jobs are re-read.
 *
 *   query ──► entries(index) ──► wait for the change feed to reach the index ──► re-read changed jobs
 */
import { type Clock, pauseOn } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { pause } from '../../base/system-clock.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { afterPrefix, keys, prefixOf, rangeOf } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { Changes } from '../../scheduler/storage/changes.ts';
import { scanPage } from '../../store/async-storage.ts';
import type { Row, StorageSnapshot } from '../../store/storage.ts';
import type { ChangeFeed } from './change-feed.ts';
import type { DiskReader } from './disk-reader.ts';
import { type BacklogScope, JobEntries, type JobEntry } from './job-entry.ts';

interface JobIndexOptions {
  readonly reader: DiskReader;
  readonly changes: ChangeFeed;
  readonly clock: Clock;
  /** The Raft log index up to which the change feed has reported changes. */
  readonly notifiedIndex: () => number;
}

/** With more jobs than this, nothing is cached and every query reads them all. */
const CACHED_MAX = 2_000_000;
/**
 * Refresh in the background once this many jobs have changed, so that a query waits at most half a second. A lower
 * threshold would waste CPU on every server during a burst of runs.
 */
const CHANGED_MAX = 20_000;
const JOBS_PER_TURN = 200;
const FEED_WAIT_MS_MAX = 5_000;

export class JobIndex {
  readonly #options: JobIndexOptions;
  #entries: JobEntries;
  readonly #changed = new Set<string>();
  #isStale = true;
  /** Null while not subscribed to the change feed. */
  #stopListening: (() => void) | null = null;
  /** The feed's first notification is "all changed", which would invalidate an earlier scan. */
  #isNotified = false;
  #running: Promise<unknown> = Promise.resolve();
  #isRunning = false;
  #next: Promise<JobEntries> | null = null;
  #isClosed = false;

  constructor(options: JobIndexOptions) {
    this.#options = options;
    this.#entries = new JobEntries(options.reader);
  }

  /** Returns all jobs as of the given applied index or later. */
  async entries(index: number): Promise<Iterable<JobEntry>> {
    return (await this.#current(index)).all.values();
  }

  /** Returns the total backlog of the jobs in a scope, as of the given applied index or later. */
  async backlog(index: number, scope: BacklogScope): Promise<number> {
    return (await this.#current(index)).backlogOf(scope);
  }

  async #current(index: number): Promise<JobEntries> {
    await this.#awaitFeed(index);
    const isFresh = !this.#isStale && !this.#isRunning && this.#changed.size === 0;
    const entries = isFresh ? this.#entries : await this.#refreshed();
    if (entries.all.size > CACHED_MAX) this.#evict();
    return entries;
  }

  /** Stops reading; call before closing the storage. */
  close(): void {
    this.#isClosed = true;
    this.#stopListening?.();
  }

  async #yield(): Promise<void> {
    await pause();
    this.#assertOpen();
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new CodedError('stopped', 'the node stops');
  }

  async #awaitFeed(index: number): Promise<void> {
    const { changes, clock, notifiedIndex } = this.#options;
    this.#stopListening ??= changes.listen((change) => this.#onChanges(change));
    for (let waitedMs = 0; !this.#isNotified || notifiedIndex() < index; waitedMs += 1) {
      if (waitedMs >= FEED_WAIT_MS_MAX)
        throw new CodedError('deadline', 'timed out waiting for the change feed: try again');
      await pauseOn(clock, 1);
    }
  }

  #onChanges({ jobs }: Changes): void {
    this.#isNotified = true;
    if (jobs === 'all') this.#isStale = true;
    else if (!this.#isStale) for (const uid of jobs) this.#changed.add(uid);
    // On failure, the next query retries and reports the error.
    if (this.#changed.size >= CHANGED_MAX && !this.#isRunning) this.#refreshed().catch(() => {});
  }

  #evict(): void {
    this.#stopListening?.();
    this.#stopListening = null;
    this.#isNotified = false;
    this.#isStale = true;
    this.#changed.clear();
    this.#entries = new JobEntries(this.#options.reader);
  }

  /** A refresh in flight may have missed changes, so all waiters share the next one. */
  #refreshed(): Promise<JobEntries> {
    this.#next ??= this.#running.then(() => {
      this.#next = null;
      const refresh = this.#refresh();
      this.#running = refresh.catch(() => {
        this.#isStale = true;
      });
      return refresh;
    });
    return this.#next;
  }

  async #refresh(): Promise<JobEntries> {
    this.#isRunning = true;
    try {
      await this.#awaitReader();
      const changed = [...this.#changed];
      this.#changed.clear();
      if (this.#isStale) await this.#readAll();
      else await this.#readAgain(changed);
      return this.#entries;
    } finally {
      this.#isRunning = false;
    }
  }

  /** After a snapshot, changes may be reported just before the reader sees the new state. */
  async #awaitReader(): Promise<void> {
    const { reader, clock, notifiedIndex } = this.#options;
    const index = notifiedIndex();
    for (let waitedMs = 0; ; waitedMs += 1) {
      this.#assertOpen();
      if ((reader.get(keys.meta)?.appliedIndex ?? 0) >= index) return;
      if (waitedMs >= FEED_WAIT_MS_MAX)
        throw new CodedError('deadline', 'the new state is not readable yet: try again');
      await pauseOn(clock, 1);
    }
  }

  async #readAgain(uids: readonly string[]): Promise<void> {
    for (const [at, uid] of uids.entries()) {
      this.#entries.read(uid);
      if (at % JOBS_PER_TURN === JOBS_PER_TURN - 1) await this.#yield();
    }
  }

  /** A snapshot reuses its iterators. Separate scans would each hold their page until the next full collection. */
  async #readAll(): Promise<void> {
    this.#isStale = false;
    const snapshot = this.#options.reader.snapshot([prefixOf('job'), prefixOf('status')]);
    try {
      this.#entries = await this.#scan(snapshot).finally(() => snapshot.close());
    } catch (error) {
      this.#assertOpen();
      if (!this.#isStale) throw error;
      // The state was replaced during the scan, which closed the old storage.
      await this.#awaitReader();
      await this.#readAll();
    }
  }

  async #scan(snapshot: StorageSnapshot): Promise<JobEntries> {
    const { reader } = this.#options;
    const entries = new JobEntries(reader);
    // Few jobs have queue schedules, so one scan replaces a point read per job.
    const withSchedules = new Set<string>();
    await reader.each('schedules', (_row, key) => void withSchedules.add(afterPrefix(key)));
    this.#assertOpen();
    for (let from = ''; ;) {
      // Both ranges are ordered by UID, and paging is several times faster than point reads.
      const [jobs, statuses] = await Promise.all([page(snapshot, 'job', from), page(snapshot, 'status', from)]);
      this.#assertOpen();
      const statusOf = new Map(statuses.map(({ key, value }) => [afterPrefix(key), value]));
      for (const { key, value } of jobs) {
        from = afterPrefix(key);
        const status = statusOf.get(from);
        const row = decodeRow<JobRow>(value);
        if (status === undefined) entries.read(row.uid);
        else entries.take(row, decodeRow<StatusRow>(status), withSchedules.has(from));
      }
      if (jobs.length < JOBS_PER_TURN) return entries;
      from += '\0';
    }
  }
}

function page(snapshot: StorageSnapshot, kind: 'job' | 'status', from: string): Promise<readonly Row[]> {
  const [prefix, to] = rangeOf(kind);
  return scanPage(snapshot, { from: `${prefix}${from}`, to, limit: JOBS_PER_TURN });
}
