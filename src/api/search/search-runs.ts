/**
 * Scans runs for a text, one short page per request. Jobs go by name, and a job's runs by row key, descending: newest
 * first within each cause. A run keeps its key in every phase, so it is examined once, however busy its queue is.
 */

import type { Clock } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { pause } from '../../base/system-clock.ts';
import { readableText } from '../../base/text/readable-text.ts';
import type { Excerpt, TextMatcher } from '../../base/text/text-matcher.ts';
import { FINISH_TAIL_BYTES } from '../../executors/results/finishes.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import type { RunState } from '../../jobs/run.ts';
import { unescapeKey } from '../../jobs/runs/repeat-key.ts';
import { runView } from '../../scheduler/state/model/reader.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { ExecutionRow } from '../../scheduler/state/model/rows.ts';
import { attemptOf } from '../../scheduler/state/model/run-lookup.ts';
import { type RunRow, stateOf } from '../../scheduler/state/model/run-row.ts';
import { NEW_STATUS } from '../../scheduler/state/model/status-row.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';
import type { JobScope } from '../state/job-filters.ts';
import { selectPage } from '../state/page.ts';

export interface SearchQuery extends JobScope {
  readonly match: TextMatcher;
  /** Returns the payload as the caller may read it. */
  readonly payloadOf: (run: RunView) => string | undefined;
  readonly errorOf: (attempt: ExecutionRow) => string;
  readonly job: string | null;
  readonly states: readonly RunState[] | null;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly limit: number;
  readonly cursor: SearchCursor | null;
}

/** What to examine next. */
export interface SearchCursor {
  readonly job: string;
  /** As `<cause><key>`; '' for the start of the job. */
  readonly run: string;
  readonly ordinal: number;
  /** 0 for the run's own fields. */
  readonly attempt: number;
  /** How many requests for this job's output another server has left unanswered. */
  readonly timeouts: number;
}

interface SearchHit {
  readonly run: RunView;
  readonly field: 'key' | 'concurrency_key' | 'payload' | 'error' | 'output';
  readonly attempt?: number;
  readonly excerpt: Excerpt;
}

export interface SearchResult {
  readonly hits: SearchHit[];
  next: SearchCursor | null;
  scanned: number;
  total: number | null;
  skippedPayloads: number;
  partialOutputs: number;
}

export interface SearchSources {
  readonly reader: DiskReader;
  readonly clock: Pick<Clock, 'monotonic'>;
  /** Reads stored output, and queries the other servers for up to `forMs`. */
  readonly readOutput: (execution: string, forMs: number) => Promise<Uint8Array | undefined>;
}

type SearchedJob = Pick<JobEntry, 'uid' | 'name'>;
type AttemptPosition = Pick<SearchCursor, 'ordinal' | 'attempt'>;

export const SCANS_MAX = 4;
const PAGE_MS = 250;
const TURN_MS = 3;
const JOBS_PER_PAGE = 1_000;
const ROWS_PER_READ = 200;
const OUTPUT_WAIT_MS = 500;
/** While a server is down, each expired output costs a full wait. After this many, only local output of the job is read. */
const TIMEOUTS_MAX = 3;
const RUN_START: AttemptPosition = { ordinal: 0, attempt: 0 };

export class RunSearch {
  readonly #sources: SearchSources;
  #scans = 0;

  constructor(sources: SearchSources) {
    this.#sources = sources;
  }

  ofJob(job: SearchedJob, query: SearchQuery): Promise<SearchResult> {
    return this.#scan(query, async () => [job]);
  }

  ofAll(jobs: Iterable<JobEntry>, query: SearchQuery): Promise<SearchResult> {
    const fits = (job: JobEntry): boolean => job.name >= (query.cursor?.job ?? '') && query.fits?.(job) !== false;
    const compare = (left: JobEntry, right: JobEntry): number => (left.name < right.name ? -1 : 1);
    return this.#scan(
      query,
      async () => (await selectPage(jobs, { fits, compare, start: 0, end: JOBS_PER_PAGE + 1 })).items,
    );
  }

  async #scan(query: SearchQuery, selectJobs: () => Promise<readonly SearchedJob[]>): Promise<SearchResult> {
    if (this.#scans >= SCANS_MAX)
      throw new CodedError('overloaded', `this server is already running ${SCANS_MAX} searches: try again in a moment`);
    this.#scans += 1;
    try {
      const jobs = await selectJobs();
      return await new PageScan(this.#sources, query).run(jobs);
    } finally {
      this.#scans -= 1;
    }
  }
}

