import { CodedError } from '../base/errors.ts';
import { withNearestName } from '../base/text/nearest-name.ts';
import { isJsonMap } from '../jobs/values/field-types.ts';
import { parseJson, shorten } from './json.ts';
import type { Params } from './operation-definition.ts';
import { COMMON_QUERY } from './operation-table.ts';
import type { ApiRequest, Query } from './request.ts';

/** Rejects a filter that would be ignored, which would select more runs than intended. `route`: its parameters. */
export function rejectUnknownFilters(
  { query, body, name, id }: ApiRequest,
  params: Params,
  route: Query = {},
  example = 'since=1h',
): void {
  const known = Object.keys({ ...params, ...COMMON_QUERY });
  const given = [...Object.keys(query), ...(name === '' ? [] : ['name']), ...(id === '' ? [] : ['id'])];
  // Only a map has keys: `only[]=delayed` would be ignored.
  const isMap = (field: string): boolean => 'isMap' in (params[field.replace(/\[.*$/s, '')] ?? {});
  const unknown = given.find((field) => !known.includes(field) && !isMap(field));
  if (unknown !== undefined)
    throw new CodedError('invalid', `unknown field: ${withNearestName(shorten(unknown, 60), known)}`);
  // Over NATS, the body holds the route's parameters and the query fields.
  const sent = body.byteLength === 0 ? {} : parseJson(body);
  const isIgnored = ([field, value]: [string, unknown]): boolean =>
    (value !== '' || Object.hasOwn(params, field)) && !Object.hasOwn(query, field) && route[field] !== value;
  if (!isJsonMap(sent) || Object.entries(sent).some(isIgnored))
    throw new CodedError('invalid', `the request has a body: filters belong in the query string, such as ?${example}`);
}
