/**
 * The value types of job fields: how each is read from JSON, written to JSON and entered on the command line. An
 * invalid value is reported as a validation error, and the field keeps its default.
 */
import type { ValidationError } from '../../base/errors.ts';
import * as shapes from '../../base/json/shape.ts';
import { parseRate, RATE_SYNTAX, type Rate, writeRate } from '../placement/rate-limit.ts';
import { formatDuration, parseDuration } from '../schedule/time/duration.ts';
import { readInstant, writeInstant } from '../schedule/time/instant.ts';
import { integerBetween, parseKeyword } from './scalars.ts';
import { formatSize, parseSize } from './size.ts';

export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };
export type JsonMap = Readonly<Record<string, Json>>;

export function isJsonMap(value: unknown): value is JsonMap {
  return value !== null && typeof value === 'object' && !Array.isArray(value);
}

/** `Written` is the type of the value's JSON representation. */
export interface FieldType<Value, Written = unknown> {
  /** The type name shown in the manual. */
  readonly type: string;
  readonly shape: shapes.Shape<Written>;
  /** Returns undefined if the default applies or the value is invalid. */
  read(value: Json, field: string, errors: ValidationError[]): Value | undefined;
  write(value: Value): Json;
  /** The flag's argument in `--help`; '' for a boolean flag. */
  readonly placeholder: string;
  /** The members of an object with fixed keys. */
  readonly parts?: Readonly<Record<string, FieldType<unknown>>>;
}

/** Whether a value of the kind can have this JSON Schema type. */
export function admits({ shape: { schema } }: Pick<FieldType<unknown>, 'shape'>, type: string): boolean {
  return (schema.anyOf ?? [schema]).some((one) => one.type === type);
}

export const text: FieldType<string, string> = {
  type: 'string',
  shape: shapes.text(),
  placeholder: '<text>',
  read: (value, field, errors) => (typeof value === 'string' ? value : wrongType(errors, field, value, 'a string')),
  write: (value) => value,
};

export function textUpTo(bytes: number): FieldType<string, string> {
  const allowed = `a text of at most ${bytes} bytes`;
  return {
    ...text,
    read: (value, field, errors) =>
      typeof value === 'string' && new TextEncoder().encode(value).length <= bytes
        ? value
        : wrongType(errors, field, value, allowed),
  };
}

export const flag: FieldType<boolean, boolean> = {
  type: 'boolean',
  shape: shapes.bool(),
  placeholder: '',
  read: (value, field, errors) =>
    typeof value === 'boolean' ? value : wrongType(errors, field, value, 'true or false'),
  write: (value) => value,
};

export const rate: FieldType<Rate, string> = {
  type: 'rate',
  shape: shapes.text(),
  placeholder: '<rate>',
  read(value, field, errors) {
    if (typeof value !== 'string') return wrongType(errors, field, value, RATE_SYNTAX);
    if (['', 'none'].includes(value.trim().toLowerCase())) return undefined;
    return parseRate(value) ?? addError(errors, field, value, RATE_SYNTAX, 'is not a rate');
  },
  write: writeRate,
};

export function count(low: number, high: number): FieldType<number, number> {
  const allowed = `a whole number from ${low} to ${high}`;
  return {
    type: `${low} to ${high}`,
    shape: shapes.between('integer', low, high),
    placeholder: '<n>',
    read(value, field, errors) {
      if (typeof value !== 'number') return wrongType(errors, field, value, allowed);
      return integerBetween(value, low, high) ?? addError(errors, field, value, allowed, 'is out of range');
    },
    write: (value) => value,
  };
}

export function decimal(low: number, high: number): FieldType<number, number> {
  return {
    type: `${low} to ${high}`,
    shape: shapes.between('number', low, high),
    placeholder: '<n>',
    read(value, field, errors) {
      if (typeof value === 'number' && value >= low && value <= high) return value;
      return addError(errors, field, value, `a number from ${low} to ${high}`, 'is not allowed');
    },
    write: (value) => value,
  };
}

/** Also accepts a numeric string, because the command line sends all `name=value` pairs as strings. */
export function orNumericString(kind: FieldType<number, number>): FieldType<number, number> {
  return {
    ...kind,
    read: (value, field, errors) =>
      kind.read(typeof value === 'string' && value.trim() !== '' ? Number(value) : value, field, errors),
  };
}

/** Accepts an integer or the keyword `or`. */
export function countOr<Word extends string>(
  or: Word,
  low: number,
  high: number,
): FieldType<number | Word, number | Word> {
  const numbers = count(low, high);
  return {
    type: `\`"${or}"\`, ${numbers.type}`,
    shape: shapes.oneOf(shapes.word([or]), numbers.shape),
    placeholder: `<${or}|n>`,
    read(value, field, errors) {
      if (typeof value === 'string' && value.trim().toLowerCase() === or) return or;
      if (typeof value === 'number') return numbers.read(value, field, errors);
      return addError(errors, field, value, `${or}, or a whole number from ${low} to ${high}`, 'is not allowed');
    },
    write: (value) => value,
  };
}

