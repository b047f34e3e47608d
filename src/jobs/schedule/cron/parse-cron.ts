/**
 * Parses cron expressions of 5 to 7 fields into sets of numbers. It accepts Dkron's syntax, plus five fields, 7 for
 * Sunday, `fri-sun`, and Quartz's day and year syntax. Unlike Dkron, it rejects empty list items. It never throws and
 * runs in linear time.
 */
import type { ValidationError } from '../../../base/errors.ts';
import { type BitSet60, bitsBelow } from './bits.ts';
import type { Cron } from './cron.ts';
import {
  CRON_FIELDS,
  type CronField,
  DAY_OF_MONTH,
  DAY_OF_WEEK,
  type FieldSet,
  formatRelativeDay,
  readField,
  truncateInput,
} from './parse-field.ts';

export type CronParseResult =
  { readonly type: 'line'; readonly line: Cron } | { readonly type: 'fault'; readonly fault: ValidationError };

export const SCHEDULE_LENGTH_MAX = 1_024;

/** `name` is the job name, which is hashed to choose the values of `H` and `~`. */
export function parseCron(text: string, name = ''): CronParseResult {
  if (text.length > SCHEDULE_LENGTH_MAX) {
    return invalid(text, `a line of at most ${SCHEDULE_LENGTH_MAX} characters`, `it has ${text.length} characters`);
  }
  const parts = text.trim().split(/\s+/);
  const count = text.trim() === '' ? 0 : parts.length;
  const spaced = parts.join(' ');
  // Detect spaces inside a list. A comma next to a star is more likely a stray one, so it is left alone.
  const joined = spaced.replace(/(?<=\w) ?, ?(?=\w)/g, ',');
  if (joined !== spaced && parseCron(joined, name).type === 'line')
    return invalid(
      text,
      'lists without spaces',
      `a space next to a comma starts a new field: write '${truncateInput(joined, 200)}'`,
    );
  if (count < 5 || count > 7)
    return invalid(text, ALL_FIELDS, `a cron expression has 5 to 7 fields, this one has ${count}`);

  const sets: FieldSet[] = [];
  if (count === 5) parts.unshift('0');
  const mustMatchBoth = parts[5]?.startsWith('+') === true;
  if (mustMatchBoth) parts[5] = (parts[5] as string).slice(1);
  for (const [index, part] of parts.entries()) {
    const field = CRON_FIELDS[index] as CronField;
    const read = readField(part, field, name);
    if (read.type === 'refused') {
      const position = count === 5 ? index : index + 1;
      return invalid(text, read.allowed, `${field.name}: ${read.message} (field ${position} of ${count})`);
    }
    sets.push(read);
  }
  return { type: 'line', line: buildCron(sets as unknown as Sets, mustMatchBoth) };
}

type Sets = readonly [FieldSet, FieldSet, FieldSet, FieldSet, FieldSet, FieldSet, FieldSet?];

const ALL_FIELDS =
  'minute hour day-of-month month day-of-week, optionally with seconds first, and then optionally a year last';

function buildCron(sets: Sets, mustMatchBoth: boolean): Cron {
  const [seconds, minutes, hours, daysOfMonth, months, weekdays, year] = sets;
  const areBothGiven = !daysOfMonth.isStar && !weekdays.isStar;
  const texts = sets.map((set, index) => textOf(set as FieldSet, CRON_FIELDS[index] as CronField));
  if (areBothGiven && mustMatchBoth) texts[5] = `+${texts[5]}`;
  const years = year === undefined || texts[6] === '*' ? null : year.values;
  return {
    text: (years === null ? texts.slice(0, 6) : texts).join(' '),
    seconds: toBitSet60(seconds.values),
    minutes: toBitSet60(minutes.values),
    hours: bitsOf(hours.values, 0),
    daysOfMonth: bitsOf(daysOfMonth.values, 1),
    months: bitsOf(months.values, 0),
    weekdays: bitsOf(weekdays.values, 0),
    movingDays: daysOfMonth.moving,
    movingWeekdays: weekdays.moving,
    years,
    eitherDay: areBothGiven && !mustMatchBoth,
  };
}

/** A full list in a day field does not become `*`, because a star changes how the two day fields combine. */
function textOf(set: FieldSet, field: CronField): string {
  const isFull = set.values.length === field.high - field.low + 1;
  const isDay = field === DAY_OF_WEEK || field === DAY_OF_MONTH;
  if (isDay ? set.isStar : isFull) return '*';
  const spans: string[] = [];
  let index = 0;
  while (index < set.values.length) {
    const first = set.values[index] as number;
    let last = first;
    while (set.values[index + 1] === last + 1) {
      last += 1;
      index += 1;
    }
    spans.push(first === last ? `${first}` : `${first}-${last}`);
    index += 1;
  }
  return [...spans, ...set.moving.map(formatRelativeDay)].join();
}

function toBitSet60(values: readonly number[]): BitSet60 {
  return {
    low: bitsOf(
      values.filter((value) => value < 30),
      0,
    ),
    high: bitsOf(
      values.filter((value) => value >= 30),
      30,
    ),
  };
}

function bitsOf(values: readonly number[], low: number): number {
  let bits = 0;
  for (const value of values) bits |= 1 << (value - low);
  return bitsBelow(bits, 31);
}

function invalid(text: string, allowed: string, message: string): CronParseResult {
  return { type: 'fault', fault: { field: 'schedule', value: truncateInput(text, 200), allowed, message } };
}
