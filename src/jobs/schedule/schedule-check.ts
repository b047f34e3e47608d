/** Validates a job's schedule, time zone and active period together. Saving and previewing a job share these checks. */
import type { ValidationError } from '../../base/errors.ts';
import { DAY_MS } from '../../base/time-units.ts';
import type { Job } from '../job.ts';
import { triggersOf } from '../triggers.ts';
import { CATCH_UP_WINDOW_MS } from './catch-up.ts';
import type { Cron } from './cron/cron.ts';
import { withoutComments } from './cron/crontab-mistakes.ts';
import { type CronList, countWallSeconds, nextWallSecond } from './cron/match-list.ts';
import { SCHEDULE_LENGTH_MAX } from './cron/parse-cron.ts';
import { nextInstant } from './next.ts';
import { parseSchedule, readDkronAfter, type Schedule, usesExtendedSyntax } from './schedule.ts';
import type { ScheduledJob } from './schedule-settings.ts';
import { scheduleWarnings } from './schedule-warnings.ts';
import { wordsError } from './schedule-words.ts';
import { toGoDuration } from './time/duration.ts';
import { dstTimeWarning, parseInstant, readInstantIn, writeInstant, writeInstantIn } from './time/instant.ts';
import { offsetAt, UTC, type Zones, type ZoneTable } from './time/zone.ts';
import { legacyZoneWarning, misleadingZoneWarning, ZONE_SYNTAX, zoneError } from './time/zone-names.ts';
import { wholeDaysWarning } from './whole-days-warning.ts';

export interface TimingContext {
  readonly zones: Zones;
  /** The cluster default, for jobs without a time zone. */
  readonly defaultZone: string;
  readonly nowMs: number;
}

export interface Timing {
  readonly faults: readonly ValidationError[];
  /** Null if the schedule is invalid, or if the job is triggered only by its parents. */
  readonly schedule: Schedule | null;
  readonly zone: ZoneTable;
}

type TimedJob = Pick<Job, 'timezone' | 'clockChange'> & ScheduledJob['job'];

/** Returns a schedule's time zone: its `TZ=` prefix, else the job's zone, else the cluster default. */
export function zoneOf(schedule: Schedule, timezone: string, defaultZone: string): string {
  const prefix = schedule.type === 'cron' ? schedule.zone : null;
  if (prefix !== null) return prefix;
  return timezone === '' ? defaultZone : timezone;
}

/**
 * Normalises the schedule to a form that all server versions can parse. A local time gets its UTC offset, so that
 * later zone changes do not move it. `@every 1d` becomes `@every 24h`, and Dkron's `@after` becomes `@at` with
 * `catch_up`.
 */
export function withStoredSchedule<Zoned extends Pick<Job, 'schedule' | 'timezone'>>(
  job: Zoned,
  context: Pick<TimingContext, 'zones' | 'defaultZone'>,
): Zoned {
  // Validation rejects it, and the patterns below are slow on long texts.
  if (job.schedule.length > SCHEDULE_LENGTH_MAX) return job;
  const after = readDkronAfter(job.schedule);
  if (after !== undefined) return { ...job, ...after };
  const [, before = '', interval = '', from = ''] = EVERY.exec(job.schedule) ?? [];
  const inGo = toGoDuration(interval);
  if (inGo !== undefined && inGo !== interval)
    return withStoredSchedule({ ...job, schedule: `${before}${inGo}${from}` }, context);
  const { time, table } = localAtTime(job, context) ?? {};
  const atMs = table && readInstantIn(time ?? '', table);
  // Validation reports the error later.
  if (table === undefined || typeof atMs !== 'number') return job;
  const start = from === '' ? '@at' : `${before}${interval} from`;
  return { ...job, schedule: `${start} ${writeInstantIn(atMs, table)}` };
}

/** Warns if a DST transition skips or repeats the local time after `@at` or `from`. */
export function dstAtWarnings(
  job: Pick<Job, 'schedule' | 'timezone'>,
  context: Pick<TimingContext, 'zones' | 'defaultZone'>,
): readonly string[] {
  const { time, table } = localAtTime(job, context) ?? {};
  const warning = table && dstTimeWarning(time ?? '', table);
  return warning === undefined ? [] : [warning];
}

