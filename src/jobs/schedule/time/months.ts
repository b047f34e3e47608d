/** Durations have no unit for months. Units are case-insensitive, but `3M` is refused, since many people mean months. */
import type { ValidationError } from '../../../base/errors.ts';

/** Longer texts are no duration, rate or interval. */
const LENGTH_MAX = 400;
const DAYS_PER_MONTH = 30;
const AMBIGUOUS = 'has a capital M, which could mean minutes or months';

/** The amount before a unit. A rate may omit it, as in `100/M`. */
const AMOUNT = String.raw`(?:(?<![\w.,:])(\d+(?:[.,]\d+)?|\.\d+)\s*|(?<=\d\s*/\s*))`;
const CAPITAL_M = new RegExp(`${AMOUNT}M(?![A-Za-z])`);
const MONTH_UNIT = new RegExp(String.raw`${AMOUNT}(?:mos?|mons?|mths?|months?)\b`, 'i');
/** In `1H 30M` and `3M30S`, the neighbouring unit shows that minutes are meant. */
const LARGER_UNIT_BEFORE = /\d\s*[hdw][a-z]*[\s,]*(?:and\s+)?$/i;
const SECONDS_AFTER = /^[\s,]*(?:and\s+)?[\d.,]+\s*m?s/i;
/** Elsewhere in a schedule, as in `at 9 M-F`, an `M` is rather Monday. */
const INTERVAL = /\bevery\s*[\d.,]+\s*M|^\s*[\d.,]+\s*M\s*$/i;

/** Whether the duration, rate or interval has an `M` that could mean minutes or months. */
export function hasAmbiguousUnit(value: unknown): boolean {
  return capitalMIn(value) !== undefined;
}

export function isInterval(schedule: string): boolean {
  return INTERVAL.test(schedule);
}

/** `value` is what was given for a duration, a rate or an interval. Returns at most one error. */
export function monthMistakes(field: string, value: unknown): readonly ValidationError[] {
  const match = capitalMIn(value);
  if (match === undefined) return [];
  const allowed = `${match[1] ?? '/'}m for minutes, or ${monthsForm(field, match)} for months`;
  return [{ field, value, allowed, message: AMBIGUOUS }];
}

/** Extends the error of a duration, a rate or an interval whose value seems to be in months. */
export function withMonthHint(fault: ValidationError): ValidationError {
  const { field, value, allowed, message } = fault;
  if (!isShortText(value) || message === AMBIGUOUS || message.includes('for months')) return fault;
  const isDuration = /\bduration\b|\bper period\b|such as \d+[smhd]\b/.test(allowed);
  const [mistake] = isDuration || (field === 'schedule' && isInterval(value)) ? monthMistakes(field, value) : [];
  const match = isDuration ? MONTH_UNIT.exec(value) : null;
  if (match === null) return mistake ?? fault;
  return {
    ...fault,
    message: `${message} (durations have no such unit: for months, write ${monthsForm(field, match)})`,
  };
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
