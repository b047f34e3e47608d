/**
 * Converts iCalendar events to closures, the lines of a Carillon calendar that say when jobs do not run. All-day events
 * become closed days, others closed hours. Recurring events are expanded, since any occurrence may have an exception.
 */
import type ICAL from 'ical.js';
import { CodedError, messageOf } from '../../base/errors.ts';
import { CALENDAR_BYTES_MAX, CLOSURES_MAX } from '../../jobs/schedule/calendar.ts';
import { readInstantIn, writeInstant, writeInstantIn } from '../../jobs/schedule/time/instant.ts';
import { zoneOfWindows } from '../../jobs/schedule/time/windows-zones.ts';
import {
  offsetPeriodAt,
  periodEndMs,
  periodOffsetMs,
  UTC,
  type Zones,
  type ZoneTable,
} from '../../jobs/schedule/time/zone.ts';
import { expandRule, type RecurrenceRule } from './recurrence-rule.ts';

/** The closures from a week ago up to five years ahead. */
export interface ExpandedCalendar {
  readonly closed: readonly string[];
  /** Days after this date are open, whatever the file says. */
  readonly until: string;
}

const DAY_MS = 86_400_000;
const MINUTE_MS = 60_000;
/** Recent past days are included, because a job may still catch up on a scheduled time in them. */
const PAST_DAYS = 7;
const YEARS = 5;
/** Maximum number of occurrences per event; enough for an hourly event over the whole period. */
const REPEATS_MAX = 100_000;
const REMARK_MAX = 60;

export function isICalendar(text: string): boolean {
  return /^\s*BEGIN:VCALENDAR\b/i.test(text);
}

/** Throws `invalid` if the file cannot be parsed or has no current or future events. `what` prefixes the message. */
export async function closuresOf(
  text: string,
  what: string,
  { zones, nowMs }: { readonly zones: Zones; readonly nowMs: number },
): Promise<ExpandedCalendar> {
  const { default: ical } = await import('ical.js');
  const fromMs = Math.floor(nowMs / DAY_MS - PAST_DAYS) * DAY_MS;
  const toMs = fromMs + YEARS * 366 * DAY_MS;
  const occurrences: Occurrence[] = [];
  for (const event of eventsIn(ical, text, what, toMs)) {
    try {
      for (const { start, end, item } of timesOf(event, toMs)) {
        const found = { fromMs: localMs(start), toMs: localMs(end), remark: summaryOf(item) };
        if (found.toMs < fromMs || found.fromMs >= toMs || found.toMs <= found.fromMs) continue;
        const zone = zoneOf(start, item, 'dtstart', zones);
        occurrences.push({ ...found, zone, endZone: zoneOf(end, item, 'dtend', zones) ?? zone });
      }
    } catch (cause) {
      throw new CodedError('invalid', `${what}: event '${summaryOf(event)}': ${messageOf(cause)}`, { cause });
    }
  }
  if (occurrences.length === 0) throw new CodedError('invalid', `${what} has no events from ${dayOf(fromMs)} on`);
  return withinLimits(
    occurrences.toSorted((one, other) => one.fromMs - other.fromMs),
    toMs,
  );
}

type Ical = typeof ICAL;
type Event = InstanceType<Ical['Event']>;
type Component = InstanceType<Ical['Component']>;
type Recur = InstanceType<Ical['Recur']>;
type Time = InstanceType<Ical['Time']>;

/** Times are wall-clock times in the event's zone, encoded as if they were UTC. */
interface Occurrence {
  readonly fromMs: number;
  readonly toMs: number;
  readonly remark: string;
  /** Null means the job's time zone. */
  readonly zone: ZoneTable | null;
  readonly endZone: ZoneTable | null;
}