function localAtTime(
  { schedule, timezone }: Pick<Job, 'schedule' | 'timezone'>,
  { zones, defaultZone }: Pick<TimingContext, 'zones' | 'defaultZone'>,
) {
  const [, prefix = '', time] = AT.exec(schedule) ?? [];
  if (time === undefined || parseInstant(time) !== undefined) return undefined;
  if (prefix !== '' && zoneError(zones, prefix) !== undefined) return undefined;
  return { time, table: zones.table(prefix || timezone || defaultZone) };
}

const EVERY = /^(\s*(?:(?:CRON_)?TZ=\S+\s+)?@every\s+)(.*?\S)(\s+from\s.*\S)?\s*$/is;
const AT = /^\s*(?:(?:CRON_)?TZ=(\S+)\s+)?(?:@at|@every\s.*?\sfrom)\s+(.*\S)\s*$/is;

export function checkTiming(job: TimedJob, { zones, defaultZone }: TimingContext): Timing {
  const errors: ValidationError[] = [];
  let zone: ZoneTable = UTC;
  let schedule: Schedule | null = null;

  const mistake = job.timezone === '' ? undefined : zoneError(zones, job.timezone);
  if (mistake !== undefined)
    errors.push({ field: 'timezone', value: job.timezone, allowed: ZONE_SYNTAX, message: mistake });
  // As in Dkron, a child job may have a schedule that is ignored. It must still be valid.
  const { isScheduled } = triggersOf(job);
  if (job.schedule !== '' || isScheduled) {
    const parsed = parseSchedule(job.schedule, job.name);
    if (parsed.type === 'fault') errors.push(wordsError(job.schedule, zones) ?? parsed.fault);
    else {
      const name = zoneOf(parsed.schedule, job.timezone, defaultZone);
      const table = zones.table(name);
      if (table !== undefined) zone = table;
      // The cluster's stored default zone stays valid, even under a name that new jobs may not use.
      const isKept = name === job.timezone || (name === defaultZone && table !== undefined);
      const nameMistake = isKept ? undefined : zoneError(zones, name);
      if (nameMistake !== undefined) {
        const message = `'${name.slice(0, 64)}' ${nameMistake}`;
        errors.push({ field: 'schedule', value: job.schedule, allowed: ZONE_SYNTAX, message });
      }
      if (isScheduled) schedule = parsed.schedule;
    }
  }
  if (job.startsAtMs !== null && job.expiresAtMs !== null && job.startsAtMs >= job.expiresAtMs) {
    const value = writeInstant(job.expiresAtMs);
    const message = 'the job would expire before it starts';
    errors.push({ field: 'expires_at', value, allowed: 'a time after starts_at', message });
  }
  return { faults: errors, schedule, zone };
}

export function timingWarnings(job: TimedJob, timing: Timing, context: TimingContext): readonly string[] {
  const { schedule } = timing;
  const isOver = !triggersOf(job).isScheduled && job.expiresAtMs !== null && job.expiresAtMs < context.nowMs;
  if (isOver) return ['expires_at has passed: the job does not run after its parent'];
  // `@manually` is not meant to fire.
  if (schedule === null || schedule.type === 'manual') return [];
  const warnings = [neverFiresWarning(job, schedule, timing.zone, context.nowMs)];
  if (isUnanchored(schedule) && job.startsAtMs !== null && job.startsAtMs > context.nowMs) {
    const first = writeInstantIn(Math.ceil(job.startsAtMs / 1_000) * 1_000, timing.zone);
    const anchored = `${withoutComments(job.schedule).trim()} from ${first}`;
    warnings.push(
      `the interval counts from when it was first saved, not from starts_at: to start it then, use '${anchored}'`,
    );
  }
  const fromMs = Math.max(context.nowMs, job.startsAtMs ?? 0);
  const toMs = Math.min(fromMs + YEAR_MS, job.expiresAtMs ?? Number.POSITIVE_INFINITY);
  // A zone in front of `@every` has no effect, but shows which local time is meant.
  const [, ownZone] = /^\s*(?:CRON_)?TZ=(\S+)/i.exec(job.schedule) ?? [];
  warnings.push(
    wholeDaysWarning(schedule, (ownZone && context.zones.table(ownZone)) || timing.zone, fromMs, toMs, ownZone),
  );
  if (schedule.type === 'cron') {
    const zoneName = zoneOf(schedule, job.timezone, context.defaultZone);
    if (job.timezone !== '' && context.zones.table(job.timezone)?.zone !== timing.zone.zone)
      warnings.push(
        `the schedule's own time zone ${zoneName} overrides the timezone ${job.timezone}: to use ${job.timezone}, remove the time zone from the schedule`,
      );
    warnings.push(legacyZoneWarning(context.zones, zoneName) ?? misleadingZoneWarning(zoneName));
    warnings.push(dayFieldsWarning(job.schedule, schedule.lines[0]));
  }
  return [...warnings.filter((warning) => warning !== undefined), ...scheduleWarnings(job.schedule, schedule)];
}

