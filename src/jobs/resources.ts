/** Resources are the calendars and shared limits that jobs refer to by name. This reads their definitions. */
import type { ValidationError } from '../base/errors.ts';
import { UNITS_MAX } from './fields/run-fields.ts';
import { isJobName } from './ids.ts';
import { RECORD_NAME_PATTERN, RECORD_NAME_SYNTAX } from './names.ts';
import type { SharedLimit } from './placement/concurrency-limit.ts';
import { parseRate, RATE_SYNTAX, writeRate } from './placement/rate-limit.ts';
import { CALENDAR_BYTES_MAX, CLOSURE_SYNTAX, CLOSURES_MAX, readCalendar } from './schedule/calendar.ts';
import type { Json, JsonMap } from './values/field-types.ts';
import { readWholeNumber } from './values/scalars.ts';

export interface CalendarDefinition {
  readonly name: string;
  readonly closed: readonly string[];
}

export interface LimitDefinition {
  readonly name: string;
  readonly units: number;
  /** In the form in which servers show it. */
  readonly rate?: string;
}

export interface Definitions {
  readonly calendar: CalendarDefinition;
  readonly limit: LimitDefinition;
}

export const RESOURCE_KINDS = ['calendar', 'limit'] as const;
export type ResourceKind = (typeof RESOURCE_KINDS)[number];

/** Normalises as saving does, so that equal definitions compare equal. Invalid fields get harmless values. */
export function readDefinition<Kind extends ResourceKind>(
  kind: Kind,
  document: JsonMap,
  faults: ValidationError[],
): Definitions[Kind] {
  const { name = null } = document;
  const { isName, syntax, read } = READERS[kind];
  const isValid = typeof name === 'string' && isName(name);
  if (!isValid) faults.push(faultOf('name', name, syntax));
  return { name: isValid ? name : '', ...read(document, faults) } as Definitions[Kind];
}

export function sharedLimitOf({ name, units, rate: written = '' }: LimitDefinition): SharedLimit {
  const rate = parseRate(written);
  return { name, units, used: 0, ...(rate === undefined ? {} : { rate }) };
}

const CALENDAR_NAME = new RegExp(`^${RECORD_NAME_PATTERN}$`);

const READERS = {
  calendar: { isName: (name: string) => CALENDAR_NAME.test(name), syntax: RECORD_NAME_SYNTAX, read: readClosed },
  limit: { isName: isJobName, syntax: 'lower-case letters, digits, _ and -', read: readCapacity },
};

function readClosed({ closed: sent = null }: JsonMap, faults: ValidationError[]): Omit<CalendarDefinition, 'name'> {
  const given = typeof sent === 'string' ? sent.split('\n') : sent;
  const allowed = `a list of at most ${CLOSURES_MAX} strings, ${CALENDAR_BYTES_MAX} bytes in total, ${CLOSURE_SYNTAX}`;
  const before = faults.length;
  const lines = Array.isArray(given)
    ? given.map((line) => (typeof line === 'string' ? line.trim() : JSON.stringify(line)))
    : [];
  const closed = lines.filter((line) => line !== '');
  if (!Array.isArray(given)) faults.push(faultOf('closed', sent, allowed));
  else if (closed.length > CLOSURES_MAX || new TextEncoder().encode(closed.join()).length > CALENDAR_BYTES_MAX)
    faults.push({ field: 'closed', value: closed.length, allowed, message: 'is too long' });
  // Empty lines become comments, so that an error has the index of its line.
  else
    readCalendar(
      lines.map((line) => line || '#'),
      faults,
    );
  return { closed: faults.length > before ? [] : closed };
}

function readCapacity(document: JsonMap, faults: ValidationError[]): Omit<LimitDefinition, 'name'> {
  const { units: sent = null, rate: written = null } = document;
  const hasRate = written !== null && String(written).trim().toLowerCase() !== 'none';
  const rate = typeof written === 'string' ? parseRate(written) : undefined;
  if (hasRate && rate === undefined) faults.push(faultOf('rate', written, RATE_SYNTAX));
  const units = sent === null && hasRate ? UNITS_MAX : readWholeNumber(sent, 0, UNITS_MAX);
  if (units === undefined)
    faults.push(faultOf('units', sent, `a whole number from 0 to ${UNITS_MAX}; optional if there is a rate`));
  return { units: units ?? UNITS_MAX, ...(rate === undefined ? {} : { rate: writeRate(rate) }) };
}

const VALUE_LENGTH_MAX = 80;

function faultOf(field: string, value: Json, allowed: string): ValidationError {
  if (value === null) return { field, value, allowed, message: 'is missing' };
  const shown = typeof value === 'object' ? JSON.stringify(value) : value;
  return {
    field,
    value: typeof shown === 'string' ? shown.slice(0, VALUE_LENGTH_MAX) : shown,
    allowed,
    message: 'is not allowed',
  };
}
