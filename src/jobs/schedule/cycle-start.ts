/**
 * A cycle begins on the day of its `from`, or else of `starts_at`. The weeks of a stored expression always run from
 * Monday to Sunday, on every server version, so a save rewrites the expression: it adds the start date, and moves the
 * days that follow the first Sunday to a second line.
 *
 *   0 9 * * 0-4 every 2 weeks from 2037-01-04   ──►   0 9 * * 0 every 2 weeks from 2037-01-04
 *                                                     0 9 * * 1,2,3,4 every 2 weeks from 2037-01-05
 */
import { DAY_MS } from '../../base/time-units.ts';
import type { Job } from '../job.ts';
import { hasBit } from './cron/bits.ts';
import { type Cron, type DayCycle, ORIGIN_DAY } from './cron/cron.ts';
import { withoutComments } from './cron/crontab-mistakes.ts';
import { splitCycle, writeCycle } from './cron/day-cycle.ts';
import { hasDayCycle, parseSchedule } from './schedule.ts';
import { weekdayOf } from './time/civil-date.ts';
import { offsetAt, type ZoneTable } from './time/zone.ts';

type Cycled = Pick<Job, 'schedule' | 'startsAtMs'>;

/** Returns the expression to store. A cycle that `stored` has too keeps its days, whatever its time of day. */
export function withCycleStarts({ schedule, startsAtMs }: Cycled, zone: ZoneTable, stored?: Cycled): string {
  if (!hasDayCycle(schedule)) return schedule;
  const startDay = startsAtMs === null ? undefined : Math.floor((startsAtMs + offsetAt(zone, startsAtMs)) / DAY_MS);
  const known = linesOf(stored?.schedule ?? '').filter(
    ({ cycle }) => cycle?.firstDay !== undefined || stored?.startsAtMs === startsAtMs,
  );
  const rewrite = (text: string): string => {
    const [line] = linesOf(text);
    if (line?.cycle === undefined) return text;
    const { cycle, weekdays } = line;
    const same = known.filter((one) => one.cycle !== undefined && writeCycle(one.cycle) === writeCycle(cycle));
    if (same.some((one) => one.weekdays === weekdays)) return text;
    const fromDay = cycle.firstDay ?? (same.length === 0 ? startDay : undefined) ?? dayBeforeOrigin(weekdays);
    return fromDay === undefined ? text : beginningOn(fromDay, text, cycle, weekdays);
  };
  // One expression may be folded over several lines.
  const unfolded = withoutComments(schedule).trim().replace(/\s+/g, ' ');
  const written = linesOf(unfolded).length === 1 ? [unfolded] : schedule.split(/\r\n|\n|\r/);
  const rewritten = written.map(rewrite);
  return rewritten.every((text, index) => text === written[index]) ? schedule : rewritten.join('\n');
}

function linesOf(text: string): readonly Cron[] {
  const parsed = parseSchedule(text);
  return parsed.type === 'schedule' && parsed.schedule.type === 'cron' ? parsed.schedule.lines : [];
}

/** Without any start date, consecutive days such as Sunday to Thursday begin before the origin, to stay together. */
function dayBeforeOrigin(weekdays: number): number | undefined {
  const isScheduled = (day: number): boolean => hasBit(weekdays, weekdayOf(day));
  const gap = [0, 1, 2, 3, 4, 5, 6].find((back) => !isScheduled(ORIGIN_DAY - back));
  return gap === undefined || gap < 2 ? undefined : ORIGIN_DAY - gap + 1;
}

function beginningOn(fromDay: number, text: string, cycle: DayCycle, weekdays: number): string {
  const [expression] = splitCycle(withoutComments(text).trim());
  const days = [0, 1, 2, 3, 4, 5, 6].map((ahead) => fromDay + ahead).filter((day) => hasBit(weekdays, weekdayOf(day)));
  const weeks = [...Map.groupBy(days, (day) => Math.floor((day - ORIGIN_DAY) / 7)).values()];
  const cycleFrom = ([firstDay = fromDay]: readonly number[]): string => writeCycle({ ...cycle, firstDay });
  if (cycle.unit === 'days' || weeks.length === 1)
    return cycle.firstDay === undefined ? `${expression} ${cycleFrom([fromDay])}` : text;
  const fields = expression.split(/\s+/);
  const hasYear = fields.filter((field) => !field.includes('=')).length === 7;
  return weeks
    .map((own) => `${fields.with(hasYear ? -2 : -1, own.map(weekdayOf).join()).join(' ')} ${cycleFrom(own)}`)
    .join('\n');
}
