/**
 * One bounded step of a scan. Jobs go by name, and a job's runs by row key, which is by age within each cause. A run
 * keeps its key in every phase, and as a kept failure, so it is examined once, however busy its queue is.
 */

import { pause } from '../../base/system-clock.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import { groupOf } from '../../scheduler/state/core/apply-context.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { attemptOf } from '../../scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';
import { NEW_STATUS, type StatusRow } from '../../scheduler/state/model/status-row.ts';
import { failurePosition, keptRuns } from '../failures/kept-failures.ts';
import { matchesRun, type Visibility } from '../runs/run-fields.ts';
import type { ScanCursor, ScanStart } from '../runs/scan-cursor.ts';
import type { RunSelector } from '../runs/selector.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';
import type { JobScope } from '../state/job-filters.ts';
import { candidatesOf, planScan } from './candidates.ts';
import { duePosition, runOfTimer, timerPages } from './due-order.ts';
import { queuePosition, rankingOf, runsInQueue } from './queue-order.ts';
import { type ScanSources, type TextHit, TextSearch } from './text-search.ts';

export interface ScanQuery extends JobScope {
  readonly selector: RunSelector;
  readonly visible: Visibility;
  readonly cursor: ScanCursor | null;
  /** See `ScanStart`. */
  readonly nowMs: number;
  readonly timeoutMs: number;
  /** An unknown job has no runs, and is no error. */
  readonly allowsUnknownJob?: boolean;
  /** Must be the same in all steps of a scan. Default: `newest`. */
  readonly order?: ScanOrder;
  /** For one job in the order `queue`: how many waiting runs the first step passes over, without reading them. */
  readonly skip?: number;
  /** Receives each matching run. Returns false to end the step after it. */
  readonly visit: (match: Match) => boolean;
}

/**
 * `due` visits only delayed and retrying runs, the earliest first. `failure` visits only kept failures, in the order in
 * which they failed, and tests only the `FAILURE_FIELDS`. `queue` visits only waiting runs, the next to start first.
 */
export type ScanOrder = 'newest' | 'oldest' | 'due' | 'failure' | 'queue';

export type ScannedJob = Pick<JobEntry, 'uid' | 'name' | 'metadata'>;

export interface Match {
  readonly row: RunRow;
  readonly job: ScannedJob;
  /** Present if the selector has a text. */
  readonly hit: TextHit | undefined;
  /** For the run's other rows. It is not restricted to the token's scope. */
  readonly reader: DiskReader;
  /** Returns the cursor that visits this run again. */
  readonly cursor: () => ScanCursor;
}

export interface ScanProgress {
  readonly next: ScanCursor | null;
  readonly scanned: number;
  readonly total: number | null;
  readonly skippedPayloads: number;
  readonly partialOutputs: number;
  /** With `allowsUnknownJob`: the selector's job, if it does not exist. */
  readonly unknownJob?: string | undefined;
}

type AttemptPosition = Pick<ScanCursor, 'ordinal' | 'attempt'>;

export const JOBS_PER_STEP = 1_000;
const TURN_MS = 3;
const ROWS_PER_READ = 500;
/** A row can hold a payload of 64 KiB, and a step that ends early discards the rest of its read. */
const BYTES_PER_READ = 1024 * 1024;
const RUN_START: AttemptPosition = { ordinal: 0, attempt: 0 };

export class ScanStep {
  readonly #sources: ScanSources;
  readonly #query: ScanQuery;
  readonly #search: TextSearch | undefined;
  readonly #start: ScanStart;
  readonly #loggedMs: number;
  #startedMs: number;
  #pausedMs: number;
  #scanned = 0;
  /** Set only after some work, so that every step advances the cursor. */
  #isOver = false;