/** An empty string selects the default. */
export function choice<Word extends string>(...words: readonly Word[]): FieldType<Word, Word> {
  const allowed = words.filter((word) => word !== '').join(', ');
  return {
    type: words
      .filter((word) => word !== '')
      .map((word) => `\`${word}\``)
      .join(', '),
    shape: shapes.word(words),
    placeholder: `<${words.filter((word) => word !== '').join('|')}>`,
    read(value, field, errors) {
      const word = typeof value === 'string' ? parseKeyword(value, words) : undefined;
      return word !== undefined || value === '' ? word : addError(errors, field, value, allowed, 'is not allowed');
    },
    write: (value) => value,
  };
}

/** Accepts a list of keywords or a comma-separated string. */
export function words<Word extends string>(...known: readonly Word[]): FieldType<readonly Word[], readonly Word[]> {
  const allowed = `a list of ${known.join(', ')}`;
  return {
    type: 'list',
    shape: shapes.listOf(shapes.word(known)),
    placeholder: '<words>',
    read(value, field, errors) {
      if (typeof value !== 'string' && !Array.isArray(value)) return wrongType(errors, field, value, allowed);
      const given = splitKeywords(value);
      const unknown = given.filter((word) => !known.includes(word as Word)).join(', ');
      return given.length > 0 && unknown === ''
        ? known.filter((word) => given.includes(word))
        : addError(errors, field, unknown, allowed, 'is not allowed');
    },
    write: (value) => value,
  };
}

/** Splits a list, or a string such as `Failed, not_started`, into normalised keywords. */
export function splitKeywords(given: Json): readonly string[] {
  const texts = [given].flat().map((one) => (typeof one === 'string' ? one : JSON.stringify(one)));
  return texts.flatMap(
    (text) =>
      text
        .toLowerCase()
        .replaceAll('_', '-')
        .match(/[^\s,;]+/g) ?? [],
  );
}

interface ListRules {
  readonly type: string;
  readonly placeholder: string;
  readonly split: (text: string) => readonly string[];
  readonly allowed: string;
  /** Rejects an empty list. By default, an empty list means that the field is unset. */
  readonly isNeeded?: boolean;
  /** Validates and normalises the items. Returns an error message if they are invalid. */
  readonly read: (texts: readonly string[]) => readonly string[] | string;
}

/** Accepts a list, or one string that contains several items. */
export function list(rules: ListRules): FieldType<readonly string[], readonly string[]> {
  const { type, placeholder, split, allowed, isNeeded: isRequired = false, read } = rules;
  return {
    type,
    shape: shapes.listOf(shapes.text()),
    placeholder,
    read(value, field, errors) {
      if (!isRequired && (value === '' || (Array.isArray(value) && value.length === 0))) return undefined;
      const given = Array.isArray(value) ? value : [value];
      const texts = given.flatMap((item) =>
        typeof item === 'string' ? split(item).filter((text) => text !== '') : [],
      );
      const isText = given.every((item) => typeof item === 'string');
      const found = isText && texts.length > 0 ? read(texts) : 'is not allowed';
      return typeof found === 'string' ? addError(errors, field, value, allowed, found) : found;
    },
    write: (value) => value,
  };
}

/** A deduplicated list of at most `most` names. */
export function names(split: ListRules['split'], most: number, allowed: string, isRequired = false) {
  const read = (texts: readonly string[]) => {
    const found = [...new Set(texts)];
    return found.length <= most ? found : 'is not allowed';
  };
  return list({ type: 'list', placeholder: '<names>', split, allowed, isNeeded: isRequired, read });
}

/** A size in bytes, written in the largest unit that keeps it a whole number. */
export const size: FieldType<number, string> = {
  type: 'size',
  shape: shapes.text(),
  placeholder: '<size>',
  read(value, field, errors) {
    if (value === '') return undefined;
    // Require a unit: a bare number would mean bytes, which is never intended.
    const bytes = typeof value === 'string' && /[a-z]/i.test(value) ? parseSize(value) : undefined;
    return bytes ?? addError(errors, field, value, 'a size such as 512MB (B, KB, MB, GB, TB)', 'is not a size');
  },
  write: formatSize,
};

/** A duration in ms, written in Go's format. `least` only appears in error messages; it is enforced elsewhere. */
export function duration(highMs = Number.MAX_SAFE_INTEGER, least = '0s'): FieldType<number, string> {
  return {
    type: 'duration',
    shape: shapes.text(),
    placeholder: '<duration>',
    read(value, field, errors) {
      if (value === '') return undefined;
      const text = typeof value === 'number' ? String(value) : value;
      if (typeof text !== 'string') return wrongType(errors, field, value, 'a string');
      // A bare number is ambiguous: it could mean seconds or minutes.
      if (/^[0-9]{1,9}$/.test(text) && Number(text) > 0)
        return addError(errors, field, value, `${text}s, ${text}m or ${text}h`, 'has no unit');
      const ms = parseDuration(text);
      const allowed = `a duration of at least ${least}, such as 90s or 10m`;
      if (ms === undefined) return addError(errors, field, value, allowed, 'is not a duration');
      if (ms < 0) return addError(errors, field, value, allowed, 'is below 0s');
      if (ms <= highMs) return ms;
      return addError(errors, field, value, `a duration from 0s to ${shortDuration(highMs)}`, 'is out of range');
    },
    write: formatDuration,
  };
}

