/**
 * Finds the parts of a request that its operation would not read, based on the operation table. A write is refused, since
 * it would do something else than was asked. A read only warns. For the fields of a job, see `jobs/unknown-fields.ts`.
 */

import { CodedError } from '../base/errors.ts';
import type { Schema } from '../base/json/shape.ts';
import { withEquivalent } from '../base/text/foreign-names.ts';
import { withNearestName } from '../base/text/nearest-name.ts';
import type { Json } from '../jobs/job.ts';
import { isJsonMap, type JsonMap } from '../jobs/values/field-types.ts';
import { JOB_DOCUMENT } from './job-schemas.ts';
import { unknownFields } from './jobs/unknown-fields.ts';
import { parseBody, shorten } from './json.ts';
import type { OperationDefinition, Params } from './operation-definition.ts';
import { COMMON_QUERY } from './operation-table.ts';
import { invalidField, LIST_PROBLEM } from './query.ts';
import type { ApiRequest, ApiTransport, Query } from './request.ts';

type Input = Pick<ApiRequest, 'query' | 'body' | 'name' | 'id'>;

/** Names that were sent in one part of a request, and are not read there. */
interface Unread {
  readonly part: 'query' | 'body' | 'message';
  readonly names: readonly string[];
  readonly known: readonly string[];
  /** The names that the operation reads in the other part. */
  readonly elsewhere: readonly string[];
  /** The part is a whole job, which Dkron's clients may send. */
  readonly isAccepted?: boolean;
}

const SHOWN_MAX = 10;
const OTHER_PART = { query: 'the JSON body', body: 'the query string', message: '' } as const;
const EMPTY_BODY = /^\s*(?:null)?\s*$/;

/** Whether the operation refuses what it would not read. A dry run refuses what its write would. */
function isStrict({ input, changes, http }: OperationDefinition): boolean {
  if (input === 'webhook') return false;
  return input === 'selection' || changes !== undefined || !http[0]?.startsWith('GET ');
}

/** Throws `invalid` if a strict operation would ignore a part of the request. */
export function rejectIgnoredInput(transport: ApiTransport, row: OperationDefinition, request: Input): void {
  if (!isStrict(row)) return;
  const unread = unreadParts(transport, row, request).find(({ isAccepted }) => isAccepted !== true);
  if (unread !== undefined) throw unreadError(unread);
  // The handlers of operations with fields check the form of their bodies.
  if (row.fields === undefined && hasUnreadBody(row, request))
    throw new CodedError('invalid', 'this operation takes no body: its parameters belong in the query string');
  const list = findList(request.query, row.query);
  if (list !== undefined)
    throw invalidField(list, null, 'one value', transport === 'http' ? 'is repeated' : LIST_PROBLEM);
}

/** Warns about what a read ignores, and about a body that is accepted for the sake of Dkron's clients. */
export function ignoredWarnings(transport: ApiTransport, row: OperationDefinition, request: Input): readonly string[] {
  if (row.input === 'webhook' || (isStrict(row) && row.input !== 'dkron')) return [];
  const unread = unreadParts(transport, row, request).filter(({ isAccepted }) => isAccepted === true || !isStrict(row));
  const why = row.fields === undefined ? '' : ', since it is not a JSON object';
  return [...unread.map(unreadWarning), ...(hasUnreadBody(row, request) ? [`the body was ignored${why}`] : [])];
}

/** For a webhook, whose handler knows which parameters its job reads. */
export function ignoredQueryWarnings(row: OperationDefinition, query: Query): readonly string[] {
  return unreadQuery(row, query).map(unreadWarning);
}

/** For the messages of a stream, which arrive after its request. */
export function rejectUnknownNames(sent: object, known: readonly string[], path = ''): void {
  const [unread] = unreadIn('message', Object.keys(sent), known);
  if (unread !== undefined) throw unreadError(unread, path);
}

/** Returns null if the body is not JSON. */
export function jsonOf({ body }: Pick<ApiRequest, 'body'>): Json {
  try {
    return parseBody(body);
  } catch {
    return null;
  }
}

function unreadParts(transport: ApiTransport, row: OperationDefinition, request: Input): readonly Unread[] {
  if (row.body !== undefined) return [...unreadQuery(row, request.query), ...unreadDocuments(row, request)];
  if (transport === 'nats') return unreadMessage(row, request);
  return [...unreadQuery(row, request.query), ...unreadFields(row, request)];
}

function unreadQuery(row: OperationDefinition, query: Query): readonly Unread[] {
  const names = Object.keys(query).filter((name) => !isMapEntry(name, row.query));
  return names.length === 0 ? [] : unreadIn('query', names, queryNames(row), Object.keys(row.fields ?? {}));
}

function unreadFields(row: OperationDefinition, request: Input): readonly Unread[] {
  const sent = request.body.byteLength === 0 ? null : jsonOf(request);
  if (!isJsonMap(sent)) return [];
  const { fields = {} } = row;
  // The body may repeat the path, so that one object serves for HTTP and NATS.
  const isRepeated = (name: string): boolean => (name === 'name' || name === 'id') && sent[name] === request[name];
  const names = Object.keys(sent).filter((name) => !Object.hasOwn(fields, name) && !isRepeated(name));
  if (names.length === 0) return [];
  return acceptingJob(row, sent, unreadIn('body', names, Object.keys(fields), queryNames(row)));
}

