/**
 * Replans jobs after time zone data or calendars change, since stored next times may have moved. A leader with newer
 * data scans all jobs once, page by page, and replans those whose next time differs or whose calendar has changed. The
 * state records the data version and the calendar change that were planned last.
 *
 *   page ──► some moved ──► renew-zones ──► same page ──► … none moved ──► next page ──► … last: record the version
 *
 * A leader with older data replans nothing. It records its version, so that the next leader with newer data scans
 * again.
 */

import type { Log } from '../../base/telemetry.ts';
import { nextDue } from '../../jobs/schedule/catch-up.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { isNewerData } from '../../jobs/schedule/time/zone.ts';
import { isOutdated } from '../state/cluster/records.ts';
import { jobRow } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import { COMMAND_ITEMS_MAX, type Replan } from '../state/model/command.ts';
import { keys, rangeOf } from '../state/model/row-keys.ts';
import type { JobRow } from '../state/model/rows.ts';
import type { StatusRow } from '../state/model/status-row.ts';
import { afterRead, type Leader } from './leader.ts';
import { closeChain, reopenChain, undecided } from './planning/chain.ts';
import type { Schedules } from './planning/schedules.ts';

const [FIRST_JOB, JOBS_END] = rangeOf('job');

/** The dependencies of a pass over all jobs. */
export interface PassOptions {
  readonly state: State;
  readonly schedules: Schedules;
  readonly leader: Pick<Leader, 'nowMs' | 'propose' | 'after' | 'bindToActor' | 'quarantine'>;
  readonly log: Log;
}

/** A page takes about 5 ms. With the pause, a million jobs take two minutes and a fifth of a core. */
const PAGE_JOBS = 250;
const PAUSE_MS = 25;
/** Time for a page's proposals to be applied. */
const APPLIED_MS = 250;
/** Maximum retries per page. Jobs that are far behind fire first, and are planned with the new data then. */
const PAGE_RETRIES_MAX = 20;

interface Planned {
  readonly row: JobRow;
  readonly status: StatusRow;
}

interface Moved {
  readonly row: JobRow;
  readonly fromMs: number | null;
  readonly toMs: number | null;
}

interface Page {
  readonly jobs: readonly Planned[];
  readonly nextFrom: string | null;
}

export class Replanner {
  readonly #options: PassOptions;
  #isScanning = false;
  /** False if only calendars have changed. */
  #hasNewZones = false;
  /** The calendar change number at the start of the scan; undefined if none, or if a job was not replanned. */
  #calendars: number | undefined;
  #moved = 0;
  #example = '';
  /** Jobs on the current page that are already counted in `#moved`. */
  readonly #counted = new Set<string>();

  constructor(options: PassOptions) {
    this.#options = options;
  }

  restart(): void {
    this.#isScanning = false;
  }

