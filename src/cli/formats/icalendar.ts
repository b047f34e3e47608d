/**
 * Converts iCalendar events to closures, the lines of a Carillon calendar that say when jobs do not run. All-day events
 * become closed days, others closed hours. Recurring events are expanded, since any occurrence may have an exception.
 */
import { CodedError, messageOf } from '../../base/errors.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { DAY_MS, MINUTE_MS } from '../../base/time-units.ts';
import { DAYS_MAX } from '../../jobs/schedule/calendar.ts';
import { calendarEnd } from '../../jobs/schedule/calendar-end.ts';
import { closuresBetween, dayText } from '../../jobs/schedule/closed-period.ts';
import { writeInstantIn } from '../../jobs/schedule/time/instant.ts';
import {
  offsetAt,
  offsetPeriodAt,
  periodEndMs,
  UTC,
  type Zones,
  type ZoneTable,
} from '../../jobs/schedule/time/zone.ts';
import { type Occurrence, occurrencesOf, seriesIn } from './icalendar-events.ts';
import { type Component, has, instantOf, textOf, zonesOf } from './icalendar-time.ts';
import { selectOccurrences } from './icalendar-window.ts';

/** The closures up to the end of the fifth year from now. */
export interface ExpandedCalendar {
  readonly closed: readonly string[];
  /** The calendar's last day; see `calendarEnd`. */
  readonly until: string;
  /** The last day that was imported, if the file's events continue after it. */
  readonly cutAfter?: string;
  /** What was ignored or assumed. */
  readonly warnings: readonly string[];
}

/** Recent past days count as current, because a job may still catch up on a scheduled time in them. */
const PAST_DAYS = 7;
const YEARS = 5;
const REMARK_MAX = 60;
/** The length of a day on which DST starts. A shorter event cannot close a whole day. */
const SHORT_DAY_MS = 23 * 3_600_000;
const NEEDED =
  /^(?:BEGIN:|END:|SUMMARY[:;]|STATUS:|(?:UID|SEQUENCE|DTSTART|DTEND|DURATION|RRULE|RDATE|EXDATE|RECURRENCE-ID|TZID|TZOFFSETFROM|TZOFFSETTO|X-OBSERVANCE|X-MICROSOFT-CDO-ALLDAYEVENT)\b)/i;

/**
 * Google's description of a day that is no public holiday. Its first line may list regions. In any language, its second
 * line points to Google's settings.
 */
const OBSERVANCE =
  /^DESCRIPTION(?:;[^:]*)?:(?:Observance\s*(?:\\n.*)?|(?:[^\\]|\\[,;]){1,2000}\\n.{0,80}Google[^>]{0,60}\s>\s[^>]{1,80})$/;
/** How Google marks the name of a public holiday that only some regions have. */
const REGIONAL = /\(r[eé]gional[^()]*\)\s*$/i;

export const EVENT_CHOICES = ['skip', 'keep'] as const;
type EventChoice = (typeof EVENT_CHOICES)[number];

/** What to do with the events that may not be holidays. */
export interface EventChoices {
  readonly observances?: EventChoice | undefined;
  readonly timedEvents?: EventChoice | undefined;
}

const LISTED_EVENTS_MAX = 5;

export function isICalendar(text: string): boolean {
  return /^\s*BEGIN:VCALENDAR\b/i.test(text);
}

