/** JSON for the transports: parsing with size and depth limits, and serialising with exact integers. */

import { CodedError, type ValidationError } from '../base/errors.ts';
import { JsonText } from '../base/json/json-text.ts';
import { decodeText, parseJsonText } from '../base/text/decode.ts';
import { JSON_DEPTH_MAX } from '../base/text/json-depth.ts';
import type { Json } from '../jobs/job.ts';
import { isJsonMap } from '../jobs/values/field-types.ts';
import { type OpaqueField, type ParsedBody, parseEnvelope } from './envelope.ts';

export const BODY_BYTES_MAX = 1024 * 1024;
/** For requests with a payload or result of 1 MiB. The transports apply the lower limit to all others. */
export const LARGE_BODY_BYTES_MAX = 2 * 1024 * 1024;
/** A job must fit in one Raft log entry, so "body too large" errors mention this lower limit too. */
export const JOB_LIMIT_HINT = '(a job is limited to 524288 bytes)';
export const LIST_JOBS_MAX = 500;
/** Maximum jobs per Raft log entry. Every server does nothing else while it applies an entry. */
export const JOBS_PER_ENTRY_MAX = 50;
/** Maximum number of values outside payloads, which bounds the cost of processing a body. No job needs nearly this many. */
const VALUES_MAX = 100_000;

