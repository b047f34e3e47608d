/**
 * A reference model of scheduled times. For each generation of a job, it recomputes them with
 * `src/jobs/schedule/next.ts` and tracks which have an outcome. It consumes the events of the committed log, and is
 * compared with the state's rows. A fire is the recorded outcome of a scheduled time, and is `open` until that is
 * decided. Each update of a job starts a new generation.
 */

import type { FireOutcome, FireReason } from '../../../src/jobs/fire.ts';
import { CATCH_UP_WINDOW_MS, nextDue } from '../../../src/jobs/schedule/catch-up.ts';
import { countInstants, nextInstant } from '../../../src/jobs/schedule/next.ts';
import type { Zones } from '../../../src/jobs/schedule/time/zone.ts';
import { triggersOf } from '../../../src/jobs/triggers.ts';
import { Schedules } from '../../../src/scheduler/leader/planning/schedules.ts';
import { currentVersions } from '../../../src/scheduler/state/cluster/records.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { fireTimeOf } from '../../../src/scheduler/state/history/fires.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { FireRow, JobRow } from '../../../src/scheduler/state/model/rows.ts';
import type { RowAt, StateRow } from '../../../src/scheduler/state/model/state-row.ts';
import type { StatusRow } from '../../../src/scheduler/state/model/status-row.ts';
import { activeRunsOf, delayedRunsOf } from './active-runs.ts';
import { check } from './violation.ts';

interface TimeRange {
  readonly generation: number;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
}

export interface FiredEvent {
  readonly uid: string;
  readonly firstMs: number;
  readonly count: number;
  readonly outcome: FireOutcome;
  readonly reason: FireReason;
  readonly isTrigger?: true;
}

/** The ledger of one job, from its creation to its deletion. */
class JobLedger {
  row: JobRow;
  /** Later times belong to the current generation. */
  fromMs: number;
  /** Every scheduled time up to here has an outcome. */
  cursorMs: number;
  readonly open = new Set<number>();
  /** One per outcome, oldest first. */
  readonly ranges: TimeRange[] = [];
  /** The number of scheduled times that ran, were missed or were skipped. */
  decided = 0;
  /** Runs since the job has had a `max_runs`. */
  started = 0;
  /**
   * The backup was taken after a calendar was deleted but before the job was replanned, so its plan cannot be checked.
   */
  isCalendarGone = false;

  constructor(row: JobRow, fromMs = row.openedMs) {
    this.row = row;
    this.fromMs = fromMs;
    this.cursorMs = fromMs;
  }
}

export class Ledger {
  readonly #schedules: Schedules;
  readonly #jobLedgers = new Map<string, JobLedger>();
  /** The calendars by row key, as of the last time that a job was planned with them. */
  readonly #calendars = new Map<string, StateRow>();