/** Throws `invalid` if the file cannot be parsed, is ambiguous or has no events. `what` prefixes the message. */
export async function closuresOf(
  text: string,
  what: string,
  { zones, nowMs }: { readonly zones: Zones; readonly nowMs: number },
  { observances, timedEvents }: EventChoices = {},
): Promise<ExpandedCalendar> {
  const fromMs = Math.floor(nowMs / DAY_MS - PAST_DAYS) * DAY_MS;
  // Whole years, so that the result does not change from day to day.
  const toMs = Date.UTC(new Date(nowMs).getUTCFullYear() + YEARS + 1, 0);
  const calendars = await parse(text, what);
  const isObservance = ({ start, event }: Occurrence): boolean => start.isDate && has(event, 'x-observance');
  const inFile = calendars.flatMap((calendar) => occurrencesIn(calendar, what, { zones, fromMs, toMs }));
  const all = inFile.filter(
    (one) => !(observances === 'skip' && isObservance(one)) && !(timedEvents === 'skip' && isTimed(one)),
  );
  const current = all.filter(({ start, endMs }) => Math.max(endMs, instantOf(start)) >= fromMs && start.wallMs < toMs);
  if (timedEvents === undefined && all.some((one) => !isEmpty(one) && !isTimed(one))) refuseTimedEvents(current, what);
  const empty = [...new Set(current.filter(isEmpty).map(({ event }) => event))];
  const warnings = empty.slice(0, 1).map((event) => {
    const ignored = `ignored ${pluralize(empty.length, 'event')} without an end after the start`;
    return `${ignored}, such as '${summaryOf(event)}'`;
  });
  const observed = [...new Set(current.filter(isObservance).map(({ event }) => summaryOf(event)))];
  if (observed.length > 0 && observances === undefined)
    throw new CodedError(
      'invalid',
      `${what} has ${pluralize(observed.length, 'observance')}, such as '${observed[0]}', which is not a public holiday: pass --observances skip or keep, or set observances in the job file`,
    );
  const regional = current.filter(({ event }) => REGIONAL.test(textOf(event, 'summary')));
  const regionalNames = [...new Set(regional.map(({ event }) => summaryOf(event)))];
  if (regionalNames.length > 0 && observances !== 'keep')
    warnings.push(
      `the closed days include ${pluralize(regionalNames.length, 'regional holiday')}, such as '${regionalNames[0]}', which closes its day everywhere: use a file for your region`,
    );
  // No backfill reaches before 1970.
  const occurrences = all
    .filter((one) => !isEmpty(one) && one.endMs > 0 && one.start.wallMs < toMs)
    .sort((one, other) => one.start.wallMs - other.start.wallMs);
  const { closed, firstFullDay, lastFullDay } = selectOccurrences(occurrences, fromMs, linesWithRemark);
  // A broken feed must not empty a stored calendar.
  if (closed.length === 0)
    throw new CodedError('invalid', [`${what} has no events before ${dayText(toMs)}`, ...warnings].join(': '));
  const listed = calendarEnd(closed) ?? dayText(toMs);
  const withoutPastRepeats = all.filter(({ event, endMs }) => endMs >= fromMs || !has(event, 'rrule'));
  const [until = listed] = [listed, lastFullDay ?? listed, listedYearsEnd(withoutPastRepeats, nowMs) ?? listed].sort();
  // A rule is followed only up to `toMs`, so one that still occurs in the last year is taken to continue.
  const continues = all.some(({ start, event }) => start.wallMs >= toMs - (has(event, 'rrule') ? 366 * DAY_MS : 0));
  const cutAfter = lastFullDay ?? (continues ? dayText(toMs - DAY_MS) : undefined);
  return {
    closed: [
      ...closed,
      ...(firstFullDay === undefined ? [] : [`# starts: ${firstFullDay}`]),
      ...(until === listed ? [] : [`# ends: ${until}`]),
    ],
    until,
    ...(cutAfter !== undefined && { cutAfter }),
    warnings: warnings.map((warning) => `${what}: ${warning}`),
  };
}

function isEmpty({ start, endMs }: Occurrence): boolean {
  return endMs <= instantOf(start);
}

/** An event with times that covers whole days, as Outlook writes a holiday, does not count. */
function isTimed(occurrence: Occurrence): boolean {
  return !occurrence.start.isDate && !isEmpty(occurrence) && linesOf(occurrence).some((line) => line.includes(':'));
}

/** Among holidays, a timed event may be an early close, or a working day that makes up for a holiday. */
function refuseTimedEvents(occurrences: readonly Occurrence[], what: string): void {
  const timed = [...Map.groupBy(occurrences.filter(isTimed), ({ event }) => event)];
  if (timed.length === 0) return;
  const listed = timed
    .slice(0, LISTED_EVENTS_MAX)
    .map(([event, [first]]) => `'${summaryOf(event)}' on ${dayText(first?.start.wallMs ?? 0)}`);
  const more = timed.length > listed.length ? ` and ${timed.length - listed.length} more` : '';
  throw new CodedError(
    'invalid',
    `${what} mixes whole days with timed events, which may be working hours: ${listed.join(', ')}${more}. Pass --timed-events skip to ignore them, or --timed-events keep to close their hours; in a job file, set timed_events`,
  );
}

/** Warns if a declared end, a date or `never`, would hide that later events were not imported. */
export function endWarnings(cutAfter: string | undefined, end: string): readonly string[] {
  if (cutAfter === undefined || end <= cutAfter) return [];
  return [
    `the events after ${cutAfter} were not imported, so later days are open although the end is set to ${end}: remove that setting, and import the file regularly`,
  ];
}

async function parse(text: string, what: string): Promise<readonly Component[]> {
  const { default: ical } = await import('ical.js');
  try {
    const lines = text
      .trim()
      .replace(/\r\n?/g, '\n')
      // Unfold first: whitespace at the end of a folded line is part of the value.
      .replace(/\n[ \t]/g, '')
      .split('\n')
      .map((line) => (OBSERVANCE.test(line) ? 'X-OBSERVANCE:TRUE' : line))
      // Other properties are often malformed, and must not make ical.js refuse the file.
      .filter((line) => NEEDED.test(line) && !/^(?:RRULE|RDATE|EXDATE)\b[^:]*:\s*$/i.test(line))
      // Rules and times are case-insensitive, but ical.js reads only upper case.
      .map((line) => line.trimEnd().replace(/^RRULE:.*|(?<=[:,/]\d{8})t\d{6}z?/gi, (part) => part.toUpperCase()));
    const parsed = ical.parse(lines.join('\n')) as unknown as Component | readonly Component[];
    return (typeof parsed[0] === 'string' ? [parsed] : parsed) as readonly Component[];
  } catch (cause) {
    throw new CodedError('invalid', `${what} is not an iCalendar file: ${messageOf(cause)}`, { cause });
  }
}