  constructor(sources: ScanSources, query: ScanQuery) {
    const { selector, visible, cursor, nowMs } = query;
    this.#sources = sources;
    this.#query = query;
    this.#search = selector.text === undefined ? undefined : new TextSearch(sources, selector.text, visible);
    this.#loggedMs = this.#readLoggedMs();
    this.#start = { nowMs, loggedMs: cursor?.start?.loggedMs ?? this.#loggedMs, group: '' };
    this.#startedMs = sources.clock.monotonic();
    this.#pausedMs = this.#startedMs;
  }

  /** `jobs` are sorted by name, and start at the cursor. */
  async run(jobs: readonly ScannedJob[]): Promise<ScanProgress> {
    const { cursor, selector } = this.#query;
    const rowsOf = ({ uid }: ScannedJob): number =>
      planScan(this.#sources.reader.get(keys.status(uid)) ?? NEW_STATUS, selector).rows;
    const total = !cursor?.job && jobs.length <= JOBS_PER_STEP ? jobs.reduce((sum, job) => sum + rowsOf(job), 0) : null;
    let next: ScanCursor | null = null;
    for (const [at, job] of jobs.entries()) {
      const from =
        cursor?.job === job.name ? cursor : { job: job.name, run: '', ...RUN_START, timeouts: 0, start: this.#start };
      next = this.#isOver || at === JOBS_PER_STEP ? from : await this.#scanJob(job, from);
      if (next !== null) break;
      if (this.#isTurnOver()) await this.#pause();
    }
    const { skippedPayloads = 0, partialOutputs = 0 } = this.#search ?? {};
    return { next, scanned: this.#scanned, total, skippedPayloads, partialOutputs };
  }

  /** Returns where to continue, or null at the end of the job. */
  async #scanJob(job: ScannedJob, from: ScanCursor): Promise<ScanCursor | null> {
    const [{ reader }, { selector, visible, order, visit }, search] = [this.#sources, this.#query, this.#search];
    const status = reader.get(keys.status(job.uid));
    if (status === undefined) return null;
    const start = {
      ...this.#start,
      group: from.start?.group || groupOf({ createdMs: status.groupMs, ordinal: status.groupOrdinal }),
    };
    const keyOf = this.#positionsIn(job.uid);
    const cursorAt = (row: RunRow, position = RUN_START): ScanCursor => ({
      ...{ job: job.name, run: keyOf(row), ordinal: position.ordinal, attempt: position.attempt },
      ...{ timeouts: search?.timeouts ?? 0, start },
    });
    if (search !== undefined) search.timeouts = from.timeouts;
    for await (const rows of this.#pages(job.uid, status, from.run))
      for (const row of rows) {
        if (row === undefined) {
          if (this.#isTurnOver()) await this.#pause();
          continue;
        }
        if (this.#isOver) return cursorAt(row);
        if (!this.#isNew(row, start) && (order === 'failure' || matchesRun(reader, row, selector, visible))) {
          const hit = search && (await this.#findText(search, row, keyOf(row) === from.run ? from : RUN_START));
          if (hit !== undefined && 'ordinal' in hit) return cursorAt(row, hit);
          const isMatch = search === undefined || hit !== undefined;
          if (isMatch && !visit({ row, job, hit, reader, cursor: () => cursorAt(row) })) this.#isOver = true;
        }
        this.#scanned += 1;
        if (this.#isTurnOver()) await this.#pause();
      }
    return null;
  }

  #positionsIn(uid: string): (row: RunRow) => string {
    const { order } = this.#query;
    if (order !== 'queue') return order === 'due' ? duePosition : order === 'failure' ? failurePosition : keyPosition;
    const ranking = rankingOf(this.#sources.reader, uid);
    return (row) => queuePosition(ranking, row);
  }

  /** Yields the rows from the key `first` on. They are decoded one by one, so that the caller can pause between them. */
  async *#pages(uid: string, status: StatusRow, first: string): AsyncIterable<Iterable<RunRow | undefined>> {
    const [{ reader }, { selector, order }] = [this.#sources, this.#query];
    if (order === 'failure') return yield* keptRuns(reader, uid, status, selector, first);
    if (order === 'queue') {
      const skip = first === '' ? this.#query.skip : 0;
      const rows = await runsInQueue(reader, uid, selector, { first, startMs: this.#start.loggedMs, skip });
      // Each step opens all lanes again.
      if (first !== '') this.#startedMs = this.#sources.clock.monotonic();
      return yield rows;
    }
    if (order === 'due') {
      for (const entries of timerPages(reader, uid, first)) {
        yield readEach(entries, (entry) => runOfTimer(reader, entry, this.#start.loggedMs));
        // A page may hold only the timers of keys.
        await this.#pause();
      }
      return;
    }
    const isOldestFirst = order === 'oldest';
    const [low, high] = isOldestFirst ? [first, '~'] : ['', first || '~'];
    const candidates = (await candidatesOf(reader, uid, status, selector))?.filter((key) => key >= low && key <= high);
    // Each step of a job repeats that search. If it used up their time, they would advance by only one run.
    if (first !== '') this.#startedMs = this.#sources.clock.monotonic();
    if (candidates !== undefined)
      return yield readEach(isOldestFirst ? candidates : candidates.reverse(), (key) => reader.get(keys.run(uid, key)));
    for await (const rows of reader.pages(
      keys.run(uid, low),
      `${keys.run(uid, high)}\0`,
      ROWS_PER_READ,
      !isOldestFirst,
      BYTES_PER_READ,
    ))
      yield readEach(rows, ({ value }) => decodeRow<RunRow>(value));
  }

  /** Whether the run was created after the scan began or, in the order `failure`, has failed since then. */
  #isNew({ createdMs, finishedMs = 0, group }: RunRow, start: ScanStart): boolean {
    if (this.#query.order === 'failure' && this.#isAfter(finishedMs, start)) return true;
    if (createdMs < start.loggedMs) return false;
    return BigInt(group) > BigInt(start.group) || this.#isAfter(createdMs, start);
  }

  /** A time after that of the log is from before a clock reset. */
  #isAfter(atMs: number, start: ScanStart): boolean {
    return atMs > start.loggedMs && (atMs <= this.#loggedMs || atMs <= this.#readLoggedMs());
  }

  #readLoggedMs(): number {
    return this.#sources.reader.get(keys.meta)?.loggedMs ?? 0;
  }

  /** Returns a position if the step ends within the run, which may have thousands of attempts. */
  async #findText(
    search: TextSearch,
    row: RunRow,
    from: AttemptPosition,
  ): Promise<TextHit | AttemptPosition | undefined> {
    const inRequest = from.attempt === 0 ? search.inRequest(row) : undefined;
    if (inRequest !== undefined) return inRequest;
    for (let { ordinal } = from; ordinal < row.targets; ordinal += 1)
      for (let attempt = (ordinal === from.ordinal && from.attempt) || 1; attempt <= row.attempts; attempt += 1) {
        if (this.#isOver) return { ordinal, attempt };
        const execution = attemptOf(this.#sources.reader, row, ordinal, attempt);
        if (execution === undefined || execution.state === 'assigned') break;
        const hit = await search.inAttempt(row, execution);
        if (hit !== undefined) return { field: hit.field, attempt, excerpt: hit.excerpt };
        if (this.#isTurnOver()) await this.#pause();
      }
    return undefined;
  }

  /** Also notes when the step's time is up. Synchronous, because an `await` for each run would slow the scan. */
  #isTurnOver(): boolean {
    const nowMs = this.#sources.clock.monotonic();
    this.#isOver ||= nowMs - this.#startedMs >= this.#query.timeoutMs;
    return nowMs - this.#pausedMs >= TURN_MS;
  }

  async #pause(): Promise<void> {
    await pause();
    this.#pausedMs = this.#sources.clock.monotonic();
  }
}

function keyPosition({ id }: RunRow): string {
  return partsOfRun(id)[1];
}

function* readEach<Item>(items: readonly Item[], read: (item: Item) => RunRow | undefined): Iterable<RunRow> {
  for (const item of items) {
    const row = read(item);
    if (row !== undefined) yield row;
  }
}