  constructor(zones: Zones) {
    const rows = { get: <Key extends string>(key: Key) => this.#calendars.get(key) as RowAt<Key> | undefined };
    this.#schedules = new Schedules(zones, rows);
  }

  get uids(): Iterable<string> {
    return this.#jobLedgers.keys();
  }

  openCount(uid: string): number {
    return this.#jobLedgers.get(uid)?.open.size ?? 0;
  }

  decidedCount(uid: string): number {
    return this.#jobLedgers.get(uid)?.decided ?? 0;
  }

  hasOpen(uid: string, scheduledMs: number): boolean {
    return this.#jobLedgers.get(uid)?.open.has(scheduledMs) === true;
  }

  /** The job's row before the current entry. */
  jobOf(uid: string): JobRow['job'] | undefined {
    return this.#jobLedgers.get(uid)?.row.job;
  }

  /** The job's next scheduled time, or null if there is none or the job is unknown. */
  nextAfter(uid: string, afterMs: number): number | null {
    const jobLedger = this.#jobLedgers.get(uid);
    return jobLedger === undefined ? null : this.#next(jobLedger.row, afterMs);
  }

  /**
   * Starts a new generation. Every time of the old one must have an outcome, and the new one may start in the past only
   * for a recent `@at`.
   */
  put(state: State, row: JobRow): void {
    this.#cacheCalendars(state, row);
    const { cursorMs } = state.get(keys.status(row.uid)) as StatusRow;
    const { openedMs } = row;
    const isEarly = cursorMs < openedMs && cursorMs >= openedMs - CATCH_UP_WINDOW_MS - 1;
    check(
      cursorMs === openedMs || (isEarly && row.job.schedule.startsWith('@at')),
      () => `${row.job.name} (${row.job.schedule}) was saved at ${openedMs}, but its cursor starts at ${cursorMs}`,
    );
    const jobLedger = this.#jobLedgers.get(row.uid);
    if (jobLedger === undefined) {
      this.#jobLedgers.set(row.uid, new JobLedger(row, cursorMs));
      return;
    }
    check(
      row.generation === jobLedger.row.generation + 1,
      () => `${row.job.name}: generation ${row.generation} after ${jobLedger.row.generation}`,
    );
    const undecidedMs = this.#next(jobLedger.row, jobLedger.cursorMs);
    check(
      undecidedMs === null || undecidedMs > row.openedMs,
      () =>
        `${row.job.name}: generation ${jobLedger.row.generation} ends at ${row.openedMs} and ${undecidedMs} has no outcome`,
    );
    jobLedger.row = row;
    jobLedger.isCalendarGone = false;
    if (row.job.maxRuns === null) jobLedger.started = 0;
    jobLedger.fromMs = cursorMs;
    jobLedger.cursorMs = cursorMs;
  }

  /** Records a replan for new time zone data or calendars, unless the job has changed meanwhile. */
  replan(state: State, uid: string): void {
    const row = state.get(keys.job(uid));
    const jobLedger = this.#jobLedgers.get(uid);
    if (row !== undefined && jobLedger !== undefined && row.generation > jobLedger.row.generation) this.put(state, row);
  }

  #cacheCalendars(state: State, job: JobRow): void {
    for (const name of Object.keys(job.exceptions?.calendars ?? {})) {
      const key = keys.record('calendar', name);
      const row = state.get(key);
      if (row === undefined) this.#calendars.delete(key);
      else this.#calendars.set(key, row);
    }
    // Compiles the calendars now, because they may later be deleted and recreated under the same name.
    this.#schedules.sourceOf(job, 0);
  }

  /** Initialises the ledger from the rows of a restored backup. */
  restored(state: State, uids: Iterable<string>): void {
    for (const uid of uids) {
      const jobLedger = new JobLedger(state.get(keys.job(uid)) as JobRow);
      this.#cacheCalendars(state, jobLedger.row);
      const { calendars = {} } = jobLedger.row.exceptions ?? {};
      const versions = currentVersions(state, Object.keys(calendars));
      jobLedger.isCalendarGone = Object.entries(calendars).some(
        ([name, version]) => version !== 0 && versions[name] === 0,
      );
      const { cursorMs, fireHead, startedRuns } = state.get(keys.status(uid)) as StatusRow;
      jobLedger.cursorMs = cursorMs;
      jobLedger.started = startedRuns;
      // A queued run is ended only when it reaches the front of its queue, and `keepsWaiting` ends no waiting run.
      const keptRunsOf = state.meta.restored?.keepsWaiting ? activeRunsOf : delayedRunsOf;
      const queuedTimes = keptRunsOf(state, uid).map(fireTimeOf);
      for (let key = fireHead; key !== null;) {
        const { generation, firstMs, lastMs, count, outcome, older } = state.get(keys.fire(uid, key)) as FireRow;
        const isQueued = queuedTimes.includes(firstMs);
        check(outcome !== 'open' || isQueued, () => `${uid}: ${firstMs} was open in the backup and is still open`);
        jobLedger.ranges.unshift({ generation, firstMs, lastMs, count });
        if (outcome === 'open') jobLedger.open.add(firstMs);
        else jobLedger.decided += count;
        key = older;
      }
      // An `@at` job may have been saved just after its scheduled time.
      const first = jobLedger.ranges.find(({ generation }) => generation === jobLedger.row.generation);
      jobLedger.fromMs = Math.min(jobLedger.fromMs, cursorMs, (first?.firstMs ?? cursorMs + 1) - 1);
      this.#jobLedgers.set(uid, jobLedger);
    }
  }