class PageScan {
  readonly #sources: SearchSources;
  readonly #query: SearchQuery;
  readonly #result: SearchResult = {
    hits: [],
    next: null,
    scanned: 0,
    total: null,
    skippedPayloads: 0,
    partialOutputs: 0,
  };
  readonly #startedMs: number;
  #pausedMs: number;
  #timeouts = 0;
  /** Set only after some work, so that every page advances the cursor. */
  #isFull = false;

  constructor(sources: SearchSources, query: SearchQuery) {
    this.#sources = sources;
    this.#query = query;
    this.#startedMs = sources.clock.monotonic();
    this.#pausedMs = this.#startedMs;
  }

  async run(jobs: readonly SearchedJob[]): Promise<SearchResult> {
    const [result, { cursor }] = [this.#result, this.#query];
    if (cursor === null && jobs.length <= JOBS_PER_PAGE)
      result.total = jobs.reduce((sum, { uid }) => sum + estimateRuns(this.#sources.reader, uid), 0);
    for (const [at, { uid, name }] of jobs.entries()) {
      const from = cursor?.job === name ? cursor : { job: name, run: '', ...RUN_START, timeouts: 0 };
      result.next = this.#isFull || at === JOBS_PER_PAGE ? from : await this.#scanJob(uid, from);
      if (result.next !== null) break;
      await this.#checkBudget();
    }
    return result;
  }

  /** Returns where to continue, or null at the end of the job. */
  async #scanJob(uid: string, from: SearchCursor): Promise<SearchCursor | null> {
    this.#timeouts = from.timeouts;
    const last = keys.run(uid, from.run || '~');
    for await (const rows of this.#sources.reader.pages(keys.run(uid, ''), `${last}\0`, ROWS_PER_READ, true))
      for (const { key, value } of rows) {
        const row = decodeRow<RunRow>(value);
        const left = this.#isFull ? RUN_START : await this.#scanRun(row, key === last ? from : RUN_START);
        if (left !== null) return { ...left, job: from.job, run: partsOfRun(row.id)[1], timeouts: this.#timeouts };
        this.#result.scanned += 1;
        await this.#checkBudget();
      }
    return null;
  }

  /** Returns where to continue, or null at the end of the run, which may have thousands of attempts. */
  async #scanRun(row: RunRow, from: AttemptPosition): Promise<AttemptPosition | null> {
    const { states, sinceMs, untilMs } = this.#query;
    if (row.createdMs > untilMs || (row.finishedMs ?? sinceMs) < sinceMs || states?.includes(stateOf(row)) === false)
      return null;
    const run = runView(row);
    if (from.attempt === 0 && this.#findInRequest(run)) return null;
    for (let { ordinal } = from; ordinal < row.targets; ordinal += 1)
      for (let attempt = (ordinal === from.ordinal && from.attempt) || 1; attempt <= row.attempts; attempt += 1) {
        if (this.#isFull) return { ordinal, attempt };
        const execution = attemptOf(this.#sources.reader, row, ordinal, attempt);
        if (execution === undefined || execution.state === 'assigned') break;
        if (await this.#findInAttempt(run, execution, attempt)) return null;
        await this.#checkBudget();
      }
    return null;
  }

  #findInRequest(run: RunView): boolean {
    const isFound =
      this.#find(run, 'key', run.key && unescapeKey(run.key)) ||
      this.#find(run, 'concurrency_key', run.concurrencyKey) ||
      this.#find(run, 'payload', this.#query.payloadOf(run));
    if (!isFound && run.change?.storedPayload !== undefined) this.#result.skippedPayloads += 1;
    return isFound;
  }

  async #findInAttempt(run: RunView, execution: ExecutionRow, attempt: number): Promise<boolean> {
    const { id, outputTail, outputBytes, storedBytes } = execution;
    if (this.#find(run, 'error', this.#query.errorOf(execution), attempt)) return true;
    if (this.#find(run, 'output', outputTail, attempt)) return true;
    if (outputBytes <= Math.min(FINISH_TAIL_BYTES, Buffer.byteLength(outputTail))) return false;
    const stored = storedBytes === 0 ? undefined : await this.#readOutput(id);
    if (this.#find(run, 'output', stored && readableText(stored), attempt)) return true;
    if ((stored?.length ?? 0) < outputBytes) this.#result.partialOutputs += 1;
    return false;
  }

  async #readOutput(execution: string): Promise<Uint8Array | undefined> {
    const { clock, readOutput } = this.#sources;
    if (this.#timeouts >= TIMEOUTS_MAX) return readOutput(execution, 0);
    const askedMs = clock.monotonic();
    const bytes = await readOutput(execution, OUTPUT_WAIT_MS);
    // A timer may fire slightly early.
    if (bytes === undefined && clock.monotonic() - askedMs > 0.9 * OUTPUT_WAIT_MS) this.#timeouts += 1;
    return bytes;
  }

  /** Records a hit if the text matches. */
  #find(run: RunView, field: SearchHit['field'], text: string | undefined, attempt?: number): boolean {
    const excerpt = text ? this.#query.match(text) : undefined;
    if (excerpt !== undefined)
      this.#result.hits.push({ run, field, ...(attempt !== undefined && { attempt }), excerpt });
    return excerpt !== undefined;
  }

  /** Notes whether the page is full, and yields to the event loop every few milliseconds. */
  async #checkBudget(): Promise<void> {
    const { clock } = this.#sources;
    const nowMs = clock.monotonic();
    this.#isFull = nowMs - this.#startedMs >= PAGE_MS || this.#result.hits.length >= this.#query.limit;
    if (nowMs - this.#pausedMs < TURN_MS) return;
    await pause();
    this.#pausedMs = clock.monotonic();
  }
}

/** A lower bound: the counters do not say how many kept failures are also in the job's history. */
function estimateRuns(reader: DiskReader, uid: string): number {
  const status = reader.get(keys.status(uid)) ?? NEW_STATUS;
  const listed = status.finishedNext - status.finishedFirst + status.failedNext - status.failedFirst;
  return status.openRuns + status.delayedRuns + Math.max(listed, status.failedRuns);
}