  poll(): void {
    const { state, schedules, log } = this.#options;
    const { version } = schedules.zones;
    const { zoneVersion, cluster, calendarsChanged, calendarsPlanned } = state.meta;
    const isPlanned = zoneVersion === version && calendarsChanged === calendarsPlanned;
    if (this.#isScanning || isPlanned || cluster === '') return;
    this.#calendars = undefined;
    if (zoneVersion !== undefined && isNewerData(zoneVersion, version)) {
      log.warn(
        `jobs were planned with time zone data ${zoneVersion}, but this leader has ${version}: jobs in zones whose rules changed ` +
          'may run at a different hour. Update tzdata or Node on this server',
      );
      return this.#recordVersion();
    }
    this.#isScanning = true;
    this.#hasNewZones = zoneVersion !== version;
    this.#calendars = calendarsChanged;
    this.#moved = 0;
    this.#scanPage(FIRST_JOB, 0);
  }

  #scanPage(from: string, retries: number): void {
    const { state, schedules, leader } = this.#options;
    if (retries === 0) this.#counted.clear();
    const onPage = afterRead(leader, (page: Page) => this.#take(page, from, retries));
    readPage(state, schedules, from, onPage);
  }

  #take({ jobs, nextFrom }: Page, from: string, retries: number): void {
    const { leader, state } = this.#options;
    const moved = jobs.flatMap((job) => {
      const found = leader.quarantine.contain(job.row.uid, 'replan', () => this.#movesOf(job));
      if (found === undefined && isOutdated(state, job.row.exceptions)) this.#calendars = undefined;
      return found ?? [];
    });
    if (moved.length > 0 && retries < PAGE_RETRIES_MAX) {
      for (const job of moved) this.#count(job);
      this.#plan(moved.map(({ row }) => row.uid));
      leader.after(APPLIED_MS, () => this.#scanPage(from, retries + 1));
      return;
    }
    if (moved.some(({ row }) => isOutdated(state, row.exceptions))) this.#calendars = undefined;
    if (nextFrom !== null) leader.after(PAUSE_MS, () => this.#scanPage(nextFrom, 0));
    else this.#end();
  }

  #movesOf({ row, status }: Planned): readonly Moved[] {
    const { schedules, leader, state } = this.#options;
    const hasOldCalendar = isOutdated(state, row.exceptions);
    if (!hasOldCalendar && !this.#hasNewZones) return [];
    const source = undecided(schedules, row, status);
    // By the new data, the time that ran last is still in the future. Replanning now would run it again.
    if (source.cursorMs > leader.nowMs) {
      if (hasOldCalendar) this.#calendars = undefined;
      return [];
    }
    const nextMs = nextDue(source);
    return nextMs === status.nextMs && !hasOldCalendar ? [] : [{ row, fromMs: status.nextMs, toMs: nextMs }];
  }

  #count({ row, fromMs, toMs }: Moved): void {
    if (this.#counted.has(row.uid)) return;
    this.#counted.add(row.uid);
    this.#moved += 1;
    const [before, after] = [fromMs, toMs].map((atMs) => (atMs === null ? 'never' : writeInstant(atMs)));
    if (this.#moved === 1) this.#example = `such as ${row.job.name}, now due at ${after} instead of ${before}`;
  }

  /** Replans as many jobs as fit one entry; the next read of the page finds the rest. */
  #plan(uids: readonly string[]): void {
    const { leader } = this.#options;
    const { nowMs } = leader;
    const jobs: Replan[] = [];
    let links = 0;
    for (const uid of uids) {
      const replan = leader.quarantine.contain(uid, 'replan', () => this.#replanOf(uid, nowMs));
      if (replan === undefined) continue;
      links += replan.closing.items.length;
      if (jobs.length > 0 && links > COMMAND_ITEMS_MAX) break;
      jobs.push(replan);
    }
    if (jobs.length > 0) leader.propose({ type: 'renew-zones', nowMs, jobs });
  }

  #replanOf(uid: string, nowMs: number): Replan | undefined {
    const { state, schedules } = this.#options;
    const row = jobRow(state, uid);
    const closing = row && closeChain(schedules, state, row, nowMs);
    if (row === undefined || closing === undefined) return undefined;
    // The job keeps its time zone even if the cluster's default has changed.
    return { closing, opening: reopenChain(schedules, state, row, row.job, { nowMs, defaultZone: row.zone }) };
  }

  #end(): void {
    const { state, schedules, log } = this.#options;
    this.#isScanning = false;
    const { zoneVersion } = state.meta;
    const { version } = schedules.zones;
    const jobs = `${this.#moved} ${this.#moved === 1 ? 'job' : 'jobs'}`;
    if (zoneVersion === version) log.debug('calendars changed: the jobs that use them were replanned');
    else if (this.#moved > 0) log.info(`time zone data ${version}: ${jobs} replanned, ${this.#example}`);
    else if (zoneVersion !== undefined) log.info(`time zone data ${version} replaces ${zoneVersion}: no job moved`);
    this.#recordVersion();
  }

  #recordVersion(): void {
    const { schedules, leader } = this.#options;
    const calendars = this.#calendars === undefined ? {} : { calendars: this.#calendars };
    const { version } = schedules.zones;
    leader.propose({ type: 'renew-zones', nowMs: leader.nowMs, jobs: [], version, ...calendars });
  }
}

/** Reads a page of jobs that depend on time zones or calendars. Range scans keep them out of the row cache. */
function readPage(
  state: State,
  schedules: Schedules,
  from: string,
  done: (error: Error | null, page: Page) => void,
): void {
  state.scan({ from, to: JOBS_END, limit: PAGE_JOBS }, (error, found, nextFrom) => {
    const rows = found
      .map(({ row }) => row as JobRow)
      .filter(
        ({ job, zone, exceptions }) =>
          !job.disabled &&
          ((zone !== 'UTC' && schedules.of(job).type === 'cron') || exceptions?.calendars !== undefined),
      );
    const [first, last] = [rows[0], rows.at(-1)];
    if (error !== null || first === undefined || last === undefined) return done(error, { jobs: [], nextFrom });
    const range = { from: keys.status(first.uid), to: `${keys.status(last.uid)}\0`, limit: PAGE_JOBS };
    state.scan(range, (failure, statuses) => {
      const byKey = new Map(statuses.map(({ key, row }) => [key, row as StatusRow]));
      const jobs = rows.flatMap((row) => {
        const status = byKey.get(keys.status(row.uid));
        return status?.generation === row.generation ? [{ row, status }] : [];
      });
      done(failure, { jobs, nextFrom });
    });
  });
}
