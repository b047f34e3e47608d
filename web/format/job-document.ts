/** Parses and edits the JSON document of a job, which the form and the JSON editor share. */

import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import { KEPT_VALUES } from '../../src/jobs/kept-values.ts';
import { parseExactly } from './exact-json.ts';

export type Document = Readonly<Record<string, unknown>>;

export type Draft =
  | { readonly type: 'document'; readonly document: Document; readonly warnings?: readonly string[] }
  | { readonly type: 'broken'; readonly why: string };

export interface Syntax {
  readonly name: string;
  readonly read: (text: string) => Draft;
  readonly write: (document: Document) => string;
}

export const JSON_SYNTAX: Syntax = { name: 'JSON', read: readDraft, write: writeDraft };

export function readDraft(text: string): Draft {
  try {
    const document = parseExactly(text);
    if (isDocument(document)) return { type: 'document', document };
    return { type: 'broken', why: 'A job must be a JSON object: { "name": … }' };
  } catch (error) {
    return { type: 'broken', why: `Invalid JSON: ${error instanceof Error ? error.message : ''}` };
  }
}

export function writeDraft(document: Document): string {
  return JSON.stringify(document, null, 2);
}

/** Reads a path such as `executor_config.command`. Everything after the first dot is a single key. */
export function valueAt(document: Document, path: string): unknown {
  const [field = '', key] = partsOf(path);
  const value = Object.hasOwn(document, field) ? document[field] : undefined;
  if (key === undefined) return value;
  return isDocument(value) && Object.hasOwn(value, key) ? value[key] : undefined;
}

/** Undefined removes the field, and its parent object if that becomes empty. */
export function withValue(document: Document, path: string, value: unknown): Document {
  const [field = '', key] = partsOf(path);
  if (key === undefined) return withEntry(document, field, value);
  const before = valueAt(document, field);
  const after = withEntry(isDocument(before) ? before : {}, key, value);
  return withEntry(document, field, Object.keys(after).length === 0 ? undefined : after);
}

export function isDocument(value: unknown): value is Document {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function isWithin(path: string, outer: string): boolean {
  return path === outer || path.startsWith(`${outer}.`) || path.startsWith(`${outer}[`);
}

export function isEmpty(value: unknown): boolean {
  return value === undefined || value === null || value === '';
}

export function isSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

/** A field's value for `PUT /v1/queues/NAME`, which merges maps, so a removed entry has to be sent as null. */
export function patchOf(before: unknown, after: unknown): unknown {
  if (!isDocument(before) || !isDocument(after)) return after ?? null;
  return { ...Object.fromEntries(Object.keys(before).map((name) => [name, null])), ...after };
}

/** A kept value overrides a default, so it is never omitted. */
const DEFAULTS: Document = Object.fromEntries(
  DOCUMENT_FIELDS.filter(({ isHidden }) => !isHidden).map(({ json, kind, standard }) => [
    json,
    standard === null || json in KEPT_VALUES ? null : kind.write(standard),
  ]),
);

/** Returns the job's definition without default values and server-generated fields. */
export function definitionOf(job: object): Document {
  const document = job as Document;
  const explicit = Object.keys(DEFAULTS)
    .filter((name) => Object.hasOwn(document, name) && !isDefault(document[name], DEFAULTS[name]))
    .map((name) => [name, document[name]]);
  return toShorthand(Object.fromEntries(explicit));
}

function isDefault(value: unknown, standard: unknown): boolean {
  const isEmptyObject = isDocument(value) && Object.keys(value).length === 0;
  return value === null || value === undefined || isSame(value, standard) || (standard === null && isEmptyObject);
}

/** Rewrites a shell executor and its options to the `command` shorthand. */
function toShorthand(document: Document): Document {
  const { executor, executor_config: config, ...rest } = document;
  if (executor !== 'shell' || !isDocument(config) || config['shell'] !== 'true') return document;
  const { command, shell: _, ...others } = config;
  if (typeof command !== 'string' || command === '') return document;
  const { name, schedule, ...further } = rest;
  const options = Object.keys(others).length === 0 ? {} : { executor_config: others };
  return definedOnly({ name, schedule, command, ...further, ...options });
}

function definedOnly(document: Document): Document {
  return Object.fromEntries(Object.entries(document).filter(([, value]) => value !== undefined));
}

function withEntry(record: Document, name: string, value: unknown): Document {
  if (value !== undefined) return { ...record, [name]: value };
  return Object.fromEntries(Object.entries(record).filter(([other]) => other !== name));
}

function partsOf(path: string): readonly string[] {
  return path.split(/\.(.*)/s, 2);
}