/** JSON text that is emitted verbatim, such as numbers that JavaScript would round. */
export class RawJson {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A response value: JSON, plus `bigint` for integers above 2^53. */
export type JsonOut =
  | RawJson
  | null
  | boolean
  | number
  | string
  | bigint
  | readonly JsonOut[]
  | { readonly [key: string]: JsonOut | undefined };

/** Throws `invalid` or `too-large`. The result has bounded depth and no `__proto__` keys outside payloads. */
export function parseJson(bytes: Uint8Array): Json {
  return checkJson(parseBody(bytes));
}

/** The caller must pass the result, whole or in parts, to {@link checkJson}. */
export function parseBody(bytes: Uint8Array): Json {
  return readBody(bytes).value;
}

/** Like `parseBody`, and also returns the source text. Only the first call for a body decides on `opaque`. */
export function readBody(bytes: Uint8Array, opaque = OPAQUE.get(bytes)): ParsedBody {
  const known = PARSED.get(bytes);
  if (known !== undefined) return known;
  checkBodySize(bytes, LARGE_BODY_BYTES_MAX);
  const text = decodeText(bytes, 'the body');
  const parsed = (opaque && parseEnvelope(text, opaque)) ?? { text, value: parseJsonText(text, 'the body') as Json };
  PARSED.set(bytes, parsed);
  return parsed;
}

const OPAQUE_FIELDS: Readonly<Record<string, OpaqueField>> = {
  run: { name: 'payload', isInRuns: false },
  'run-many': { name: 'payload', isInRuns: true },
  enqueue: { name: 'payload', isInRuns: true },
};

/** Call before anything reads the body. */
export function keepPayloadsOpaque({ name }: { readonly name: string }, bytes: Uint8Array): void {
  const field = OPAQUE_FIELDS[name];
  if (field !== undefined && bytes.byteLength > 0) OPAQUE.set(bytes, field);
}

const OPAQUE = new WeakMap<Uint8Array, OpaqueField>();

/** Authorization, the handler and the check for unknown fields each read the body. */
const PARSED = new WeakMap<Uint8Array, ParsedBody>();

export function isJsonObject(bytes: Uint8Array): boolean {
  try {
    return isJsonMap(parseBody(bytes));
  } catch {
    return false;
  }
}

export function checkJson(value: Json): Json {
  const fault = findUnsafe(value);
  if (fault !== undefined)
    throw new CodedError('invalid', `${fault.field || 'body'}: ${fault.message}`, { faults: [fault] });
  return value;
}

const LARGE_OPERATIONS: ReadonlySet<string> = new Set(['run', 'run-many', 'run-retry', 'enqueue', 'exec', 'work']);

export function bodyBytesMaxOf({ name }: { readonly name: string }): number {
  return LARGE_OPERATIONS.has(name) ? LARGE_BODY_BYTES_MAX : BODY_BYTES_MAX;
}

export function checkBodySize({ byteLength }: Uint8Array, bytesMax: number): void {
  if (byteLength <= bytesMax) return;
  const hint = bytesMax === BODY_BYTES_MAX ? ` ${JOB_LIMIT_HINT}` : '';
  throw new CodedError('too-large', `the request body has ${byteLength} bytes, but the limit is ${bytesMax}${hint}`);
}

/** Like `JSON.stringify`, but supports `bigint` and `RawJson`. Undefined fields are omitted. */
export function writeJson(value: JsonOut): string {
  switch (typeof value) {
    case 'string':
      return quote(value);
    case 'number':
      return Number.isFinite(value) ? String(value) : 'null';
    case 'boolean':
    case 'bigint':
      return String(value);
    default:
  }
  if (value === null) return 'null';
  if (value instanceof RawJson) return value.text;
  let text = '';
  if (isArray(value)) {
    for (const item of value) text += text === '' ? writeJson(item) : `,${writeJson(item)}`;
    return `[${text}]`;
  }
  for (const key of Object.keys(value)) {
    const field = value[key];
    if (field === undefined) continue;
    text += text === '' ? `${keyText(key)}${writeJson(field)}` : `,${keyText(key)}${writeJson(field)}`;
  }
  return `{${text}}`;
}

/** For `?pretty`. Indents by four spaces, like Dkron. */
export function writePrettyJson(value: JsonOut, indent = ''): string {
  if (value === null || typeof value !== 'object' || value instanceof RawJson) return writeJson(value);
  const deeper = `${indent}    `;
  const isList = isArray(value);
  const items = isList
    ? value.map((item) => deeper + writePrettyJson(item, deeper))
    : Object.entries(value).flatMap(([key, field]) =>
        field === undefined ? [] : [`${deeper}${JSON.stringify(key)}: ${writePrettyJson(field, deeper)}`],
      );
  const [open, close] = isList ? ['[', ']'] : ['{', '}'];
  return items.length === 0 ? `${open}${close}` : `${open}\n${items.join(',\n')}\n${indent}${close}`;
}

/** Truncates client input for use in a message. */
export function shorten(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax)}…`;
}

export function shortenValue(value: unknown): JsonOut {
  if (value === undefined || value === null) return null;
  if (typeof value === 'string') return shorten(value, 100);
  if (typeof value === 'number' || typeof value === 'boolean') return value;
  return shorten(JSON.stringify(value) ?? typeof value, 100);
}

/** Code that copies keys one by one would overwrite an object's prototype. A payload is only passed on, and may have it. */
const UNSAFE_KEY = '__proto__';
const PAYLOAD_PATH = /^(?:(?:runs|schedules)\[\d+\]\.|then\.)?payload(?:$|[.[])/;

/** Caches `"key":` for the few keys that responses use. Client-supplied keys are cached while there is room. */
const KEY_TEXTS = new Map<string, string>();
const KEY_TEXTS_MAX = 1_000;
const KEY_LENGTH_MAX = 64;

function keyText(key: string): string {
  const known = KEY_TEXTS.get(key);
  if (known !== undefined) return known;
  const text = `${JSON.stringify(key)}:`;
  if (KEY_TEXTS.size < KEY_TEXTS_MAX && key.length <= KEY_LENGTH_MAX) KEY_TEXTS.set(key, text);
  return text;
}

/** Printable ASCII without quote and backslash. */
const PLAIN = /^[ !#-[\]-~]*$/;
/** Up to this length, the regex test is faster than `JSON.stringify`. */
const PLAIN_LENGTH_MAX = 200;

function quote(text: string): string {
  return text.length <= PLAIN_LENGTH_MAX && PLAIN.test(text) ? `"${text}"` : JSON.stringify(text);
}

function isArray(value: JsonOut): value is readonly JsonOut[] {
  return Array.isArray(value);
}

function findUnsafe(root: Json): ValidationError | undefined {
  let count = 0;
  const visit = (value: object, path: string, depth: number): ValidationError | undefined => {
    if (depth > JSON_DEPTH_MAX) {
      return fault(path, null, `at most ${JSON_DEPTH_MAX} levels`, `is nested deeper than ${JSON_DEPTH_MAX} levels`);
    }
    const weight = PAYLOAD_PATH.test(path) ? 0 : 1;
    for (const key of Object.keys(value)) {
      count += weight;
      if (count > VALUES_MAX) return fault('', null, `at most ${VALUES_MAX} values`, 'contains too many values');
      const isList = Array.isArray(value);
      if (!isList && key === UNSAFE_KEY && !PAYLOAD_PATH.test(path)) {
        return fault(path === '' ? key : `${path}.${key}`, null, 'any other name', 'this name is not allowed');
      }
      const item = (value as Readonly<Record<string, Json>>)[key] as Json;
      if (item === null || typeof item !== 'object' || item instanceof JsonText) continue;
      const field = isList ? `${path}[${key}]` : path === '' ? shorten(key, 60) : `${path}.${shorten(key, 60)}`;
      const found = visit(item, field, depth + 1);
      if (found !== undefined) return found;
    }
    return undefined;
  };
  return root === null || typeof root !== 'object' ? undefined : visit(root, '', 1);
}

function fault(field: string, value: unknown, allowed: string, message: string): ValidationError {
  return { field: shorten(field, 200), value, allowed, message };
}