function eventsIn(ical: Ical, text: string, what: string, toMs: number): readonly Event[] {
  try {
    // Strip trailing whitespace, except on folded lines.
    const lines = text
      .trim()
      .replace(/\r\n?/g, '\n')
      .replace(/[ \t]+\n(?![ \t])/g, '\n');
    const parsed = ical.parse(lines) as unknown as readonly [unknown];
    const calendars = (typeof parsed[0] === 'string' ? [parsed] : parsed) as readonly unknown[][];
    return calendars.flatMap((one) => {
      const calendar = new ical.Component(one);
      boundRules(calendar, toMs);
      const all = calendar.getAllSubcomponents('vevent');
      const uidOf = (event: (typeof all)[number]) => event.getFirstPropertyValue('uid');
      const isException = (event: (typeof all)[number]) => event.hasProperty('recurrence-id');
      const repeating = new Set(all.filter((event) => !isException(event)).map(uidOf));
      return all
        .filter((event) => !(isException(event) && repeating.has(uidOf(event))))
        .map((event) => {
          const exceptions = all.filter(
            (other) => isException(other) && uidOf(other) === uidOf(event) && other !== event,
          );
          return new ical.Event(event, { exceptions, strictExceptions: true });
        });
    });
  } catch (cause) {
    throw new CodedError('invalid', `${what} is not an iCalendar file: ${messageOf(cause)}`, { cause });
  }
}

/** Makes ical.js use `expandRule` for the rules of events and time zones. It still applies `RDATE`, `EXDATE` and exceptions. */
function boundRules(calendar: Component, toMs: number): void {
  const zones = calendar.getAllSubcomponents('vtimezone').flatMap((zone) => zone.getAllSubcomponents());
  for (const component of [...zones, ...calendar.getAllSubcomponents('vevent')]) {
    for (const property of component.getAllProperties('rrule')) {
      const rule = property.getFirstValue() as Recur;
      Object.assign(rule, { iterator: (start: Time) => ruleIterator(rule, start, toMs) });
    }
  }
}

/** The part of `ICAL.RecurIterator` that ical.js itself uses. */
interface RuleIterator {
  last: Time | null;
  completed: boolean;
  next(): Time | null;
}

function ruleIterator(rule: Recur, start: Time, toMs: number): RuleIterator {
  // An all-day event ignores times of day.
  const { BYHOUR: _hours, BYMINUTE: _minutes, BYSECOND: _seconds, ...dayParts } = rule.parts;
  const parts = (start.isDate ? dayParts : rule.parts) as RecurrenceRule['parts'];
  const times = expandRule({ ...rule, parts }, localMs(start) / 1_000, toMs / 1_000);
  return {
    last: null,
    completed: false,
    next(): Time | null {
      const { value } = times.next();
      const time = value === undefined ? null : timeAt(value, start);
      this.last = time !== null && rule.until && time.compare(rule.until) > 0 ? null : time;
      this.completed = this.last === null;
      return this.last;
    },
  };
}

/** A wall-clock time with the zone and value type of `start`. */
function timeAt(seconds: number, start: Time): Time {
  const date = new Date(seconds * 1_000);
  return Object.assign(start.clone(), {
    ...{ year: date.getUTCFullYear(), month: date.getUTCMonth() + 1, day: date.getUTCDate() },
    ...{ hour: date.getUTCHours(), minute: date.getUTCMinutes(), second: date.getUTCSeconds() },
  });
}

interface Times {
  readonly start: Time;
  readonly end: Time;
  /** The event, or the exception that overrides this occurrence. */
  readonly item: Event;
}

function* timesOf(event: Event, toMs: number): Iterable<Times> {
  if (event.startDate === null || event.startDate === undefined) throw new Error('it has no start (DTSTART)');
  if (!event.isRecurring()) {
    if (!isCancelled(event)) yield { start: event.startDate, end: event.endDate, item: event };
    return;
  }
  const times = event.iterator();
  for (let count = 0; count < REPEATS_MAX; count += 1) {
    const next = times.next();
    if (!next || localMs(next) >= toMs) return;
    const { startDate: start, endDate: end, item } = event.getOccurrenceDetails(next);
    if (!isCancelled(item)) yield { start, end, item };
  }
  throw new Error('it repeats too often');
}

function isCancelled({ component }: Event): boolean {
  return String(component.getFirstPropertyValue('status')).toUpperCase() === 'CANCELLED';
}

function localMs({ year, month, day, hour, minute, second }: Time): number {
  const atMs = Date.UTC(year, month - 1, day, hour, minute, second);
  if (Number.isNaN(atMs) || month < 1) throw new Error('its time cannot be read');
  return atMs;
}

