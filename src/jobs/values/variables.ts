/** Parses and formats the `env` option: `A=1,B=2` as in Dkron, or a JSON object if a value contains a comma. */

import { tryParseJson } from '../../base/json/try-parse.ts';
import type { Json } from './field-types.ts';

export type Variables = Readonly<Record<string, string>>;

export const VARIABLE_NAME = /^[A-Za-z_][A-Za-z0-9_]*$/;
export const VARIABLE_NAME_SYNTAX = 'a name of letters, digits and _ that does not start with a digit';

/** On a parse error, returns the offending fragment. */
export function readVariables(text: string): Variables | string {
  if (isObjectText(text)) return readObject(text);
  const pairs: [string, string][] = [];
  for (const pair of text.split(',')) {
    if (pair.trim() === '') continue;
    const at = pair.indexOf('=');
    const name = pair.slice(0, Math.max(at, 0)).trimStart();
    // Values are not trimmed, as in Dkron.
    const value = pair.slice(at + 1);
    if (!isVariable([name, value])) return pair;
    pairs.push([name, value]);
  }
  return Object.fromEntries(pairs);
}

/** Prefers the comma-separated form, which is the only one that Dkron clients can parse. */
export function writeVariables(variables: Variables): string {
  const pairs = Object.entries(variables);
  const isPlain = pairs.every((pair) => isVariable(pair) && !pair[1].includes(','));
  return isPlain ? pairs.map(([name, value]) => `${name}=${value}`).join() : JSON.stringify(variables);
}

/** Merges several `env` texts. The last value of a name wins. */
export function joinVariables(...texts: readonly string[]): string {
  const given = texts.filter((text) => text.trim() !== '');
  if (given.length < 2 || !given.some(isObjectText)) return given.join();
  const all = given.map(readVariables);
  // Pass an invalid text through, so that the executor rejects it with a proper error.
  const unreadable = given.find((_text, index) => typeof all[index] === 'string');
  return unreadable ?? writeVariables(Object.fromEntries(all.flatMap((variables) => Object.entries(variables))));
}

/** Whether the text is in the JSON form. */
export function isObjectText(text: string): boolean {
  return text.trimStart().startsWith('{');
}

/** Converts an object, or a list such as `["A=1"]`, to text. Other values are returned unchanged and rejected later. */
export function variablesText(value: Json): Json {
  if (value === null || typeof value !== 'object') return value;
  const pairs: readonly (readonly [string, Json])[] = Array.isArray(value) ? value.map(pairOf) : Object.entries(value);
  if (pairs.some(([, own]) => own !== null && typeof own === 'object')) return value;
  return writeVariables(Object.fromEntries(pairs.map(([name, own]) => [name, own === null ? '' : String(own)])));
}

function pairOf(line: Json): readonly [string, Json] {
  const at = typeof line === 'string' ? line.indexOf('=') : -1;
  return typeof line === 'string' && at > 0 ? [line.slice(0, at), line.slice(at + 1)] : ['', [line]];
}

function readObject(text: string): Variables | string {
  const value = tryParseJson<Json>(text);
  if (value === undefined) return text;
  const wrong = Object.entries(value as Readonly<Record<string, Json>>).find((pair) => !isVariable(pair));
  return wrong === undefined ? (value as Variables) : wrong[0];
}

function isVariable([name, value]: readonly [string, Json]): boolean {
  return VARIABLE_NAME.test(name) && typeof value === 'string' && !value.includes('\0');
}
