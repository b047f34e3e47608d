/**
 * Building blocks for executor option tables. One table drives validation, the executor's parsed values, the reference
 * and the form in the web UI. As in Dkron, a job stores option values as strings.
 */

import { tryParseJson } from '../../base/json/try-parse.ts';
import { parseKeyword, readWholeNumber } from '../values/scalars.ts';
import { parseSize } from '../values/size.ts';
import {
  BOOLEAN_SYNTAX,
  DURATION_SYNTAX,
  type OptionReader,
  parseGoBool,
  parseTimeLimit,
  SIZE_SYNTAX,
} from './option-reader.ts';

export interface OptionDocs {
  /** The description in the reference. */
  readonly meaning: string;
  /** The default value as the reference shows it, if there is one. */
  readonly standard?: string;
  /** The input in the web UI. If absent, the option is shown only when it is set or searched for. */
  readonly form?: OptionForm;
  /** The value appears in the process list, which every user on the node can read, so secrets are not substituted. */
  readonly isCommandLine?: true;
}

export interface OptionForm {
  readonly label: string;
  readonly placeholder?: string;
  readonly hint?: string;
  /** The height of a multi-line input. */
  readonly lines?: number;
  /** Values to choose from. */
  readonly known?: readonly string[];
}

export interface Option<Value = unknown> extends OptionDocs {
  /** The type name shown in the reference. */
  readonly type: string;
  readonly isNeeded?: true;
  readonly read: (reader: OptionReader, name: string) => Value;
}

export type OptionTable = Readonly<Record<string, Option>>;

export type OptionValues<Table extends OptionTable> = {
  readonly [Name in keyof Table]: ReturnType<Table[Name]['read']>;
};

export function readTable<Table extends OptionTable>(table: Table, reader: OptionReader): OptionValues<Table> {
  const entries = Object.entries(table).map(([name, option]) => [name, option.read(reader, name)]);
  return Object.fromEntries(entries) as OptionValues<Table>;
}

/** Verbatim, including whitespace; '' if unset. */
export function text(docs: OptionDocs): Option<string> {
  return { ...docs, type: 'string', read: (reader, name) => reader.text(name) };
}

export function requiredOption<Value>(option: Option<Value>): Option<Value> {
  return {
    ...option,
    isNeeded: true,
    read(reader, name) {
      reader.needed(name);
      return option.read(reader, name);
    },
  };
}

/** Parses the trimmed value, falling back to `otherwise`. `allowed` describes valid values in error messages. */
export function parsed<Value, Otherwise>(
  docs: OptionDocs,
  {
    type,
    parse,
    allowed,
    otherwise,
  }: {
    readonly type: string;
    readonly parse: (text: string) => Value | undefined;
    readonly allowed: string;
    readonly otherwise: Otherwise;
  },
): Option<Value | Otherwise> {
  return { ...docs, type, read: (reader, name) => reader.parsed(name, parse, allowed) ?? otherwise };
}

export function booleanOption(docs: OptionDocs): Option<boolean> {
  return parsed(docs, { type: 'boolean', parse: parseGoBool, allowed: BOOLEAN_SYNTAX, otherwise: false });
}

/** In milliseconds; null if unset or `0s`. */
export function duration(docs: OptionDocs): Option<number | null> {
  return parsed(docs, { type: 'duration', parse: parseTimeLimit, allowed: DURATION_SYNTAX, otherwise: null });
}

/** In bytes; null if unset. */
export function size(docs: OptionDocs): Option<number | null> {
  return parsed(docs, { type: 'size', parse: parseSize, allowed: SIZE_SYNTAX, otherwise: null });
}

export function count(docs: OptionDocs, low: number, high: number, otherwise: number): Option<number> {
  return parsed(docs, {
    type: `${low} to ${high}`,
    parse: (digits) => readWholeNumber(digits, low, high),
    allowed: `a whole number from ${low} to ${high}`,
    otherwise,
  });
}

export function choice<const Word extends string>(
  docs: OptionDocs,
  known: readonly Word[],
  otherwise: NoInfer<Word>,
): Option<Word> {
  return parsed(docs, {
    type: known.map((word) => `\`${word}\``).join(', '),
    parse: (given) => parseKeyword(given, known),
    allowed: known.join(', '),
    otherwise,
  });
}

/** Validated but not decoded. Whitespace is removed; '' if unset. */
export function base64(docs: OptionDocs): Option<string> {
  return parsed(docs, { type: 'base64', parse: base64Digits, allowed: 'base64', otherwise: '' });
}

/** Removes whitespace. Returns undefined if the rest is not base64. */
export function base64Digits(given: string): string | undefined {
  const digits = given.replace(/\s+/g, '');
  return digits.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(digits) ? digits : undefined;
}

/** A JSON object of strings. Numbers and booleans are converted to strings. */
export function texts(docs: OptionDocs): Option<Readonly<Record<string, string>>> {
  return parsed(docs, {
    type: 'object of strings',
    parse: parseTexts,
    allowed: 'a JSON object whose values are strings',
    otherwise: {},
  });
}

function parseTexts(given: string): Readonly<Record<string, string>> | undefined {
  const value = tryParseJson(given);
  if (value === null || typeof value !== 'object' || Array.isArray(value)) return undefined;
  const pairs = Object.entries(value);
  return pairs.some(([, own]) => typeof own === 'object')
    ? undefined
    : Object.fromEntries(pairs.map(([name, own]) => [name, String(own)]));
}