/** Omits trailing zero units: `1h` instead of Go's `1h0m0s`. */
export function shortDuration(ms: number): string {
  return formatDuration(ms).replace(/(?<=[hm])0[ms](0s)?$/, '');
}

/** Formats a duration for display, rounded to whole seconds from one minute up. */
export function roundDuration(ms: number): string {
  return shortDuration(ms < 60_000 ? ms : Math.round(ms / 1_000) * 1_000);
}

export const time: FieldType<number, string> = {
  type: 'RFC 3339',
  shape: shapes.time(),
  placeholder: '<time>',
  read(value, field, errors) {
    if (value === '') return undefined;
    if (typeof value !== 'string') return wrongType(errors, field, value, 'a string');
    const ms = readInstant(value);
    if (ms !== undefined) return ms ?? undefined;
    const allowed =
      "a time in RFC 3339 such as 2026-12-24T18:00:00Z, or 2026-12-24T18:00 on the clock of the job's zone";
    return addError(errors, field, value, allowed, 'is not a time');
  },
  write: writeInstant,
};

/** Treats `null` as an empty string or map, as Dkron does. */
export function orNull<Value, Written>(kind: FieldType<Value, Written>, empty: Value): FieldType<Value, Written> {
  return {
    ...kind,
    read: (value, field, errors) => (value === null ? undefined : kind.read(value, field, errors)) ?? empty,
  };
}

/** A map with values of one type. An empty map means that the field is unset. */
export function mapOf<Value, Written>(
  { read, write, shape }: Pick<FieldType<Value, Written>, 'read' | 'write' | 'shape'>,
  { type, allowed }: { readonly type: string; readonly allowed: string },
): FieldType<Readonly<Record<string, Value>>, Readonly<Record<string, Written>>> {
  return {
    type,
    shape: shapes.mapOf(shape),
    placeholder: '<name=value>',
    read(value, field, errors) {
      if (value === null || typeof value !== 'object' || Array.isArray(value)) {
        return wrongType(errors, field, value, allowed);
      }
      const errorsBefore = errors.length;
      const entries = Object.entries(value).map(([key, item]) => [key, read(item, `${field}.${key}`, errors)]);
      return entries.length === 0 || errors.length > errorsBefore ? undefined : Object.fromEntries(entries);
    },
    write: (map) => Object.fromEntries(Object.entries(map).map(([key, value]) => [key, write(value)])),
  };
}

/** A string map, used for tags, labels and environment variables. */
export const texts = mapOf(orNull(text, ''), {
  type: 'object of strings',
  allowed: 'an object whose values are strings',
});

type ValuesOf<Parts> = { readonly [Name in keyof Parts]?: Parts[Name] extends FieldType<infer Value> ? Value : never };

/** An object with a fixed set of optional properties. An empty object means that the field is unset. */
export function objectOf<
  Parts extends Readonly<Record<string, Pick<FieldType<never>, 'write' | 'type'> & { read: unknown }>>,
>(kinds: Parts): FieldType<ValuesOf<Parts>> {
  const names = Object.keys(kinds);
  const kindsByName = kinds as unknown as Readonly<Record<string, FieldType<unknown>>>;
  return {
    type: `object: ${names.map((name) => `\`${name}\``).join(', ')}`,
    shape: shapes.object(
      Object.fromEntries(names.map((name) => [name, shapes.optional(kindsByName[name]?.shape ?? shapes.anything())])),
    ),
    placeholder: '<name=value>',
    parts: kindsByName,
    read(value, field, errors) {
      const allowed = `an object with ${names.join(', ')}`;
      if (value === null || typeof value !== 'object' || Array.isArray(value))
        return wrongType(errors, field, value, allowed);
      const read: Record<string, unknown> = {};
      for (const [name, part] of Object.entries(value)) {
        const kind = Object.hasOwn(kindsByName, name) ? kindsByName[name] : undefined;
        if (kind === undefined) addError(errors, `${field}.${name}`, part, names.join(', '), 'is not known');
        const own = part === null ? undefined : kind?.read(part, `${field}.${name}`, errors);
        if (own !== undefined) read[name] = own;
      }
      return Object.keys(read).length === 0 ? undefined : (read as ValuesOf<Parts>);
    },
    write: (value) =>
      Object.fromEntries(Object.entries(value).map(([name, part]) => [name, kindsByName[name]?.write(part) ?? null])),
  };
}

function wrongType(errors: ValidationError[], field: string, value: Json, allowed: string): undefined {
  return addError(errors, field, value, allowed, `is ${describeJsonType(value)}`);
}

function addError(errors: ValidationError[], field: string, value: Json, allowed: string, message: string): undefined {
  errors.push({ field, value, allowed, message });
  return undefined;
}

export function describeJsonType(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'a list';
  switch (typeof value) {
    case 'string':
      return 'a string';
    case 'number':
      return 'a number';
    case 'boolean':
      return 'true or false';
    default:
      return 'an object';
  }
}
