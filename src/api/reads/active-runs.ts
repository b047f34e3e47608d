/**
 * Lists active runs without reading a whole backlog. They form two sections of the run list:
 *
 *   open      runs with an attempt in progress, and the waiting runs of jobs that have few; sorted in memory
 *   backlog   the waiting runs of the other jobs, job by job in the order of their `wait/` rows, a page at a time
 */
import { pause } from '../../base/system-clock.ts';
import { parseExecutionId, partsOfRun } from '../../jobs/ids.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys, padded } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow, OpenRow, RunRow, WaitRow } from '../../scheduler/state/model/rows.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import { waitsOfLane } from '../../scheduler/state/queue/lanes.ts';
import { type FoundRunId, hashesOf, runsWithKey } from './delayed-runs.ts';
import type { DiskReader } from './disk-reader.ts';
import type { RunCursor } from './run-cursor.ts';
import { eachLane } from './waiting-runs.ts';

export interface ActiveFilter {
  /** Null for all jobs. */
  readonly uid: string | null;
  /** Only runs that have had an attempt can match, so a backlog matters only for its retries. */
  readonly isStartedOnly: boolean;
  readonly key: string | undefined;
  readonly isOfWantedJob: (run: string) => boolean;
}

interface Survey {
  /** The runs of the `open` section, with the time at which each was last queued or assigned. */
  readonly sinceMs: Map<string, number>;
  /** The UIDs of the jobs in the `backlog` section, in key order. */
  backlogged: string[];
}

/** A job with more waits than this has a backlog. */
const SORTED_PER_JOB_MAX = 100;
/** Once this many runs are to be sorted, all further jobs with waits count as having a backlog. */
const SORTED_MAX = 20_000;
/** If only started runs are wanted, this many retries are fetched from indexes before a backlog is searched for them. */
const RETRIES_MAX = 1_000;
const ROWS_PER_SCAN = 1_000;
const ROWS_PER_TURN = 200;
const NO_TIME = padded(0, 15);

export class ActiveRuns {
  readonly #reader: DiskReader;
  readonly #filter: ActiveFilter;
  #survey: Promise<Survey> | undefined;

  constructor(reader: DiskReader, filter: ActiveFilter) {
    this.#reader = reader;
    this.#filter = filter;
  }

  /** Most recently queued or assigned first. */
  async *open(after: RunCursor | null): AsyncIterable<FoundRunId> {
    const { sinceMs } = await this.#surveyed();
    const cursors = [...sinceMs].map(([run, atMs]): RunCursor => ({ list: 'open', at: padded(atMs, 15), run }));
    cursors.sort((left, right) => (isBefore(left, right) ? -1 : 1));
    for (const place of cursors) if (after === null || isBefore(after, place)) yield { place };
  }