/** Over NATS, the path, the query and the fields arrive in one object. */
function unreadMessage(row: OperationDefinition, { query, name, id }: Input): readonly Unread[] {
  const path = row.http.flatMap((route) => route.match(/:\w+/g) ?? []).map((part) => (part === ':id' ? 'id' : 'name'));
  const given = [
    ...Object.keys(query).filter((one) => !isMapEntry(one, row.query)),
    ...(name === '' ? [] : ['name']),
    // A job from a response also has its name as its `id`.
    ...(id === '' || id === name ? [] : ['id']),
  ];
  const known = [...new Set(path), ...Object.keys(row.fields ?? {}), ...queryNames(row)];
  return acceptingJob(row, { ...(query as JsonMap), name }, unreadIn('message', given, known));
}

function unreadDocuments(row: OperationDefinition, request: Input): readonly Unread[] {
  const whole = row.body?.schema;
  const schema = whole?.items ?? whole;
  if (row.input === 'worker' || schema === undefined || schema === JOB_DOCUMENT.schema) return [];
  if (schema.properties === undefined && schema.anyOf === undefined) return [];
  for (const sent of [jsonOf(request)].flat().filter(isJsonMap)) {
    const { properties } = schema.anyOf?.find((one) => hasRequired(sent, one)) ?? schema;
    const unread = properties && acceptingJob(row, sent, unreadIn('body', Object.keys(sent), Object.keys(properties)));
    if (unread?.some(({ isAccepted }) => isAccepted !== true)) return unread;
  }
  return [];
}

function hasRequired(sent: JsonMap, { required }: Schema): boolean {
  return required?.every((name) => Object.hasOwn(sent, name)) === true;
}

function unreadIn(
  part: Unread['part'],
  given: readonly string[],
  known: readonly string[],
  elsewhere: readonly string[] = [],
): readonly Unread[] {
  const names = given.filter((name) => !known.includes(name));
  return names.length === 0 ? [] : [{ part, names, known, elsewhere }];
}

function acceptingJob({ input }: OperationDefinition, sent: JsonMap, unread: readonly Unread[]): readonly Unread[] {
  if (unread.length === 0 || input !== 'dkron') return unread;
  const isJob = 'name' in sent && ('schedule' in sent || 'executor' in sent);
  const foreign = new Set(unknownFields(sent));
  return unread.map((one) => ({ ...one, isAccepted: isJob && !one.names.some((name) => foreign.has(name)) }));
}

function hasUnreadBody(row: OperationDefinition, { body }: Input): boolean {
  if (row.body !== undefined || body.byteLength === 0 || isJsonMap(jsonOf({ body }))) return false;
  return !EMPTY_BODY.test(Buffer.from(body).toString());
}

function queryNames({ query }: OperationDefinition): readonly string[] {
  return Object.keys({ ...query, ...COMMON_QUERY });
}

/** Only a map has entries, such as `metadata[team]`: `delay[]` would be ignored. */
function isMapEntry(name: string, params: Params = {}): boolean {
  const map = name.endsWith(']') ? /^(\w+)\[.+\]$/s.exec(name)?.[1] : undefined;
  return map !== undefined && 'isMap' in (params[map] ?? {});
}

/** Returns the name of a parameter or label that has several values, of which only the first would be read. */
function findList(query: Query, params: Params = {}): string | undefined {
  for (const [name, value] of Object.entries(query)) {
    if (!Object.hasOwn(params, name) && !isMapEntry(name, params)) continue;
    if (Array.isArray(value)) return name;
    const entry = isJsonMap(value) ? Object.keys(value).find((key) => Array.isArray(value[key])) : undefined;
    if (entry !== undefined) return `${name}.${entry}`;
  }
  return undefined;
}

function unreadError({ part, names, known, elsewhere }: Unread, path = ''): CodedError {
  const misplaced = names.filter((name) => elsewhere.includes(name));
  const own = known.filter((name) => !Object.hasOwn(COMMON_QUERY, name));
  const allowed = own.join(', ') || 'none';
  // Values are omitted, since a misplaced one may be a secret.
  const faults = names.slice(0, SHOWN_MAX).map((name) => ({
    field: path + shorten(name, 60),
    value: null,
    allowed,
    message: misplaced.includes(name) ? `belongs in ${OTHER_PART[part]}` : 'is unknown',
  }));
  if (misplaced.length > 0) {
    const verb = misplaced.length === 1 ? 'belongs' : 'belong';
    return new CodedError('invalid', `${listed(misplaced)} ${verb} in ${OTHER_PART[part]}`, { faults });
  }
  const shown = listed(names, known);
  const subject = `unknown ${part === 'query' ? 'parameter' : 'field'}${names.length === 1 ? '' : 's'}`;
  const advice = known.includes('payload') && !known.includes('url') ? '; the data of a run belongs in payload' : '';
  const hint = shown === listed(names) ? `${advice}; allowed: ${allowed}` : '';
  return new CodedError('invalid', `${subject}: ${path}${shown}${hint}`, { faults });
}

function unreadWarning({ part, names, known }: Unread): string {
  return `unknown ${part === 'query' ? 'query fields' : 'fields'} were ignored: ${listed(names, known)}`;
}

function listed(names: readonly string[], known: readonly string[] = []): string {
  const shown = names.slice(0, SHOWN_MAX).map((long) => {
    const name = shorten(long, 60);
    const hinted = known.includes('payload') ? withEquivalent('run', name) : undefined;
    return hinted ?? withNearestName(name, known);
  });
  return `${shown.join(', ')}${names.length > shown.length ? ` and ${names.length - shown.length} more` : ''}`;
}
