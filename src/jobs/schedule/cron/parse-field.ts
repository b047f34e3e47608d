/** Parses one field of a cron expression into numbers and relative days (such as the last day of the month). */

import { crc32OfText, mix32 } from '../../../base/portable-hash.ts';
import { WEEKDAYS } from '../time/civil-date.ts';
import type { RelativeDay } from './cron.ts';

export interface CronField {
  readonly name: string;
  readonly low: number;
  readonly high: number;
  readonly names: readonly string[];
}

export interface FieldSet {
  readonly type: 'set';
  /** Ascending. */
  readonly values: readonly number[];
  /** Whether an item was `*` or `?`, with a step of 1 or none. */
  readonly isStar: boolean;
  readonly moving: readonly RelativeDay[];
}

export interface FieldError {
  readonly type: 'refused';
  readonly allowed: string;
  readonly message: string;
}

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
export const DAY_OF_MONTH: CronField = { name: 'day of month', low: 1, high: 31, names: [] };
export const DAY_OF_WEEK: CronField = { name: 'day of week', low: 0, high: 6, names: WEEKDAYS };
const YEAR: CronField = { name: 'year', low: 1970, high: 2099, names: [] };
/** In the order of a seven-field expression. */
export const CRON_FIELDS: readonly CronField[] = [
  { name: 'second', low: 0, high: 59, names: [] },
  { name: 'minute', low: 0, high: 59, names: [] },
  { name: 'hour', low: 0, high: 23, names: [] },
  DAY_OF_MONTH,
  { name: 'month', low: 1, high: 12, names: MONTHS },
  DAY_OF_WEEK,
  YEAR,
];

/** `name` is the job name, which is hashed to choose the values of `H` and `~`. */
export function readField(text: string, field: CronField, name: string): FieldSet | FieldError {
  const members = new Set<number>();
  const moving: RelativeDay[] = [];
  let isStar = false;
  for (const item of text.split(',')) {
    const day = readDay(item, field);
    if (day !== undefined) {
      moving.push(day);
      continue;
    }
    const range = readHashedItem(item, field, name) ?? readItem(withDkronNumber(item, field, name), field);
    if (range.type === 'refused') return range;
    isStar ||= range.isStar;
    for (let value = range.first; value <= range.last; value += range.step) {
      members.add(field === DAY_OF_WEEK ? value % 7 : value);
    }
  }
  const values: number[] = [];
  for (let value = field.low; value <= field.high; value += 1) if (members.has(value)) values.push(value);
  return { type: 'set', values, isStar, moving: distinctDays(moving) };
}

function readDay(item: string, field: CronField): RelativeDay | undefined {
  if (field === DAY_OF_MONTH) return readRelativeDay(item);
  return field === DAY_OF_WEEK ? readRelativeWeekday(item, (day) => readValue(day, field)) : undefined;
}

interface Range {
  readonly type: 'range';
  readonly first: number;
  readonly last: number;
  readonly step: number;
  readonly isStar: boolean;
}

/** Parses `H`, `H/15`, `H(0-29)` and cron's equivalent `0~29`. Returns undefined for any other item. */
function readHashedItem(item: string, field: CronField, name: string): Range | FieldError | undefined {
  const found = /^H(?:\((\w+)-(\w+)\))?(?:\/(\d+))?$/i.exec(item) ?? /^(\w*)~(\w*)(?:\/(\d+))?$/.exec(item);
  // Dkron's `~` and `~/15` use a different hash and are handled separately.
  if (found === null || /^~(?:\/|$)/.test(item) || field === YEAR) return undefined;
  // The day of month defaults to 1-28, which every month has.
  const [, from = '', to = '', stepText] = found;
  const low = from === '' ? field.low : readValue(from, field);
  const high = to === '' ? (field === DAY_OF_MONTH ? 28 : field.high) : readValue(to, field);
  if (low === undefined || high === undefined || low > high) {
    return fieldError(field, `'${truncateInput(item)}' must have a range within ${allowedIn(field)}`);
  }
  const count = high - low + 1;
  const step = stepText === undefined ? count : Number(stepText);
  if (step < 1 || step > count) return fieldError(field, `the step of '${truncateInput(item)}' must be 1-${count}`);
  const first = low + hashedValue(name, CRON_FIELDS.indexOf(field), step);
  return { type: 'range', first, last: high, step, isStar: false };
}

function withDkronNumber(item: string, field: CronField, name: string): string {
  return item.includes('~') ? item.replaceAll('~', `${dkronHashedValue(name, CRON_FIELDS.indexOf(field))}`) : item;
}