  /** Run IDs of one cause sort by creation time, so each job's runs come newest first. */
  async *backlog(after: RunCursor | null): AsyncIterable<FoundRunId> {
    const { sinceMs, backlogged } = await this.#surveyed();
    const { key, isStartedOnly } = this.#filter;
    const placeOf = (run: string): RunCursor => ({ list: 'backlog', at: NO_TIME, run });
    const before = after === null ? 'wait0' : keys.wait(after.run, null);
    let previous = '';
    for (const uid of backlogged.toReversed()) {
      const [from, to] = waitsOf(uid);
      if (from >= before) continue;
      if (key !== undefined) {
        for (const { id } of runsWithKey(this.#reader, uid, hashesOf(key)).filter(isActive))
          if (!sinceMs.has(id) && keys.wait(id, null) < before) yield { place: placeOf(id) };
        continue;
      }
      const end = before.startsWith(from) ? before : to;
      for await (const rows of this.#reader.pages(from, end, ROWS_PER_SCAN, true)) {
        for (const row of rows) {
          const [, run = '', ordinal] = row.key.split('/');
          const isPassed = run === previous || sinceMs.has(run) || (isStartedOnly && ordinal === undefined);
          previous = run;
          yield isPassed ? { place: placeOf(run), isPassed } : { place: placeOf(run) };
        }
      }
    }
  }

  #surveyed(): Promise<Survey> {
    this.#survey ??= this.#take();
    return this.#survey;
  }

  async #take(): Promise<Survey> {
    const reader = this.#reader;
    const { uid, isStartedOnly } = this.#filter;
    const survey: Survey = { sinceMs: new Map(), backlogged: [] };
    const [first, last] = uid === null ? ['', '~'] : [`${uid}-`, `${uid}.`];
    await reader.each<OpenRow>(`open/${first}`, `open/${last}`, ({ assignedMs }, key) => {
      const run = parseExecutionId(key.slice('open/'.length))?.run;
      if (run !== undefined) note(survey, run, assignedMs);
    });
    await this.#addWaits(survey, `wait/${first}`, `wait/${last}`);
    // A run queued behind its job's other runs is in neither index (`open/`, `wait/`), but in the job's status row.
    let visited = 0;
    for (const own of new Set([...survey.backlogged, ...[...survey.sinceMs.keys()].map(uidOf)])) {
      if (++visited % ROWS_PER_TURN === 0) await pause();
      const queued = reader.get<StatusRow>(keys.status(own))?.queued ?? null;
      const row = queued === null ? undefined : reader.get<RunRow>(keys.run(own, queued));
      if (row !== undefined) note(survey, row.id, row.createdMs);
    }
    if (isStartedOnly && (await this.#addRetries(survey))) survey.backlogged = [];
    return survey;
  }

  /** Reads `wait/`, and jumps past each backlog. */
  async #addWaits(survey: Survey, start: string, to: string): Promise<void> {
    let job = { uid: '', waits: [] as Uint8Array[] };
    const keep = (): void => {
      for (const { run, fromMs } of job.waits.map((value) => decodeRow<WaitRow>(value))) note(survey, run, fromMs);
    };
    for (let from = start, isOver = false; !isOver; ) {
      const rows = await this.#reader.page(from, to, SORTED_PER_JOB_MAX + 1);
      isOver = rows.length <= SORTED_PER_JOB_MAX;
      for (const { key, value } of rows) {
        if (key < from) continue;
        const [, run = ''] = key.split('/');
        if (uidOf(run) !== job.uid) {
          keep();
          job = { uid: uidOf(run), waits: [] };
        }
        const isWanted = this.#filter.isOfWantedJob(run);
        const isBacklog = job.waits.length === SORTED_PER_JOB_MAX || survey.sinceMs.size >= SORTED_MAX;
        if (isWanted && isBacklog) survey.backlogged.push(job.uid);
        if (isWanted && !isBacklog) job.waits.push(value);
        else job.waits = [];
        from = job.waits.length === 0 ? waitsOf(job.uid)[1] : `${key}\0`;
      }
    }
    keep();
  }

  /** Adds the retries of the jobs with a backlog, from their lanes and the backoff index. False if there may be more. */
  async #addRetries(survey: Survey): Promise<boolean> {
    const reader = this.#reader;
    const uids = new Set(survey.backlogged);
    if (uids.size === 0) return true;
    const lanes: { readonly uid: string; readonly id: string }[] = [];
    await eachLane(reader, this.#filter.uid, ({ first }, key) => {
      // Retries, whose links end with their target's ordinal, share no lane with other runs.
      if (first.includes('/') && uids.has(keys.partsOfLane(key).uid)) lanes.push(keys.partsOfLane(key));
    });
    let left = RETRIES_MAX;
    for (const { uid, id } of lanes) {
      for (const { run, fromMs } of waitsOfLane(reader, uid, id)) {
        if (left-- === 0) return false;
        note(survey, run, fromMs);
      }
    }
    if (!survey.backlogged.some((uid) => mayBackOff(reader, uid))) return true;
    const deadlines = await reader.page('deadline/', 'deadline0', RETRIES_MAX);
    for (const { key } of deadlines) {
      const [, at = '', run = '', ordinal] = key.split('/');
      if (ordinal !== undefined && uids.has(uidOf(run))) note(survey, run, Number(at));
    }
    return deadlines.length < RETRIES_MAX;
  }
}

/** The counter omits runs on several nodes. */
function mayBackOff(reader: DiskReader, uid: string): boolean {
  const backoffRuns = reader.get<StatusRow>(keys.status(uid))?.backoffRuns ?? 0;
  return backoffRuns > 0 || reader.get<JobRow>(keys.job(uid))?.job.targets !== 1;
}

function note({ sinceMs }: Survey, run: string, atMs: number): void {
  sinceMs.set(run, Math.max(sinceMs.get(run) ?? 0, atMs));
}

function uidOf(run: string): string {
  return partsOfRun(run)[0];
}

/** IDs start with the UID and `-`, and `.` is the next character in ASCII. */
function waitsOf(uid: string): readonly [from: string, to: string] {
  return [`wait/${uid}-`, `wait/${uid}.`];
}

function isActive({ state }: RunRow): boolean {
  return state === 'pending' || state === 'running';
}

/** Newest first. */
function isBefore(left: RunCursor, right: RunCursor): boolean {
  return left.at === right.at ? left.run > right.run : left.at > right.at;
}