  deleted(uid: string): void {
    this.#jobLedgers.delete(uid);
  }

  fired(event: FiredEvent, loggedMs: number): void {
    const { uid, firstMs, count, outcome, reason } = event;
    const jobLedger = this.#jobLedgers.get(uid);
    check(jobLedger !== undefined, () => `unknown job ${uid} fired`);
    if (jobLedger.open.has(firstMs)) {
      const isValidOutcome = outcome === 'ran' || outcome === 'missed' || reason === 'stopped';
      check(count === 1 && isValidOutcome, () => `${uid}: ${firstMs} ends as ${outcome}`);
      jobLedger.open.delete(firstMs);
      jobLedger.decided += 1;
      return;
    }
    if (event.isTrigger === true) return recordParentTrigger(jobLedger, event);
    const { row } = jobLedger;
    let lastMs = jobLedger.cursorMs;
    for (let position = 0; position < count; position += 1) {
      const instantMs = this.#next(row, lastMs);
      check(instantMs !== null, () => `${row.job.name}: more outcomes than scheduled times at ${firstMs}`);
      check(
        position > 0 || instantMs === firstMs,
        () =>
          `${row.job.name} (${row.job.schedule}): ${firstMs} is ${outcome} after ${jobLedger.cursorMs}, but ${instantMs} comes next`,
      );
      lastMs = instantMs;
    }
    check(lastMs <= loggedMs, () => `${row.job.name}: ${lastMs} has an outcome at ${loggedMs}`);
    check(outcome !== 'open' || count === 1, () => `${row.job.name}: ${count} scheduled times share one open fire`);
    check(
      !row.job.disabled || (outcome === 'skipped' && reason !== 'overlap'),
      () => `${row.job.name} is disabled, but ${firstMs} is ${outcome} ${reason}`,
    );
    jobLedger.cursorMs = lastMs;
    jobLedger.ranges.push({ generation: row.generation, firstMs, lastMs, count });
    if (outcome === 'open') jobLedger.open.add(firstMs);
    else jobLedger.decided += count;
    if (outcome !== 'open' || row.job.maxRuns === null) return;
    jobLedger.started += 1;
    check(
      jobLedger.started <= row.job.maxRuns,
      () => `${row.job.name}: run ${jobLedger.started} of ${row.job.maxRuns} at ${firstMs}`,
    );
  }

