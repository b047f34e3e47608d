/** Converts headers, variables, tags and labels to rows of a name and a value, and back. */
import { parseHeaders } from '../../../src/jobs/options/http-options.ts';
import { readVariables } from '../../../src/jobs/values/variables.ts';
import { LINE, NUMBER } from '../../format/field-formats.ts';
import { isDocument } from '../../format/job-document.ts';

export type Pair = readonly [name: string, value: string];

export interface PairFormat {
  /** Returns undefined if rows cannot express the value. */
  readonly read: (value: unknown) => readonly Pair[] | undefined;
  readonly write: (pairs: readonly Pair[]) => unknown;
}

/** An object would lose a row with a repeated name, so such rows stay a list, which the server rejects. */
export const STRING_PAIRS: PairFormat = {
  read(value) {
    const object = typeof value === 'string' ? readVariables(value) : value;
    if (isDocument(object)) return Object.entries(object).map(([name, own]) => [name, LINE.write(own)]);
    return isPairs(value) ? value : undefined;
  },
  write: (pairs) => (explainPairs(pairs) === undefined ? Object.fromEntries(pairs) : pairs),
};

/** A row without a number counts as 1. */
export const NUMBER_PAIRS: PairFormat = {
  read: STRING_PAIRS.read,
  write: (pairs) =>
    explainPairs(pairs) === undefined
      ? Object.fromEntries(pairs.map(([name, units]) => [name, NUMBER.read(units) ?? 1]))
      : pairs,
};

export const HEADER_PAIRS: PairFormat = {
  read: (value) => parseHeaders(LINE.write(value).trim()),
  write: (pairs) =>
    pairs
      .map(([name, value]) => (value === '' && name.includes(':') ? name : `${name.replace(/:$/, '')}: ${value}`))
      .join('\n'),
};

/** Explains why rows cannot become an object. */
export function explainPairs(value: unknown): { readonly message: string; readonly allowed: string } | undefined {
  const names = isPairs(value) ? value.map(([name]) => name) : [];
  const name = names.find((one, at) => one === '' || names.indexOf(one) < at);
  if (name === undefined) return undefined;
  return { message: name === '' ? 'a row has no name' : `${name} is set more than once`, allowed: 'one row per name' };
}

function isPairs(value: unknown): value is readonly Pair[] {
  const isPair = (row: unknown): boolean =>
    Array.isArray(row) && row.length === 2 && row.every((part) => typeof part === 'string');
  return Array.isArray(value) && value.every(isPair);
}
