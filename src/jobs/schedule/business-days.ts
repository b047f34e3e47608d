/** Evaluates a job's calendars: when they are closed (the job must not run), and where a scheduled time moves to. */
import { type Calendar, closedHoursOn, type Hours, isOpenOn } from './calendar.ts';
import type { MonthDays } from './cron/cron.ts';
import { DAY_SECONDS, dateOf, dayNumberOf, daysInMonth } from './time/civil-date.ts';
import { offsetPeriodAt, periodEndMs, periodOffsetMs, type ZoneTable } from './time/zone.ts';

/** Returns whether a calendar is closed at a local time (in seconds), and until when, at most the next midnight. */
function localClosureAt(calendars: readonly Calendar[], second: number) {
  const day = Math.floor(second / DAY_SECONDS);
  const time = second - day * DAY_SECONDS;
  const hours = calendars.flatMap((calendar) => closedHoursOn(calendar, day));
  let opens = time;
  const covers = ([from, to]: Hours) => from <= opens && opens < to;
  for (let next = hours.find(covers); next !== undefined; next = hours.find(covers)) opens = next[1];
  const isClosed = opens > time;
  const until = isClosed ? opens : Math.min(DAY_SECONDS, ...hours.flatMap(([from]) => (from > time ? [from] : [])));
  return { isClosed, until: day * DAY_SECONDS + until };
}

export interface Closures {
  readonly calendars: readonly Calendar[];
  readonly zone: ZoneTable;
}

/** Returns whether any calendar is closed at `atMs`. The result holds at least until `untilMs`. */
export function closedAt({ calendars, zone }: Closures, atMs: number) {
  if (calendars.some(({ isNeverOpen }) => isNeverOpen)) return { isClosed: true, untilMs: Number.POSITIVE_INFINITY };
  const period = offsetPeriodAt(zone, atMs);
  const offsetMs = periodOffsetMs(zone, period);
  const second = Math.floor((atMs + offsetMs) / 1_000);
  const { isClosed, until } = localClosureAt(calendars, second);
  const untilMs = Math.min(until * 1_000 - offsetMs, periodEndMs(zone, period)) - 1;
  const day = Math.floor(second / DAY_SECONDS);
  const fixed = calendars.filter((calendar) => calendar.edgesMs.length > 0 && !isOpenOn(calendar, day));
  if (isClosed || fixed.length === 0) return { isClosed, untilMs };
  const positions = fixed.map(({ edgesMs }) => ({ edgesMs, place: offsetPeriodAt({ transitionsMs: edgesMs }, atMs) }));
  const nextMs = positions.map(({ edgesMs, place }) => (edgesMs[place] ?? Number.POSITIVE_INFINITY) - 1);
  return { isClosed: positions.some(({ place }) => place % 2 === 1), untilMs: Math.min(untilMs, ...nextMs) };
}

/** A day that is closed for only some hours is still a business day. */
function isClosedDay(calendars: readonly Calendar[], day: number): boolean {
  const { isClosed, until } = localClosureAt(calendars, day * DAY_SECONDS);
  return isClosed && until === (day + 1) * DAY_SECONDS;
}

/** A time moves across at most this many closed days. If more follow, it stays on its own day and is skipped. */
export const MOVED_DAYS_MAX = 31;
/** Cache size. Covers the 100 years that are searched for an expression that never fires. */
const CACHED_MONTHS_MAX = 1_300;

/** Returns the nearest business day from `day` on in `direction`, or `day` itself if none is near enough. */
export function movedDay(day: number, calendars: readonly Calendar[], direction: 1 | -1): number {
  for (let distance = 0; distance <= MOVED_DAYS_MAX; distance += 1)
    if (!isClosedDay(calendars, day + distance * direction)) return day + distance * direction;
  return day;
}

export function includesDay(days: MonthDays, dayNumber: number): boolean {
  const { year, month, day } = dateOf(dayNumber);
  return ((days(year, month) >>> (day - 1)) & 1) === 1;
}

/** Moves each closed day of a schedule to the next (1) or previous (-1) business day. */
export function movedDays(scheduled: MonthDays, calendars: readonly Calendar[], direction: 1 | -1): MonthDays {
  const known = new Map<number, number>();
  return (year, month) => {
    const key = year * 12 + month;
    let days = known.get(key);
    if (days === undefined) {
      days = movedInto({ year, month }, scheduled, calendars, direction);
      if (known.size >= CACHED_MONTHS_MAX) known.clear();
      known.set(key, days);
    }
    return days;
  };
}

/** Returns the run days of one month as a bit set: bit n is day n + 1. */
function movedInto(
  { year, month }: { readonly year: number; readonly month: number },
  scheduled: MonthDays,
  calendars: readonly Calendar[],
  direction: 1 | -1,
): number {
  const first = dayNumberOf(year, month);
  const length = daysInMonth(year, month);
  const isScheduled = (number: number) => includesDay(scheduled, number);
  // Fast path: most months of a yearly schedule are far from any scheduled day.
  const origins = direction === 1 ? [-MOVED_DAYS_MAX, -1, 0] : [0, length, length - 1 + MOVED_DAYS_MAX];
  const isNear = origins.some((offset) => {
    const date = dateOf(first + offset);
    return scheduled(date.year, date.month) !== 0;
  });
  if (!isNear) return 0;
  const closed = Array.from({ length: length + 2 * MOVED_DAYS_MAX }, (_, at) =>
    isClosedDay(calendars, first - MOVED_DAYS_MAX + at),
  );
  const isClosed = (number: number) => closed[number - first + MOVED_DAYS_MAX] === true;
  /** Returns the consecutive closed days next to a day, up to the maximum move. */
  const adjacentClosedDays = (number: number, step: 1 | -1) => {
    const days: number[] = [];
    for (let day = number + step; days.length < MOVED_DAYS_MAX && isClosed(day); day += step) days.push(day);
    return days;
  };
  const runsOn = (number: number) =>
    isClosed(number)
      ? isScheduled(number) && adjacentClosedDays(number, direction).length === MOVED_DAYS_MAX
      : isScheduled(number) || adjacentClosedDays(number, direction === 1 ? -1 : 1).some(isScheduled);
  let days = 0;
  for (let day = 0; day < length; day += 1) if (runsOn(first + day)) days |= 1 << day;
  return days;
}