  /** Checks that the rows cover each scheduled time exactly once. `state` must be at the last recorded index. */
  compare(state: State): void {
    for (const [uid, jobLedger] of this.#jobLedgers) this.#compareJob(state, uid, jobLedger);
  }

  #compareJob(state: State, uid: string, jobLedger: JobLedger): void {
    const { row } = jobLedger;
    const { name } = row.job;
    const status = state.get(keys.status(uid));
    check(status !== undefined, () => `${name}: no status row`);
    const hasReachedMaxRuns = row.job.maxRuns !== null && jobLedger.started >= row.job.maxRuns;
    const hasNoNextRun = row.job.disabled || !triggersOf(row.job).isScheduled || hasReachedMaxRuns;
    check(
      status.cursorMs === jobLedger.cursorMs,
      () => `${name}: the cursor is ${status.cursorMs}, but its fires end at ${jobLedger.cursorMs}`,
    );
    const plannedMs = hasNoNextRun ? null : nextDue(this.#schedules.sourceOf(row, jobLedger.cursorMs));
    const nextMs = jobLedger.isCalendarGone ? status.nextMs : plannedMs;
    check(status.nextMs === nextMs, () => `${name}: next is ${status.nextMs} instead of ${nextMs}`);
    check(
      nextMs === null || state.get(keys.due(nextMs, uid)) !== undefined,
      () => `${name}: due at ${nextMs} and not in the due index`,
    );
    this.#compareFires(state, uid, status, jobLedger);
  }

  #compareFires(state: State, uid: string, status: StatusRow, jobLedger: JobLedger): void {
    const { name } = jobLedger.row.job;
    let rangeIndex = jobLedger.ranges.length - 1;
    /** How many times of the current range are covered by newer rows. */
    let covered = 0;
    let openRows = 0;
    let newer: number | null = null;
    for (let key = status.fireHead; key !== null;) {
      const fire = state.get(keys.fire(uid, key));
      check(fire !== undefined, () => `${name}: fire row ${key} is missing`);
      check(fire.newer === newer && fire.firstMs === key, () => `${name}: fire row ${key} is linked wrongly`);
      if (fire.outcome === 'open') openRows += 1;
      check(
        (fire.outcome === 'open') === jobLedger.open.has(fire.firstMs),
        () => `${name}: ${fire.firstMs} is ${fire.outcome}`,
      );
      // A row covers ledger ranges, newest first. A backfill splits a range by giving one time its own row.
      let count = 0;
      let lastMs = 0;
      let firstMs = Number.POSITIVE_INFINITY;
      let isSplit = false;
      while (count < fire.count && rangeIndex >= 0) {
        const range = jobLedger.ranges[rangeIndex] as TimeRange;
        const taken = Math.min(fire.count - count, range.count - covered);
        check(range.generation === fire.generation, () => `${name}: fire row ${key} mixes generations`);
        lastMs = Math.max(lastMs, range.lastMs);
        firstMs = range.firstMs;
        isSplit ||= taken < range.count;
        count += taken;
        covered += taken;
        if (covered < range.count) break;
        covered = 0;
        rangeIndex -= 1;
      }
      const isExact = firstMs === fire.firstMs && lastMs === fire.lastMs;
      const isWithin = isSplit && firstMs <= fire.firstMs && fire.lastMs <= lastMs;
      check(
        count === fire.count && (isExact || isWithin),
        () =>
          `${name}: row ${fire.firstMs}…${fire.lastMs} of ${fire.count} where ${firstMs}…${lastMs} of ${count} were decided`,
      );
      newer = fire.firstMs;
      key = fire.older;
    }
    check(rangeIndex === -1, () => `${name}: ${rangeIndex + 1} ranges have no row`);
    check(
      openRows === jobLedger.open.size,
      () => `${name}: ${openRows} open rows for ${jobLedger.open.size} open scheduled times`,
    );
    check(status.fireTail === newer, () => `${name}: the oldest fire row is ${newer}, not ${status.fireTail}`);
  }

  /** Recounts the outcomes of the job's current generation from its schedule. */
  recount(uid: string): void {
    const jobLedger = this.#jobLedgers.get(uid);
    if (jobLedger === undefined) return;
    const { row } = jobLedger;
    // Parent triggers have no schedule; `step-trigger-checks.ts` counts them.
    if (!triggersOf(row.job).isScheduled) return;
    const { schedule, context } = this.#schedules.sourceOf(row, jobLedger.fromMs);
    const { count } = countInstants(schedule, context, jobLedger.fromMs, jobLedger.cursorMs);
    const found = jobLedger.ranges
      .filter((range) => range.generation === row.generation)
      .reduce((sum, range) => sum + range.count, 0);
    check(
      count === found,
      () => `${row.job.name}: ${count} scheduled times since ${jobLedger.fromMs}, but ${found} outcomes`,
    );
  }

  #next(row: JobRow, afterMs: number): number | null {
    const { schedule, context } = this.#schedules.sourceOf(row, afterMs);
    return nextInstant(schedule, context, afterMs);
  }
}

/** Parent triggers are appended to the same list as scheduled times. */
function recordParentTrigger(jobLedger: JobLedger, { firstMs, outcome, reason }: FiredEvent): void {
  const { row, ranges, open } = jobLedger;
  const { name, disabled } = row.job;
  check(!triggersOf(row.job).isScheduled, () => `${name} was triggered at ${firstMs}, but has no triggering parent`);
  // A failed parent is recorded for a disabled job too, since no trigger was due.
  check(
    disabled === (reason === 'disabled') || reason === 'upstream-failed',
    () => `${name} is triggered at ${firstMs}: ${outcome} ${reason}`,
  );
  check(firstMs >= (ranges.at(-1)?.lastMs ?? 0), () => `${name} is triggered at ${firstMs}, before its last fire`);
  ranges.push({ generation: row.generation, firstMs, lastMs: firstMs, count: 1 });
  if (outcome === 'open') open.add(firstMs);
  else jobLedger.decided += 1;
}
