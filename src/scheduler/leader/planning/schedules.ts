/** Creates and compiles jobs' stored schedule settings. No other module interprets them. */

import { isSameJson } from '../../../base/json/same-json.ts';
import type { Job } from '../../../jobs/job.ts';
import { closedAt } from '../../../jobs/schedule/business-days.ts';
import { type Calendar, calendarInZone, readCalendar } from '../../../jobs/schedule/calendar.ts';
import { calendarEnd, endMs, endWarnings } from '../../../jobs/schedule/calendar-end.ts';
import { startWarnings } from '../../../jobs/schedule/calendar-start.ts';
import { type FireSource, nextDue, type ScheduleInContext } from '../../../jobs/schedule/catch-up.ts';
import { matchingDays } from '../../../jobs/schedule/cron/cron.ts';
import type { CronList } from '../../../jobs/schedule/cron/match-list.ts';
import { DEFAULT_DST_RULE } from '../../../jobs/schedule/next.ts';
import { type DayMoves, type Pin, pinsAfterChange, runDays } from '../../../jobs/schedule/pinned-days.ts';
import { type PostponedRun, postponedAfterEdit } from '../../../jobs/schedule/postponed-runs.ts';
import { dependsOnName, parseSchedule, type Schedule } from '../../../jobs/schedule/schedule.ts';
import { zoneOf } from '../../../jobs/schedule/schedule-check.ts';
import type { ScheduledJob, ScheduleExceptions, ScheduleSettings } from '../../../jobs/schedule/schedule-settings.ts';
import { offsetAt, UTC, type Zones } from '../../../jobs/schedule/time/zone.ts';
import { NO_PARENTS, triggersOf } from '../../../jobs/triggers.ts';
import { calendarsOf, closuresAt, currentVersions, unknownCalendar } from '../../state/cluster/records.ts';
import type { RowSource } from '../../state/model/reader.ts';
import { keys } from '../../state/model/row-keys.ts';
import type { JobRow } from '../../state/model/rows.ts';

/** Cache size for compiled schedules and calendar versions; the oldest entry is evicted first. */
const COMPILED_MAX = 50_000;

type MovedJob = Pick<ScheduledJob, 'job' | 'zone' | 'exceptions'>;

/** The context in which a job is saved or previewed. */
export interface Origin {
  readonly nowMs: number;
  /** The time from which `@every` counts. It never changes for a job; null or undefined for a new job. */
  readonly anchorMs: number | null | undefined;
  /** The cluster's default time zone. */
  readonly defaultZone: string;
  /** The job being replaced, if the times that its calendars moved must be kept (`pinned-days.ts`, `postponed-runs.ts`). */
  readonly before?: MovedJob | undefined;
  /** Servers below feature level 18 would ignore the postponed runs of an earlier schedule. */
  readonly dropsPostponed?: boolean;
}

/** Compiles schedule texts once, however many jobs use them. */
export class Schedules {
  readonly #compiled = new Map<string, Schedule>();
  readonly #calendars = new Map<string, Calendar>();
  readonly #calendarEnds = new Map<string, string | null>();
  readonly zones: Zones;
  readonly #rows: Pick<RowSource, 'get'>;

  constructor(zones: Zones, rows: Pick<RowSource, 'get'> = { get: () => undefined }) {
    this.zones = zones;
    this.#rows = rows;
  }