/** Returns the occurrences up to `toMs`. Only past ones may have an unknown time zone. */
function occurrencesIn(
  calendar: Component,
  what: string,
  { zones, fromMs, toMs }: { readonly zones: Zones; readonly fromMs: number; readonly toMs: number },
): readonly Occurrence[] {
  const fileZones = zonesOf(calendar, zones, toMs + 366 * DAY_MS);
  return seriesIn(calendar).flatMap((series) => {
    try {
      const all = [...occurrencesOf(series, fileZones, toMs)];
      const current = all.filter(({ endMs }) => endMs >= fromMs);
      const unknown = current.find(({ start }) => start.zone?.isUnknown === true)?.start.zone;
      if (unknown) throw new Error(`there is no time zone '${unknown.zone}'`);
      return all;
    } catch (cause) {
      throw new CodedError('invalid', `${what}: event '${summaryOf(series.event)}': ${messageOf(cause)}`, { cause });
    }
  });
}

/**
 * Holiday files often have a rule for Christmas, but list Easter year by year. Such a file is complete only until the
 * end of the last year that it lists. Returns undefined if it has no rules, or has listed nothing since last year.
 */
function listedYearsEnd(occurrences: readonly Occurrence[], nowMs: number): string | undefined {
  const isListed = ({ event }: Occurrence): boolean => !has(event, 'rrule') && !has(event, 'recurrence-id');
  if (occurrences.every(isListed)) return undefined;
  const yearOf = (atMs: number): number => Number(dayText(atMs).slice(0, 4));
  const years = new Map<string, Set<number>>();
  for (const { start, event } of occurrences.filter((one) => one.start.isDate && isListed(one)))
    years.set(summaryOf(event), (years.get(summaryOf(event)) ?? new Set<number>()).add(yearOf(start.wallMs)));
  let last = 0;
  for (const own of years.values()) if (own.size > 1) last = Math.max(last, ...own);
  return last < yearOf(nowMs) - 1 ? undefined : `${last}-12-31`;
}

function summaryOf(event: Component): string {
  return textOf(event, 'summary')
    .replace(/[\s#]+/g, ' ')
    .trim()
    .slice(0, REMARK_MAX);
}

function linesWithRemark(occurrence: Occurrence): readonly string[] {
  const remark = summaryOf(occurrence.event);
  return linesOf(occurrence).map((line) => (remark === '' ? line : `${line} # ${remark}`));
}

/** Dates and floating times apply in any time zone; all other times carry their UTC offset. */
function linesOf({ start, endMs, event }: Occurrence): readonly string[] {
  const zone = start.zone ?? UTC;
  const fromMs = instantOf(start);
  const clippedMs = Math.min(endMs, fromMs + (DAYS_MAX - 1) * DAY_MS);
  const wallEndMs = clippedMs + offsetAt(zone, clippedMs);
  // Treat 23:59 and 23:59:59 as the end of the day.
  const restMs = Math.ceil(wallEndMs / DAY_MS) * DAY_MS - wallEndMs;
  const toMs = restMs <= MINUTE_MS ? clippedMs + restMs : clippedMs;
  if (start.zone === null) return closuresBetween(fromMs, toMs);
  // Outlook and some holiday feeds write an all-day event as midnight to midnight in their own zone.
  const days = Math.round((toMs - fromMs) / DAY_MS);
  const isMarked = textOf(event, 'x-microsoft-cdo-alldayevent').toUpperCase() === 'TRUE';
  const isOneDay = days === 1 && restMs <= MINUTE_MS && zone !== UTC;
  if (start.wallMs % DAY_MS === 0 && days > 0 && (isMarked || isOneDay))
    return closuresBetween(start.wallMs, start.wallMs + days * DAY_MS);
  if (toMs - fromMs < SHORT_DAY_MS) return hoursOf(fromMs, toMs, zone);
  return [`${boundOf(fromMs, zone)}..${boundOf(Math.ceil(toMs / MINUTE_MS) * MINUTE_MS, zone)}`];
}

function boundOf(atMs: number, zone: ZoneTable): string {
  const text = writeInstantIn(atMs, zone);
  return `${text.slice(0, 10)} ${text.slice(11, 16)} ${text.slice(-6)}`;
}

/** Returns one line per day and UTC offset. */
function hoursOf(fromMs: number, toMs: number, zone: ZoneTable): readonly string[] {
  const lines: string[] = [];
  for (let atMs = fromMs; atMs < toMs;) {
    const offsetMs = offsetAt(zone, atMs);
    const untilMs = Math.min(toMs, periodEndMs(zone, offsetPeriodAt(zone, atMs)));
    lines.push(...closuresBetween(atMs + offsetMs, untilMs + offsetMs, writeInstantIn(atMs, zone).slice(-6)));
    atMs = untilMs;
  }
  return lines;
}
