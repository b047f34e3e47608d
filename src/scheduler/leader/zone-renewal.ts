/**
 * New zone data at work, and new calendars. Next times are stored, and those that were planned by older data may have moved since: a
 * leader with newer data looks through all jobs once, a page at a time, and plans anew those whose next time is another one now, or
 * that name a calendar which has changed. The state notes the data of the leader that planned last, and the last change of a calendar.
 *
 *   page ──► some have moved ──► renew-zones ──► the same page ──► … none has ──► next page ──► … the last: note the version
 *
 * A leader with older data moves nothing back. It notes its version, so that the next one with newer data looks again.
 */
import { CodedError } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import { nextDue } from '../../jobs/catch-up.ts';
import { writeInstant } from '../../jobs/instant.ts';
import { isNewerData } from '../../jobs/zone.ts';
import { jobRow } from '../state/applying.ts';
import { isOutdated } from '../state/calendars.ts';
import { COMMAND_ITEMS_MAX, type Replan } from '../state/command.ts';
import { isAtLevel } from '../state/feature-level.ts';
import { keys } from '../state/row-keys.ts';
import type { JobRow } from '../state/rows.ts';
import type { State } from '../state/state.ts';
import type { StatusRow } from '../state/status-row.ts';
import { closeChain, reopenChain, undecided } from './chain.ts';
import type { Leader } from './leader.ts';
import type { Schedules } from './schedules.ts';

export interface ZoneRenewalOptions {
  readonly state: State;
  readonly schedules: Schedules;
  readonly leader: Pick<Leader, 'nowMs' | 'propose' | 'after' | 'inTurn'>;
  readonly log: Log;
}

/** Read in some 5 ms. With the pause a million jobs take two minutes, and a fifth of a processor. */
const PAGE_JOBS = 250;
const PAUSE_MS = 25;
/** What was proposed for a page is applied by then. */
const APPLIED_MS = 250;
/** Jobs that are far behind fire first, and are planned by the new data then. */
const LOOKS_MAX = 20;

interface Planned {
  readonly row: JobRow;
  readonly status: StatusRow;
}

interface Page {
  readonly jobs: readonly Planned[];
  readonly nextFrom: string | null;
}

export class ZoneRenewal {
  readonly #options: ZoneRenewalOptions;
  #isAtWork = false;
  /** Else only calendars have changed. */
  #hasNewZones = false;
  /** Index of their last change when the work began. Undefined: there is none, or some jobs still go by earlier versions. */
  #calendars: number | undefined;
  #moved = 0;
  /** For the log. */
  #example = '';
  /** Those of the present page that are among `#moved`. */
  readonly #counted = new Set<string>();

  constructor(options: ZoneRenewalOptions) {
    this.#options = options;
  }

  /** This server leads from now on, or no longer. */
  restart(): void {
    this.#isAtWork = false;
  }

  /** With each sweep of the leader. */
  look(): void {
    const { state, schedules, log } = this.#options;
    const { version } = schedules.zones;
    const { zoneVersion, cluster, calendarsChanged, calendarsPlanned } = state.meta;
    const isPlanned = zoneVersion === version && calendarsChanged === calendarsPlanned;
    if (this.#isAtWork || isPlanned || cluster === '' || !isAtLevel(state, 7)) return;
    this.#calendars = undefined;
    if (zoneVersion !== undefined && isNewerData(zoneVersion, version)) {
      log.warn(
        `jobs were planned by zone data ${zoneVersion}, and this leader has ${version}: in zones whose rules have changed since ` +
          'they may run at another hour. Renew tzdata or Node on this server',
      );
      return this.#noteVersion();
    }
    this.#isAtWork = true;
    this.#hasNewZones = zoneVersion !== version;
    this.#calendars = calendarsChanged;
    this.#moved = 0;
    this.#lookAt('job/', 0);
  }

  #lookAt(from: string, looks: number): void {
    const { state, schedules, leader } = this.#options;
    if (looks === 0) this.#counted.clear();
    let take = (): void => {};
    // A turn of this leadership: it is dropped if another one has begun by the end of the read.
    const inTurn = leader.inTurn(() => take());
    readPage(state, schedules, from, (error, page) => {
      take = () => {
        if (error !== null) throw new CodedError('storage-failed', `the state could not be read: ${error.message}`);
        this.#take(page, from, looks);
      };
      inTurn();
    });
  }