  /** Compiles a validated job's schedule. A schedule that this build cannot parse never fires. */
  of(job: ScheduledJob['job']): Schedule {
    if (!triggersOf(job).isScheduled) return MANUAL;
    return memoize(this.#compiled, keyOf(job), () => {
      const parsed = parseSchedule(job.schedule, job.name);
      return parsed.type === 'schedule' ? parsed.schedule : MANUAL;
    });
  }

  readingOf(job: Job, { nowMs, anchorMs, defaultZone, before, dropsPostponed }: Origin): ScheduleSettings {
    const names = calendarsOf(job);
    const own: ScheduleExceptions = {
      ...(names.length === 0 ? {} : { calendars: currentVersions(this.#rows, names) }),
      ...(names.length === 0 || job.onClosed === 'skip' || job.onClosed === null ? {} : { movesTo: job.onClosed }),
      ...(job.clockChange === null ? {} : { clockChange: { ...DEFAULT_DST_RULE, ...job.clockChange } }),
    };
    const zone = zoneOf(this.of(job), job.timezone, defaultZone);
    const pins = before === undefined ? [] : this.#pins(job, { zone, nowMs }, before.exceptions ?? {}, own);
    const moved = pins.length === 0 ? own : { ...own, pins };
    const postponed =
      before === undefined || dropsPostponed ? [] : this.#postponed(before, { job, zone, exceptions: moved }, nowMs);
    const exceptions = postponed.length === 0 ? moved : { ...moved, postponed };
    return {
      zone,
      zoneVersion: this.zones.version,
      anchorMs: anchorMs ?? Math.floor(nowMs / 1_000) * 1_000,
      ...(Object.keys(exceptions).length === 0 ? {} : { exceptions }),
    };
  }

  sourceOf(timed: ScheduledJob, cursorMs: number): FireSource {
    const { startsAtMs, expiresAtMs, disabled } = timed.job;
    const zone = this.zones.table(timed.zone) ?? UTC;
    const { clockChange, postponed } = timed.exceptions ?? {};
    const moves = this.#moves(timed.exceptions ?? {}, timed.zone);
    const { calendars } = moves;
    const schedule = this.#moved(timed, moves);
    return {
      schedule: postponed ? { ...schedule, postponedMs: postponed.map(([, runMs]) => runMs) } : schedule,
      context: { zone, anchorMs: timed.anchorMs, ...(clockChange === undefined ? {} : { clockChange }) },
      cursorMs,
      startsAtMs,
      expiresAtMs,
      disabled,
      ...(calendars.length === 0 ? {} : { closures: { calendars, zone } }),
    };
  }

  /** Returns the scheduled times of a possibly unsaved job, starting at `fromMs`. */
  preview(job: Job, origin: Origin, fromMs = origin.nowMs): FireSource {
    return this.sourceOf({ job, ...this.readingOf(job, origin) }, fromMs);
  }

  /** Returns the names of the calendars that make the job skip its next scheduled time. A moved time is not skipped. */
  skippingCalendars(job: Job, origin: Origin): readonly string[] {
    const { closures, ...source } = this.preview(job, origin);
    const nextMs = nextDue(source);
    if (closures === undefined || nextMs === null || !closedAt(closures, nextMs).isClosed) return [];
    return Object.entries(currentVersions(this.#rows, calendarsOf(job)))
      .filter(
        ([name, version]) => closedAt({ ...closures, calendars: [this.#calendar(name, version)] }, nextMs).isClosed,
      )
      .map(([name]) => name);
  }

  /** Returns the schedule as it was in the given generation. */
  timesOf(source: Pick<RowSource, 'get'>, row: JobRow, generation: number): ScheduleInContext {
    const old = source.get(keys.generation(row.uid, generation));
    if (old === undefined) return this.sourceOf(row, 0);
    return this.sourceOf({ ...old, job: { ...row.job, schedule: old.schedule, ...NO_PARENTS } }, 0);
  }

  isBlackout({ job, zone }: Pick<JobRow, 'job' | 'zone'>, nowMs: number): boolean {
    if (job.blackout === null) return false;
    const versions = Object.entries(currentVersions(this.#rows, job.blackout));
    const calendars = versions.map(([name, version]) => this.#calendar(name, version));
    return closedAt({ calendars, zone: this.zones.table(zone) ?? UTC }, nowMs).isClosed;
  }

  /** Returns an error message if the job refers to a missing calendar. */
  lackOf(job: Job): string | undefined {
    return unknownCalendar(this.#rows, job);
  }

  /** Warns about the job's calendars that have ended, end soon, or end before `neededMs`, unless the job expires first. */
  calendarWarnings(job: Job, nowMs: number, neededMs = nowMs): readonly string[] {
    return Object.entries(currentVersions(this.#rows, calendarsOf(job))).flatMap(([name, version]) => {
      const end = memoize(this.#calendarEnds, `${name}/${version}`, () =>
        calendarEnd(closuresAt(this.#rows, name, version)),
      );
      const expiresFirst = end !== null && job.expiresAtMs !== null && job.expiresAtMs <= endMs(end);
      return expiresFirst ? [] : endWarnings(name, end, nowMs, neededMs);
    });
  }

  /** Warns about the job's calendars that start after the first time of a backfill. */
  calendarStartWarnings(job: Job, zone: string, firstMs: number): readonly string[] {
    // An omitted closure may have been in local time or in UTC.
    const neededMs = firstMs + Math.min(0, offsetAt(this.zones.table(zone) ?? UTC, firstMs));
    return Object.entries(currentVersions(this.#rows, calendarsOf(job))).flatMap(([name, version]) =>
      startWarnings(name, closuresAt(this.#rows, name, version), neededMs),
    );
  }

  /** Returns the schedule with its days moved by the job's calendars. */
  #moved({ job, zone, exceptions }: ScheduledJob, moves: DayMoves): Schedule {
    const schedule = this.of(job);
    if ((moves.direction === null && moves.pins.length === 0) || schedule.type !== 'cron') return schedule;
    return memoize(this.#compiled, `${keyOf(job)}\n${zone}\n${JSON.stringify(exceptions)}`, () => {
      const lines = schedule.lines.map((line) => {
        const days = runDays((year, month) => matchingDays(line, year, month), moves);
        return { ...line, days };
      });
      return { ...schedule, lines: lines as unknown as CronList };
    });
  }

  #moves({ calendars: versions = {}, movesTo, pins = [] }: ScheduleExceptions, zone: string): DayMoves {
    const calendars = Object.entries(versions).map(([name, version]) =>
      memoize(this.#calendars, `${name}/${version}/${zone}`, () =>
        calendarInZone(this.#calendar(name, version), this.zones.table(zone) ?? UTC),
      ),
    );
    return { calendars, direction: movesTo === undefined ? null : movesTo === 'next' ? 1 : -1, pins };
  }

  #pins(
    job: Job,
    at: { readonly zone: string; readonly nowMs: number },
    before: ScheduleExceptions,
    after: ScheduleExceptions,
  ): readonly Pin[] {
    const schedule = this.of(job);
    if (schedule.type !== 'cron') return [];
    // Keep the existing pinned days, so that saving the same job again finds it unchanged.
    if (
      before.movesTo === after.movesTo &&
      (after.movesTo === undefined || isSameJson(before.calendars, after.calendars))
    )
      return before.pins ?? [];
    const now = (at.nowMs + offsetAt(this.zones.table(at.zone) ?? UTC, at.nowMs)) / 1_000;
    return pinsAfterChange(schedule.lines, this.#moves(before, at.zone), this.#moves(after, at.zone), now);
  }

  #postponed(before: MovedJob, after: MovedJob, nowMs: number): readonly PostponedRun[] {
    const { movesTo, pins, postponed } = before.exceptions ?? {};
    if ((movesTo ?? pins ?? postponed) === undefined || !triggersOf(after.job).isScheduled) return [];
    // Keep past runs too, so that saving the same job again finds it unchanged.
    if (before.job.schedule === after.job.schedule) return postponed ?? [];
    const compile = ({ job, zone, exceptions = {} }: MovedJob) => ({
      schedule: this.of(job),
      moves: this.#moves(exceptions, zone),
      zone: this.zones.table(zone) ?? UTC,
    });
    return postponedAfterEdit(compile(before), compile(after), postponed ?? [], nowMs);
  }

  #calendar(name: string, version: number): Calendar {
    return memoize(this.#calendars, `${name}/${version}`, () => readCalendar(closuresAt(this.#rows, name, version)));
  }
}

const MANUAL: Schedule = { type: 'manual' };

/** The cache key includes the name if the schedule uses `H` or `~`, which differ per job. */
function keyOf({ name, schedule }: ScheduledJob['job']): string {
  return dependsOnName(schedule) ? `${name} ${schedule}` : schedule;
}

function memoize<Value>(known: Map<string, Value>, key: string, make: () => Value): Value {
  const one = known.get(key);
  if (one !== undefined) return one;
  if (known.size >= COMPILED_MAX) known.delete(known.keys().next().value as string);
  const made = make();
  known.set(key, made);
  return made;
}
