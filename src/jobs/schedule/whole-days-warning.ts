/** An `@every` of whole days looks as if it kept its local time, but each of its days has exactly 24 hours. */
import { DAY_MS } from '../../base/time-units.ts';
import { CYCLE_COUNT_MAX } from './cron/day-cycle.ts';
import { WEEKDAY_NAMES } from './describe-schedule.ts';
import type { Schedule } from './schedule.ts';
import { weekdayOf } from './time/civil-date.ts';
import { writeInstant, writeInstantIn } from './time/instant.ts';
import { offsetAt, offsetPeriodAt, periodEndMs, type ZoneTable } from './time/zone.ts';

/** Warns if the zone's clock changes in (from, to], and recommends the schedule that keeps its local time. */
export function wholeDaysWarning(
  schedule: Schedule,
  zone: ZoneTable,
  fromMs: number,
  toMs: number,
  ownZone?: string,
): string | undefined {
  if (schedule.type !== 'every' || schedule.intervalMs % DAY_MS !== 0) return undefined;
  const days = schedule.intervalMs / DAY_MS;
  const [count, unit] = days % 7 === 0 ? [days / 7, 'week'] : [days, 'day'];
  if (count > CYCLE_COUNT_MAX || periodEndMs(zone, offsetPeriodAt(zone, fromMs)) > toMs) return undefined;

  const { firstMs } = schedule;
  const localMs = firstMs === undefined ? EXAMPLE_MS : firstMs + offsetAt(zone, firstMs);
  const [date, time = ''] = writeInstant(localMs).slice(0, -1).split('T');
  const words = [
    count === 1 ? `every ${unit}` : `every ${count} ${unit}s`,
    ...(unit === 'week' ? [`on ${WEEKDAY_NAMES[(weekdayOf(Math.floor(localMs / DAY_MS)) + 6) % 7]}`] : []),
    `at ${time.replace(/:00$/, '')}`,
    ...(count > 1 && firstMs !== undefined ? [`from ${date}`] : []),
    ...(ownZone === undefined ? [] : [ownZone]),
  ];
  // Only a cycle has a start date of its own.
  const startsLater = count === 1 && firstMs !== undefined && firstMs > fromMs;
  const start = startsLater ? ` with starts_at ${writeInstantIn(firstMs, zone)}` : '';
  return `the interval is exactly ${days * 24} hours, so its local time shifts with daylight saving time in ${zone.zone}: to keep the local time, use a schedule such as '${words.join(' ')}'${start}`;
}

/** A Monday at 09:00, for an interval whose times depend on when it was saved. */
const EXAMPLE_MS = 4 * DAY_MS + 9 * 3_600_000;
