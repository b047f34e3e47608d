/** Units are case-insensitive, so `3M` is three minutes. Many people mean months, for which durations have no unit. */
import type { ValidationError } from '../../../base/errors.ts';

/** Longer texts are no duration, rate or interval. */
const LENGTH_MAX = 400;
const DAYS_PER_MONTH = 30;

/** The amount before a unit. A rate may omit it, as in `100/M`. */
const AMOUNT = String.raw`(?:(?<![\w.,:])(\d+(?:[.,]\d+)?|\.\d+)\s*|(?<=\d\s*/\s*))`;
const CAPITAL_M = new RegExp(`${AMOUNT}M(?![A-Za-z])`);
const MONTH_UNIT = new RegExp(String.raw`${AMOUNT}(?:mos?|mons?|mths?|months?)\b`, 'i');
/** In `1H 30M` and `3M30S`, the neighbouring unit shows that minutes are meant. */
const LARGER_UNIT_BEFORE = /\d\s*[hdw][a-z]*[\s,]*(?:and\s+)?$/i;
const SECONDS_AFTER = /^[\s,]*(?:and\s+)?[\d.,]+\s*m?s/i;
/** Elsewhere in a schedule, as in `at 9 M-F`, an `M` is rather Monday. */
const INTERVAL = /\bevery\s*[\d.,]+\s*M|^\s*[\d.,]+\s*M\s*$/i;

/** `value` is what was given for a duration, a rate or a schedule. Returns at most one warning. */
export function monthWarnings(field: string, value: unknown): readonly string[] {
  const match = capitalMIn(value);
  if (match === undefined) return [];
  const [written, amount] = match;
  const [count, plural] = [amount ?? '1', (amount ?? '1') === '1' ? '' : 's'];
  const meaning = `${count} minute${plural}, not ${count} month${plural}`;
  const advice = `write ${amount ?? '/'}m for minutes, or ${monthsForm(field, match)} for months`;
  return [`${written} in ${field} means ${meaning}: ${advice}`];
}

/** Extends the error of a duration, a rate or an interval whose value seems to be in months. */
export function withMonthHint(fault: ValidationError): ValidationError {
  const { field, value, allowed, message } = fault;
  if (!isShortText(value) || message.includes('for months')) return fault;
  const isDuration = /\bduration\b|\bper period\b|such as \d+[smhd]\b/.test(allowed);
  const capital = isDuration || (field === 'schedule' && INTERVAL.test(value)) ? capitalMIn(value) : undefined;
  const match = capital ?? (isDuration ? MONTH_UNIT.exec(value) : null);
  if (match === null) return fault;
  const cause = capital === undefined ? 'durations have no such unit' : 'M means minutes';
  return { ...fault, message: `${message} (${cause}: for months, write ${monthsForm(field, match)})` };
}

function isShortText(value: unknown): value is string {
  return typeof value === 'string' && value.length <= LENGTH_MAX;
}

function capitalMIn(value: unknown): RegExpExecArray | undefined {
  if (!isShortText(value) || !value.includes('M')) return undefined;
  const match = CAPITAL_M.exec(value);
  if (match === null || monthsOf(match) === 0) return undefined;
  const [before, after] = [value.slice(0, match.index), value.slice(match.index + match[0].length)];
  return LARGER_UNIT_BEFORE.test(before) || SECONDS_AFTER.test(after) ? undefined : match;
}

function monthsOf([, amount = '1']: RegExpExecArray): number {
  return Number(amount.replace(',', '.'));
}

function monthsForm(field: string, match: RegExpExecArray): string {
  const months = monthsOf(match);
  // A rate's period is at most a day.
  if (/\d\s*\/\s*$/.test(match.input.slice(0, match.index))) return 'a limit per day';
  // Only a divisor of the year repeats on the same dates.
  if (field === 'schedule' && [1, 2, 3, 4, 6].includes(months)) return `the schedule '0 0 1 */${months} *'`;
  return `${Math.ceil(months * DAYS_PER_MONTH)}d`;
}