function summaryOf({ summary }: Event): string {
  return (summary ?? '')
    .replace(/[\s#]+/g, ' ')
    .trim()
    .slice(0, REMARK_MAX);
}

/** Resolves the zone by its IANA, Outlook or Thunderbird name, falling back to the file's own definition. */
function zoneOf(time: Time, { component }: Event, property: 'dtstart' | 'dtend', zones: Zones): ZoneTable | null {
  if (time.isDate) return null;
  if (time.zone?.tzid === 'UTC') return UTC;
  const name = component.getFirstProperty(property)?.getFirstParameter('tzid');
  if (!name) return null;
  const own = /\w+\/[\w+-]+$/.exec(name)?.[0] ?? name;
  const table = zones.table(name) ?? zones.table(zoneOfWindows(name) ?? own);
  if (table !== undefined) return table;
  if (time.zone === undefined || time.zone.tzid === 'floating') throw new Error(`there is no time zone '${name}'`);
  return { zone: name, transitionsMs: [], offsetsMs: [time.utcOffset() * 1_000] };
}

/** Keeps the earliest occurrences that fit within a calendar's size limits. */
function withinLimits(occurrences: readonly Occurrence[], toMs: number): ExpandedCalendar {
  const closed: string[] = [];
  let bytes = 0;
  for (const occurrence of occurrences) {
    const lines = linesOf(occurrence).filter((line) => !closed.includes(line));
    bytes += lines.reduce((sum, line) => sum + Buffer.byteLength(line) + 1, 0);
    if (closed.length + lines.length > CLOSURES_MAX || bytes > CALENDAR_BYTES_MAX)
      return { closed, until: dayOf(occurrence.fromMs) };
    closed.push(...lines);
  }
  return { closed, until: dayOf(toMs) };
}

/** Whole days apply in any time zone; partial days carry their UTC offset. */
function linesOf({ fromMs, toMs, remark, zone, endZone }: Occurrence): readonly string[] {
  const firstMs = Math.ceil(fromMs / DAY_MS) * DAY_MS;
  // Treat 23:59 and 23:59:59 as the end of the day.
  const endMs = Math.ceil(toMs / DAY_MS) * DAY_MS - toMs <= MINUTE_MS ? Math.ceil(toMs / DAY_MS) * DAY_MS : toMs;
  const lastMs = Math.floor(endMs / DAY_MS) * DAY_MS;
  const lines =
    lastMs < firstMs
      ? hoursOf(fromMs, endMs, zone)
      : [
          ...hoursOf(fromMs, firstMs, zone),
          ...(firstMs < lastMs ? [daysOf(firstMs, lastMs - DAY_MS)] : []),
          ...hoursOf(lastMs, endMs, endZone),
        ];
  return remark === '' ? lines : lines.map((line) => `${line} # ${remark}`);
}

function daysOf(firstMs: number, lastMs: number): string {
  return firstMs === lastMs ? dayOf(firstMs) : `${dayOf(firstMs)}..${dayOf(lastMs)}`;
}

/** Formats a range within one day. A DST change splits it into one line per offset. */
function hoursOf(fromMs: number, toMs: number, zone: ZoneTable | null): readonly string[] {
  if (zone === null) return fromMs < toMs ? [spanOf(fromMs, toMs)] : [];
  const [beginMs, endMs] = [fromMs, toMs].map((atMs) => readInstantIn(writeInstant(atMs).slice(0, 19), zone) ?? 0);
  const lines: string[] = [];
  for (let atMs = beginMs ?? 0; atMs < (endMs ?? 0); ) {
    const stretch = offsetPeriodAt(zone, atMs);
    const offsetMs = periodOffsetMs(zone, stretch);
    const midnightMs = Math.floor((atMs + offsetMs) / DAY_MS + 1) * DAY_MS - offsetMs;
    const untilMs = Math.min(endMs ?? 0, periodEndMs(zone, stretch), midnightMs);
    lines.push(`${spanOf(atMs + offsetMs, untilMs + offsetMs)} ${writeInstantIn(atMs, zone).slice(-6)}`);
    atMs = untilMs;
  }
  return lines;
}

function spanOf(fromMs: number, toMs: number): string {
  return `${dayOf(fromMs)} ${timeOf(fromMs)}-${toMs % DAY_MS === 0 ? '24:00' : timeOf(toMs + MINUTE_MS - 1)}`;
}

function dayOf(atMs: number): string {
  return writeInstant(atMs).slice(0, 10);
}

function timeOf(atMs: number): string {
  return writeInstant(atMs).slice(11, 16);
}
