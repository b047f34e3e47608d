/**
 * Parses cron expressions of 5 to 7 fields into sets of numbers. It accepts Dkron's syntax, plus five fields, 7 for
 * Sunday, `fri-sun`, and Quartz's day and year syntax. Unlike Dkron, it rejects empty list items. It never throws and
 * runs in linear time.
 */
import type { Fault } from '../base/errors.ts';
import { bitsBelow, type Sixty } from './bits.ts';
import {
  cut,
  DAY_OF_MONTH,
  DAY_OF_WEEK,
  FIELDS,
  type Field,
  type FieldSet,
  readField,
  textOfMovingDay,
} from './cron-field.ts';
import type { CronLine } from './month-days.ts';

export type ParsedCronLine =
  | { readonly type: 'line'; readonly line: CronLine }
  | { readonly type: 'fault'; readonly fault: Fault };

export const SCHEDULE_LENGTH_MAX = 1_024;

/** `name` is the job name, which is hashed to choose the values of `H` and `~`. */
export function parseCronLine(text: string, name = ''): ParsedCronLine {
  if (text.length > SCHEDULE_LENGTH_MAX) {
    return refuse(text, `a line of at most ${SCHEDULE_LENGTH_MAX} characters`, `it has ${text.length} characters`);
  }
  const parts = text.trim().split(/\s+/);
  const count = text.trim() === '' ? 0 : parts.length;
  const spaced = parts.join(' ');
  // Detect spaces inside a list. A comma next to a star is more likely a stray one, so it is left alone.
  const joined = spaced.replace(/(?<=\w) ?, ?(?=\w)/g, ',');
  if (joined !== spaced && parseCronLine(joined, name).type === 'line')
    return refuse(
      text,
      'lists without spaces',
      `a space next to a comma starts a new field: write '${cut(joined, 200)}'`,
    );
  if (count < 5 || count > 7)
    return refuse(text, ALL_FIELDS, `a cron expression has 5 to 7 fields, this one has ${count}`);

  const sets: FieldSet[] = [];
  if (count === 5) parts.unshift('0');
  const mustFitBoth = parts[5]?.startsWith('+') === true;
  if (mustFitBoth) parts[5] = (parts[5] as string).slice(1);
  for (const [index, part] of parts.entries()) {
    const field = FIELDS[index] as Field;
    const read = readField(part, field, name);
    if (read.type === 'refused') {
      const position = count === 5 ? index : index + 1;
      return refuse(text, read.allowed, `${field.name}: ${read.message} (field ${position} of ${count})`);
    }
    sets.push(read);
  }
  return { type: 'line', line: lineOf(sets as unknown as Sets, mustFitBoth) };
}

type Sets = readonly [FieldSet, FieldSet, FieldSet, FieldSet, FieldSet, FieldSet, FieldSet?];

const ALL_FIELDS =
  'minute hour day-of-month month day-of-week, optionally with seconds first, and then optionally a year last';

function lineOf(sets: Sets, mustFitBoth: boolean): CronLine {
  const [seconds, minutes, hours, daysOfMonth, months, weekdays, year] = sets;
  const areBothGiven = !daysOfMonth.isStar && !weekdays.isStar;
  const texts = sets.map((set, index) => textOf(set as FieldSet, FIELDS[index] as Field));
  if (areBothGiven && mustFitBoth) texts[5] = `+${texts[5]}`;
  const years = year === undefined || texts[6] === '*' ? null : year.values;
  return {
    text: (years === null ? texts.slice(0, 6) : texts).join(' '),
    seconds: sixty(seconds.values),
    minutes: sixty(minutes.values),
    hours: bitsOf(hours.values, 0),
    daysOfMonth: bitsOf(daysOfMonth.values, 1),
    months: bitsOf(months.values, 0),
    weekdays: bitsOf(weekdays.values, 0),
    movingDays: daysOfMonth.moving,
    movingWeekdays: weekdays.moving,
    years,
    eitherDay: areBothGiven && !mustFitBoth,
  };
}

/** A full list in a day field does not become `*`, because a star changes how the two day fields combine. */
function textOf(set: FieldSet, field: Field): string {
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
  return [...spans, ...set.moving.map(textOfMovingDay)].join();
}

function sixty(values: readonly number[]): Sixty {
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

function refuse(text: string, allowed: string, message: string): ParsedCronLine {
  return { type: 'fault', fault: { field: 'schedule', value: cut(text, 200), allowed, message } };
}
