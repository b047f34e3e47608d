/** The days that a phrase specifies, as the cron fields for day of month, month and day of week. */
import { type Clauses, TWO_SCHEDULES } from './clauses.ts';
import { itemsOf, readMonths, readOrdinal, readWeekdays, TO, UnclearPhrase, writeField } from './vocabulary.ts';

export const EVERY_DAY = '* * *';

export function writeDays(clauses: Clauses): string {
  const { weekdays, exceptDays, nth, monthDays, period, months, dateMonth } = clauses;
  const kinds = [weekdays ?? exceptDays, nth, monthDays].filter((words) => words !== undefined);
  if (kinds.length > 1 || (months !== undefined && dateMonth !== undefined))
    throw new UnclearPhrase('specifies days in two ways: must both match, or either?', TWO_SCHEDULES);
  if (nth !== undefined || monthDays !== undefined) return writeDaysOfMonth(clauses);
  if (kinds.length === 0) return writeImpliedDays(clauses);

  if (period !== undefined && period !== 'day' && (period !== 'week' || weekdays === undefined))
    throw new UnclearPhrase(`on which days of the ${period}?`, 'the first Monday of the month at 9am');
  const excluded = exceptDays === undefined ? [] : readWeekdays(exceptDays);
  const days = readWeekdays(weekdays ?? 'sun-sat').filter((day) => !excluded.includes(day));
  if (days.length === 0) throw new UnclearPhrase('excludes all of its days');
  return `* ${writeMonths(months)} ${writeWeekdays(days)}`;
}

/** Sunday is 0 or 7, and is written last. */
export function writeWeekdays(days: readonly number[]): string {
  if (days.length === 7) return '*';
  const field = days
    .map((day) => day || 7)
    .sort()
    .join();
  return field === '1,2,3,4,5' ? '1-5' : field.replace('7', '0');
}

/** A period without a day starts on its first day, as `@weekly`, `@monthly` and `@yearly` do. */
function writeImpliedDays(clauses: Clauses): string {
  const { period, months, times } = clauses;
  const isRepeated = (clauses.interval ?? clauses.minutes) !== undefined;
  if (period === 'day' || (period === undefined && (isRepeated || itemsOf(times ?? '').length > 1)))
    return `* ${writeMonths(months)} *`;
  if (period === undefined || isRepeated || (period === 'week' && (times ?? months) !== undefined))
    throw new UnclearPhrase('on which days?', `${period === 'week' ? 'Mondays' : 'every day'} at 9am`);
  return period === 'week' ? '* * 0' : writeDaysOfMonth({ ...clauses, monthDays: '1' });
}

function writeDaysOfMonth(clauses: Clauses): string {
  const { nth, nthDay = '', monthDays = '', period, dateMonth, months = dateMonth } = clauses;
  if (period === 'week' || (nth !== undefined && (period === 'day' || (period ?? months) === undefined)))
    throw new UnclearPhrase(
      "is that a day of the month? For alternate weeks, write 'every other Tuesday'",
      'the second Tuesday of the month at 9am',
    );
  if (dateMonth !== undefined && (period === undefined ? clauses.year === undefined : period !== 'year'))
    throw new UnclearPhrase('every year, or once? Add "every year", or the year', 'every year on March 3 at 9am');
  const days = itemsOf(nth ?? monthDays).map((range) => range.split(new RegExp(TO)).map(readOrdinal).join('-'));
  const isLong = period === 'quarter' || (period === 'year' && months === undefined);
  if (isLong && months !== undefined) throw new UnclearPhrase('every quarter, or in those months?');
  const month = isLong ? monthsOfPeriod(period, days, nth === undefined ? 30 : 4) : writeMonths(months);
  if (nth === undefined) return `${days.join()} ${month} *`;
  if (nthDay !== 'weekday') {
    const [weekday] = readWeekdays(nthDay);
    return `* ${month} ${days.map((day) => (day === 'L' ? `${weekday}L` : `${weekday}#${day}`)).join()}`;
  }
  if (days.some((day) => day !== '1' && day !== 'L'))
    throw new UnclearPhrase('only the first and the last weekday of a month can be specified');
  return `${days.map((day) => `${day}W`).join()} ${month} *`;
}

/** The first days of a quarter or year are in its first month, up to `ordinalMax`, and the last in its last month. */
function monthsOfPeriod(period: string, days: readonly string[], ordinalMax: number): string {
  if (days.every((day) => day === 'L')) return period === 'year' ? '12' : '3,6,9,12';
  if (period === 'year' && days.join() === '1') return '1';
  if (period === 'quarter' && days.every((day) => Number(day) <= ordinalMax)) return '1,4,7,10';
  throw new UnclearPhrase('in which months?', 'on the 15th in March and September at 9am');
}

function writeMonths(months: string | undefined): string {
  return months === undefined ? '*' : writeField(readMonths(months), 12);
}
