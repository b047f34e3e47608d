/**
 * Warns about request fields that the operation does not read, based on the operation table. The request still
 * proceeds, because Dkron clients send extra fields; but a misspelt filter would silently match everything, and a
 * misspelt input would be dropped. For unknown job fields, see `unknown-fields.ts`.
 */

import type { Schema } from '../base/json/shape.ts';
import { withEquivalent } from '../base/text/foreign-names.ts';
import { withNearestName } from '../base/text/nearest-name.ts';
import type { Json } from '../jobs/job.ts';
import { isJsonMap } from '../jobs/values/field-types.ts';
import { JOB_DOCUMENT } from './job-schemas.ts';
import { parseBody, shorten } from './json.ts';
import type { OperationDefinition } from './operation-definition.ts';
import { COMMON_QUERY } from './operation-table.ts';
import type { ApiRequest, ApiTransport } from './request.ts';

const SHOWN_MAX = 10;

export function ignoredWarnings(
  transport: ApiTransport,
  row: OperationDefinition,
  request: Pick<ApiRequest, 'query' | 'body' | 'name' | 'id'>,
) {
  const { fields = {}, body } = row;
  // A webhook's parameters depend on its job, so its handler warns about them.
  if (row.isOpen === true && row.changes === 'runs') return [];
  if (Object.keys(request.query).length === 0) {
    if (request.body.byteLength === 0) return [];
    const sent = transport === 'http' && body === undefined ? jsonOf(request) : null;
    if (isJsonMap(sent) && Object.keys(sent).every((name) => Object.hasOwn(fields, name))) return [];
  }
  const query = Object.keys({ ...row.query, ...COMMON_QUERY });
  if (body !== undefined) return [...queryWarnings(request, query), ...schemaWarnings(body.schema, request)];
  // Over NATS, all fields arrive in one object.
  if (transport === 'nats') return natsFieldWarnings(request, [...Object.keys(fields), ...query, ...namesIn(row)]);
  return [...queryWarnings(request, query, Object.keys(fields)), ...bodyWarnings(request, Object.keys(fields), query)];
}

export function ignoredQueryWarnings(row: OperationDefinition, query: ApiRequest['query']): readonly string[] {
  return queryWarnings({ query }, Object.keys({ ...row.query, ...COMMON_QUERY }));
}

function queryWarnings({ query }: Pick<ApiRequest, 'query'>, known: readonly string[], fields: readonly string[] = []) {
  const names = Object.keys(query).filter((name) => !known.includes(name.replace(/\[.*$/s, '')));
  const misplaced = names.filter((name) => fields.includes(name));
  const others = names.filter((name) => !fields.includes(name));
  return [
    ...unknown('query fields', others, known),
    ...(misplaced.length === 0
      ? []
      : [`ignored in the query string, because it belongs in the body: ${listed(misplaced)}`]),
  ];
}

/** The NATS fields that correspond to the route's path parameters. */
function namesIn({ http }: OperationDefinition): readonly string[] {
  const names = http.flatMap((route) => [...route.matchAll(/:(\w+)/g)].map(([, name = '']) => name));
  return [...new Set(names.map((name) => (name === 'id' ? 'id' : 'name')))];
}

function natsFieldWarnings({ query, name, id }: Pick<ApiRequest, 'query' | 'name' | 'id'>, known: readonly string[]) {
  const given = [...Object.keys(query), ...(name === '' ? [] : ['name']), ...(id === '' ? [] : ['id'])];
  const names = given.filter((one) => !known.includes(one.replace(/\[.*$/s, '')));
  return unknown('fields', names, known);
}

function bodyWarnings(
  request: Pick<ApiRequest, 'body' | 'name' | 'id'>,
  fields: readonly string[],
  query: readonly string[],
) {
  if (request.body.byteLength === 0) return [];
  const sent = jsonOf(request);
  if (!isJsonMap(sent)) {
    const why = fields.length === 0 ? '' : ', since it is not a JSON object';
    return [`the body was ignored${why}`];
  }
  const repeated: Readonly<Record<string, unknown>> = { name: request.name, id: request.id };
  const names = Object.entries(sent)
    .filter(([name, value]) => !fields.includes(name) && repeated[name] !== value)
    .map(([name]) => name);
  const misplaced = names.filter((name) => query.includes(name));
  const others = names.filter((name) => !query.includes(name));
  return [
    ...unknown('fields', others, fields),
    ...(misplaced.length === 0
      ? []
      : [`ignored in the body, because it belongs in the query string: ${listed(misplaced)}`]),
  ];
}

/** Returns null if the body is not JSON. */
export function jsonOf({ body }: Pick<ApiRequest, 'body'>): Json {
  try {
    return parseBody(body);
  } catch {
    return null;
  }
}

function schemaWarnings(schema: Schema, request: Pick<ApiRequest, 'body'>): readonly string[] {
  const { properties } = schema.items ?? schema;
  if ((schema.items ?? schema) === JOB_DOCUMENT.schema || properties === undefined) return [];
  const sent = jsonOf(request);
  const names = new Set([sent].flat().flatMap((item) => (isJsonMap(item) ? Object.keys(item) : [])));
  const known = Object.keys(properties);
  return unknown(
    'fields',
    [...names].filter((name) => !known.includes(name)),
    known,
  );
}

function unknown(what: string, names: readonly string[], known: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`unknown ${what} were ignored: ${listed(names, known)}`];
}

function listed(names: readonly string[], known: readonly string[] = []): string {
  const shown = names.slice(0, SHOWN_MAX).map((long) => {
    const name = shorten(long, 60);
    const hinted = known.includes('payload') ? withEquivalent('run', name) : undefined;
    return hinted ?? withNearestName(name, known);
  });
  return `${shown.join(', ')}${names.length > shown.length ? ` and ${names.length - shown.length} more` : ''}`;
}