  #take({ jobs, nextFrom }: Page, from: string, looks: number): void {
    const { schedules, leader, state } = this.#options;
    const moved = jobs.flatMap(({ row, status }) => {
      const isPlannedAnew = isOutdated(state, row.exceptions);
      if (!isPlannedAnew && !this.#hasNewZones) return [];
      const source = undecided(schedules, row, status);
      // The last time has run, and is still to come by the new data: a new generation would run it again.
      if (source.cursorMs > leader.nowMs) {
        if (isPlannedAnew) this.#calendars = undefined;
        return [];
      }
      const nextMs = nextDue(source);
      return nextMs === status.nextMs && !isPlannedAnew ? [] : [{ row, fromMs: status.nextMs, toMs: nextMs }];
    });
    if (moved.length > 0 && looks < LOOKS_MAX) {
      for (const job of moved) this.#count(job);
      this.#plan(moved.map(({ row }) => row.uid));
      leader.after(APPLIED_MS, () => this.#lookAt(from, looks + 1));
      return;
    }
    if (moved.some(({ row }) => isOutdated(state, row.exceptions))) this.#calendars = undefined;
    if (nextFrom !== null) leader.after(PAUSE_MS, () => this.#lookAt(nextFrom, 0));
    else this.#end();
  }

  #count({
    row,
    fromMs,
    toMs,
  }: {
    readonly row: JobRow;
    readonly fromMs: number | null;
    readonly toMs: number | null;
  }) {
    if (this.#counted.has(row.uid)) return;
    this.#counted.add(row.uid);
    this.#moved += 1;
    const [before, after] = [fromMs, toMs].map((atMs) => (atMs === null ? 'never' : writeInstant(atMs)));
    if (this.#moved === 1) this.#example = `such as ${row.job.name}, which is due at ${after} and not at ${before}`;
  }

  /** As many as fit an entry: the next look finds the others. */
  #plan(uids: readonly string[]): void {
    const { state, schedules, leader } = this.#options;
    const { nowMs } = leader;
    const jobs: Replan[] = [];
    let links = 0;
    for (const uid of uids) {
      const row = jobRow(state, uid);
      const closing = row && closeChain(schedules, state, row, nowMs);
      if (row === undefined || closing === undefined) continue;
      links += closing.items.length;
      if (jobs.length > 0 && links > COMMAND_ITEMS_MAX) break;
      // The default zone may be another one since the job was put: the job keeps that of then.
      const opening = reopenChain(schedules, state, row, row.job, { nowMs, defaultZone: row.zone });
      jobs.push({ closing, opening });
    }
    if (jobs.length > 0) leader.propose({ type: 'renew-zones', nowMs, jobs });
  }

  #end(): void {
    const { state, schedules, log } = this.#options;
    this.#isAtWork = false;
    const { zoneVersion } = state.meta;
    const { version } = schedules.zones;
    const jobs = `${this.#moved} ${this.#moved === 1 ? 'job' : 'jobs'}`;
    if (zoneVersion === version) log.debug('calendars have changed: the jobs that name them are planned anew');
    else if (this.#moved > 0) log.info(`zone data ${version}: ${jobs} planned anew, ${this.#example}`);
    else if (zoneVersion !== undefined) log.info(`zone data ${version} in place of ${zoneVersion}: no job has moved`);
    this.#noteVersion();
  }

  #noteVersion(): void {
    const { schedules, leader } = this.#options;
    const calendars = this.#calendars === undefined ? {} : { calendars: this.#calendars };
    const { version } = schedules.zones;
    leader.propose({ type: 'renew-zones', nowMs: leader.nowMs, jobs: [], version, ...calendars });
  }
}

/** Jobs whose next time may depend on zone data or calendars, with their status rows. Read as ranges, so that no row takes up room in memory. */
function readPage(
  state: State,
  schedules: Schedules,
  from: string,
  done: (error: Error | null, page: Page) => void,
): void {
  state.scan({ from, to: 'job0', limit: PAGE_JOBS }, (error, found, nextFrom) => {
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
