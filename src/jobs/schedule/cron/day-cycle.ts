/**
 * Parses the cycle that restricts a cron expression to every Nth day or week, as in
 * `0 9 * * 1 every 2 weeks from 2030-01-07`. A cycle counts calendar days, so its times follow the local clock. Its phase
 * depends only on its text, never on when it was saved.
 */
import { DAY_MS } from '../../../base/time-units.ts';
import { weekdayOf } from '../time/civil-date.ts';
import { readInstant, writeInstant } from '../time/instant.ts';
import { hasBit } from './bits.ts';
import type { Cron, DayCycle } from './cron.ts';

export const CYCLE_COUNT_MAX = 999;

/** Splits a line into its cron fields and, if it has one, the text of its cycle. */
export function splitCycle(line: string): readonly [fields: string, cycle?: string] {
  const start = line.search(/\severy\s/i);
  return start < 0 ? [line] : [line.slice(0, start).trim(), line.slice(start).trim()];
}

/** Returns the expression with the cycle, or a message that says why the cycle is invalid. */
export function withCycle(line: Cron, text: string): Cron | string {
  const [, digits, word = '', from] = /^every\s+(\d+)\s*(day|week)s?(?:\s+from\s+(\S+))?$/i.exec(text) ?? [];
  if (digits === undefined) return `'${text.slice(0, 40)}' is not a number of days or weeks`;
  const [count, unit] = [Number(digits), word.toLowerCase() === 'day' ? 'days' : 'weeks'] as const;
  if (count < 2 || count > CYCLE_COUNT_MAX) return `the number of ${unit} must be from 2 to ${CYCLE_COUNT_MAX}`;
  const [, , , daysOfMonth, , weekdays] = line.text.split(' ');
  if (daysOfMonth !== '*' || line.movingWeekdays.length > 0)
    return `every ${count} ${unit} cannot be combined with days of the month`;
  if (unit === 'days' && weekdays !== '*') return `every ${count} days cannot be combined with days of the week`;
  if (unit === 'weeks' && weekdays === '*')
    return `on which days of the week? For one day, use '0 9 * * 1 every ${count} weeks'. For all seven, use '0 9 * * mon-sun every ${count} weeks'`;

  let cycle: DayCycle = { count, unit };
  if (from !== undefined) {
    const fromMs = readInstant(`${from}T00:00`);
    if (typeof fromMs !== 'number') return `'${from.slice(0, 40)}' is not a date`;
    let firstDay = fromMs / DAY_MS;
    while (!hasBit(line.weekdays, weekdayOf(firstDay))) firstDay += 1;
    cycle = { count, unit, firstDay };
  }
  return { ...line, text: `${line.text} ${writeCycle(cycle)}`, cycle };
}

export function writeCycle({ count, unit, firstDay }: DayCycle): string {
  const from = firstDay === undefined ? '' : ` from ${writeInstant(firstDay * DAY_MS).slice(0, 10)}`;
  return `every ${count} ${unit}${from}`;
}
