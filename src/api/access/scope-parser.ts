/** Parses and writes the scope fields of a token. */

import { isSubject } from '../../jobs/fields/start-fields.ts';
import type { Json } from '../../jobs/job.ts';
import { parseTags, validateSelector } from '../../jobs/placement/placement.ts';
import type { TokenLimits } from '../../scheduler/state/model/record-rows.ts';
import { ACCESS_OPERATIONS } from './definitions.ts';

/** Reports a validation error. */
export type Fail = (field: string, value: Json, allowed: string, message?: string) => void;

export const SCOPE_FIELDS = ['jobs', 'labels', 'nodes', 'su', 'secrets', 'limits', 'subjects', 'max_waiting'] as const;

type Form = Pick<RegExp, 'test'>;

const LIST_MAX = 100;
const TEXT_MAX = 255;
const PATTERN = /^[\p{Ll}\p{Lo}\p{Lm}\p{M}\p{N}_*-]+$/u;
const SECRETS = /^[A-Za-z0-9_.*-]+$/;
const USER = /^[^:\s\0]+(:[^:\s\0]*)?$/;
const SUBJECT: Form = { test: isSubject };

/** Reads the `SCOPE_FIELDS` and ignores others. Returns undefined if there are none. Discard the result after `fail`. */
export function readScope(given: Readonly<Record<string, Json>>, fail: Fail): TokenLimits | undefined {
  const { jobs, labels, nodes, su, secrets, limits, subjects, max_waiting: maxWaiting } = given;
  const scope = {
    ...(jobs === undefined
      ? {}
      : { jobs: readList('jobs', jobs, PATTERN, 'lower-case names of jobs, such as backup-*', fail) }),
    ...(labels === undefined ? {} : { labels: readPairs('labels', labels, fail) }),
    ...(nodes === undefined ? {} : { nodes: readNodes(nodes, fail) }),
    ...(su === undefined ? {} : { su: readList('su', su, USER, 'user, or user:group', fail) }),
    ...(secrets === undefined
      ? {}
      : { secrets: readList('secrets', secrets, SECRETS, 'names of secrets, such as db-*', fail) }),
    ...(limits === undefined
      ? {}
      : { limits: readListOrNone('limits', limits, PATTERN, 'lower-case names of limits, such as db-*', fail) }),
    ...(subjects === undefined
      ? {}
      : { subjects: readListOrNone('subjects', subjects, SUBJECT, 'NATS subjects, such as orders.>', fail) }),
    ...(maxWaiting === undefined ? {} : { maxWaiting: readMaxWaiting(maxWaiting, fail) }),
  };
  return Object.keys(scope).length === 0 ? undefined : scope;
}

/** Returns the scope with the field names of the API. */
export function writeScope({
  maxWaiting,
  ...others
}: TokenLimits): Omit<TokenLimits, 'maxWaiting'> & { readonly max_waiting?: number } {
  return maxWaiting === undefined ? others : { ...others, max_waiting: maxWaiting };
}

function readMaxWaiting(given: Json, fail: Fail): number {
  const { read, allowed } = ACCESS_OPERATIONS['token-create'].fields.max_waiting;
  const count = typeof given === 'string' || typeof given === 'number' ? read(String(given).trim()) : undefined;
  if (count === undefined) fail('max_waiting', given, allowed);
  return count ?? 1;
}

/** An empty list, or the word `none` on its own, allows nothing. */
function readListOrNone(field: string, given: Json, form: Form, allowed: string, fail: Fail): readonly string[] {
  if (Array.isArray(given) && given.length === 0) return [];
  const texts = readList(field, given, form, `${allowed}, or none`, fail);
  if (!texts.includes('none')) return texts;
  if (texts.length > 1) fail(field, given, 'either none or patterns');
  return [];
}

/** Accepts a list or a comma-separated string. */
function readList(field: string, given: Json, form: Form, allowed: string, fail: Fail): readonly string[] {
  const items = typeof given === 'string' ? given.split(',') : Array.isArray(given) ? (given as readonly Json[]) : [];
  const texts = items.map((item) => (typeof item === 'string' ? item.trim() : ''));
  const wrong = texts.findIndex((text) => text.length > TEXT_MAX || !form.test(text));
  if (wrong >= 0) fail(field, items[wrong] ?? null, allowed);
  else if (texts.length === 0 || texts.length > LIST_MAX) fail(field, given, `a list of 1 to ${LIST_MAX}: ${allowed}`);
  return texts;
}

function readPairs(field: string, given: Json, fail: Fail): Readonly<Record<string, string>> {
  const pairs = given !== null && typeof given === 'object' && !Array.isArray(given) ? Object.entries(given) : [];
  const isText = (pair: readonly [string, Json]): pair is [string, string] => typeof pair[1] === 'string';
  if (pairs.length > 0 && pairs.length <= LIST_MAX && pairs.every(isText)) return Object.fromEntries(pairs);
  fail(field, given, 'an object with string values, such as {"team": "db"}');
  return {};
}

/** Rejects a node count in a tag, and negated or alternative values: a token's tags must match exactly. */
function readNodes(given: Json, fail: Fail): Readonly<Record<string, string>> {
  const tags = readPairs('nodes', given, fail);
  const parsed = parseTags(tags);
  if (parsed.type === 'fault' || parsed.count !== null) fail('nodes', given, 'tags without a count');
  for (const [tag, value] of Object.entries(tags)) {
    const fault = validateSelector(tag, value);
    if (fault !== null || value.startsWith('!') || value.includes('|')) fail(`nodes.${tag}`, value, 'one value');
  }
  return tags;
}
