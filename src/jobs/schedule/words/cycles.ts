/** Phrases of several days or weeks, such as "every other Monday", as the cycle that follows a cron expression. */
import { DAY_MS } from '../../../base/time-units.ts';
import { CYCLE_COUNT_MAX } from '../cron/day-cycle.ts';
import { WEEKDAYS, weekdayOf } from '../time/civil-date.ts';
import { readInstant } from '../time/instant.ts';
import type { Clauses } from './clauses.ts';
import { readMonths, readOrdinal, UnclearPhrase } from './vocabulary.ts';

export const EVERY_OTHER_MONDAY = 'every other Monday at 9am from 2030-01-07';

export interface CycleReading {
  /** The clauses that specify the cron fields. */
  readonly clauses: Clauses;
  /** Absent if the cron fields say everything. */
  readonly cycle?: string;
}

export function readCycle({ cycle, start, ...clauses }: Clauses): CycleReading {
  const [, amount = '1', letter] = /^(other|\d+) ?([dw])/.exec(cycle ?? '') ?? [];
  const given = amount === 'other' ? 2 : Number(amount);
  const hasWeekdays = (clauses.weekdays ?? clauses.exceptDays) !== undefined;
  const isWholeWeeks = letter === 'd' && hasWeekdays && given % 7 === 0;
  const [count, unit] = isWholeWeeks ? [given / 7, 'week'] : [given, letter === 'w' ? 'week' : 'day'];
  if (count < 1 || count > CYCLE_COUNT_MAX)
    throw new UnclearPhrase(`the number of ${unit}s must be from 1 to ${CYCLE_COUNT_MAX}`, EVERY_OTHER_MONDAY);
  if (count === 1 && start !== undefined)
    throw new UnclearPhrase('only a schedule of several days or weeks has a start date: set starts_at instead');
  if (cycle === undefined) return { clauses };

  const { period = 'day', nth, monthDays, count: repetitions } = clauses;
  if (
    period !== 'day' ||
    (nth ?? monthDays ?? repetitions) !== undefined ||
    (unit === 'day' && count > 1 && hasWeekdays)
  )
    throw new UnclearPhrase(
      'specifies days in two ways: which applies?',
      'every 2 weeks on Monday and Thursday at 9am',
    );
  // "Daily, every other week" has all days of the week.
  const own = { ...clauses, period: clauses.period ?? (hasWeekdays ? 'day' : unit) };
  if (count === 1) return { clauses: own };
  const date = start === undefined ? undefined : readDate(start);
  const text = `every ${count} ${unit}s${date === undefined ? '' : ` from ${date.text}`}`;
  if (own.period === 'day') return { clauses: own, cycle: text };
  if (date === undefined) throw new UnclearPhrase('on which day of the week?', `every ${count} weeks on Monday at 9am`);
  return { clauses: { ...own, weekdays: date.weekday }, cycle: text };
}

/** Reads `2030-01-07`, `january 7, 2030` or `the 7th of january 2030`. */
function readDate(words: string): { readonly text: string; readonly weekday: string } {
  const [year, month, day] = [/\d{4}/, /\b(?!the|of)[a-z]{3,}/, /\b\d\d?(?!\d)/].map((part) => part.exec(words)?.[0]);
  const parts = month === undefined ? [words] : [year, readMonths(month)[0], readOrdinal(day ?? '')];
  const text = parts.map((part) => String(part).padStart(2, '0')).join('-');
  const dateMs = readInstant(text);
  if (typeof dateMs !== 'number') throw new UnclearPhrase(`${words} is not a date`, EVERY_OTHER_MONDAY);
  return { text, weekday: WEEKDAYS[weekdayOf(dateMs / DAY_MS)] ?? '' };
}