function isUnanchored(schedule: Schedule): boolean {
  return schedule.type === 'every' && schedule.firstMs === undefined;
}

function neverFiresWarning(job: TimedJob, schedule: Schedule, zone: ZoneTable, nowMs: number): string | undefined {
  const atMs = schedule.type === 'at' ? schedule.atMs : Number.POSITIVE_INFINITY;
  if (atMs <= nowMs - CATCH_UP_WINDOW_MS)
    return `the time of '${job.schedule}' has passed: the job does not run by its schedule`;
  // A time within the last minute still runs.
  const fromMs = Math.min(nowMs, atMs - 1);
  const afterMs = Math.max(fromMs, (job.startsAtMs ?? fromMs) - 1);
  // An interval always fires eventually, but its times are unknown until it has an anchor.
  const nextMs = isUnanchored(schedule) ? afterMs : nextInstant(schedule, { zone, anchorMs: 0 }, afterMs);
  if (nextMs !== null && nextMs <= (job.expiresAtMs ?? nextMs)) return undefined;
  return `the schedule '${job.schedule}' never fires${nextMs === null ? '' : ' before expires_at'}`;
}

/**
 * Warns if standard cron would combine the two day fields differently. If both are restricted, Carillon, Dkron and cron
 * all require only one to match. But most crons treat any field that starts with a star as unrestricted, even with a
 * step, and then require both: there, `*\/2 * 1` means Mondays with an odd date.
 */
function dayFieldsWarning(text: string, { eitherDay }: Cron): string | undefined {
  if (text.includes('@') || usesExtendedSyntax(text)) return undefined;
  const [dayOfMonth = '', , weekday = ''] = text.split(/\s+/).slice(-3);
  const isEitherInCron = !/^[*?]/.test(dayOfMonth) && !/^[*?]/.test(weekday);
  if (isEitherInCron === eitherDay) return undefined;
  const [here, there] = eitherDay ? ['either', `both; write '+${weekday}' for that`] : ['both', 'either'];
  return `'${text}' fires on days that match ${here} of '${dayOfMonth}' and '${weekday}', as in Dkron: cron uses days that match ${there}`;
}

/** A DST transition that skips or repeats scheduled times. */
export interface DstTransition {
  readonly atMs: number;
  /** True if the clock moves forward and skips the times; false if it repeats them. */
  readonly isForward: boolean;
  /** The first affected local time, read as if it were UTC. */
  readonly localMs: number;
  readonly count: number;
}

/** Returns the transitions in (from, to] that affect the expressions. */
export function dstTransitions(
  lines: CronList,
  zone: ZoneTable,
  fromMs: number,
  toMs: number,
): readonly DstTransition[] {
  return zone.transitionsMs.flatMap((atMs) => {
    if (atMs <= fromMs || atMs > toMs) return [];
    const before = (atMs + offsetAt(zone, atMs - 1)) / 1_000;
    const after = (atMs + offsetAt(zone, atMs)) / 1_000;
    const [first, limit] = [Math.min(before, after), Math.max(before, after)];
    const second = nextWallSecond(lines, first, limit);
    if (second === null) return [];
    const count = countWallSeconds(lines, first, limit);
    return [{ atMs, isForward: before < after, localMs: second * 1_000, count }];
  });
}

const YEAR_MS = 366 * DAY_MS;