function readItem(item: string, field: CronField): Range | FieldError {
  if (item === '') return fieldError(field, 'an item of the list is empty');
  if (field === DAY_OF_WEEK && /^(?:19|20)\d\d/.test(item)) {
    return fieldError(
      field,
      `'${truncateInput(item)}' is a year, and years belong in field 7, with seconds in field 1`,
    );
  }

  const [span = '', stepText, ...surplus] = item.split('/');
  if (surplus.length > 0) return fieldError(field, `'${truncateInput(item)}' has more than one step`);
  const step = stepText === undefined ? 1 : digits(stepText);
  if (step === undefined || step < 1) {
    return fieldError(field, `the step of '${truncateInput(item)}' must be a number of at least 1`);
  }
  if (span === '*' || span === '?') {
    return { type: 'range', first: field.low, last: field.high, step, isStar: step === 1 };
  }

  const [firstText = '', lastText, ...more] = span.split('-');
  if (more.length > 0) return fieldError(field, `'${truncateInput(item)}' is not a range`);
  const first = readValue(firstText, field);
  if (first === undefined) return fieldError(field, `'${truncateInput(firstText)}' must be ${allowedIn(field)}`);
  if (lastText === undefined) {
    if (stepText === undefined) return { type: 'range', first, last: first, step, isStar: false };
    if (first > field.high)
      return fieldError(field, `'${truncateInput(item)}' begins after the last day, write 0 for Sunday`);
    return { type: 'range', first, last: field.high, step, isStar: false };
  }
  let last = readValue(lastText, field);
  if (last === undefined) return fieldError(field, `'${truncateInput(lastText)}' must be ${allowedIn(field)}`);
  // Sunday is 0 at the start of a range and 7 at its end.
  if (field === DAY_OF_WEEK && first > 0 && lastText.toLowerCase() === 'sun') last = 7;
  if (first > last) return fieldError(field, `the range '${truncateInput(span)}' ends before it begins`);
  return { type: 'range', first, last, step, isStar: false };
}

function readValue(text: string, field: CronField): number | undefined {
  const named = field.names.indexOf(text.toLowerCase());
  if (named >= 0) return field.low + named;
  const value = digits(text);
  const high = field === DAY_OF_WEEK ? 7 : field.high;
  return value !== undefined && value >= field.low && value <= high ? value : undefined;
}

function digits(text: string): number | undefined {
  return /^[0-9]{1,9}$/.test(text) ? Number(text) : undefined;
}

function allowedIn(field: CronField): string {
  const high = field === DAY_OF_WEEK ? 7 : field.high;
  const names = field.names.length === 0 ? '' : ` or ${field.names[0]}-${field.names[field.names.length - 1]}`;
  return `${field.low}-${high}${names}`;
}

function fieldError(field: CronField, message: string): FieldError {
  const days = field === DAY_OF_MONTH ? ', L, L-3, LW, 15W' : field === DAY_OF_WEEK ? ', 5L, 5#3, +5' : '';
  return {
    type: 'refused',
    allowed: `${field.name}: ${allowedIn(field)}, *, ?, a-b, a/n, */n, H${days} and lists`,
    message,
  };
}

export function truncateInput(text: string, length = 40): string {
  return text.length <= length ? text : `${text.slice(0, length)}…`;
}

/** Parses Quartz's `L`, `L-3`, `LW`, `L-3W` and `15W`. Returns undefined for any other item or an impossible day. */
function readRelativeDay(item: string): RelativeDay | undefined {
  const [found, before = '0', day, nearest = ''] = /^(?:L(?:-(\d{1,2}))?|(\d{1,2})(?=W))(W?)$/i.exec(item) ?? [];
  const nth = day === undefined ? -1 - Number(before) : Number(day);
  if (found === undefined || nth === 0 || Math.abs(nth) > 31) return undefined;
  return { nth, weekday: null, isNearest: nearest !== '' };
}

/** Parses `5L`, `fri#L` and `5#3`. Weekdays are numbered as in cron, not as in Quartz: 5 is Friday. */
function readRelativeWeekday(item: string, read: (day: string) => number | undefined): RelativeDay | undefined {
  const [, day = '', nth = 'L'] = /^(\w+?)(?:#([1-5L])|L)$/i.exec(item) ?? [];
  const weekday = read(day);
  if (weekday === undefined) return undefined;
  return { nth: /L/i.test(nth) ? -1 : Number(nth), weekday: weekday % 7, isNearest: false };
}

export function formatRelativeDay({ nth, weekday, isNearest }: RelativeDay): string {
  if (weekday !== null) return nth > 0 ? `${weekday}#${nth}` : `${weekday}L`;
  const day = nth > 0 ? `${nth}` : nth === -1 ? 'L' : `L-${-1 - nth}`;
  return `${day}${isNearest ? 'W' : ''}`;
}

/** Removes duplicates and sorts, so that equivalent lists have the same canonical form. */
function distinctDays(days: readonly RelativeDay[]): readonly RelativeDay[] {
  const ordered: RelativeDay[] = [];
  for (const day of days) {
    const text = formatRelativeDay(day);
    const index = ordered.findIndex((other) => formatRelativeDay(other) >= text);
    const next = ordered[index];
    if (next === undefined) ordered.push(day);
    else if (formatRelativeDay(next) !== text) ordered.splice(index, 0, day);
  }
  return ordered;
}

// Values derived from the job name keep jobs with the same schedule from all starting at once. These hashes must never
// change: the times of stored jobs depend on them.

/** Returns a value from 0 to `count` - 1, for Jenkins' `H` and cron's `0~59`. The seconds field has index 0. */
export function hashedValue(name: string, fieldIndex: number, count: number): number {
  return mix32(crc32OfText(`${fieldIndex} ${name}`)) % count;
}

/** For Dkron's `~`: based on the sum of the name's code points. */
function dkronHashedValue(name: string, fieldIndex: number): number {
  const sum = [...name].reduce((total, character) => total + (character.codePointAt(0) ?? 0), 0);
  const [count, first] = DKRON_RANGES[fieldIndex] ?? [60, 0];
  return first + (sum % count);
}

const DKRON_RANGES: readonly (readonly [count: number, first: number])[] = [
  [60, 0],
  [60, 0],
  [24, 0],
  [28, 1],
  [12, 1],
  [7, 0],
];
