/**
 * Finds the durations of a request in which `M` may have been meant as months, based on the operation table. For job
 * documents, see `job-month-warnings.ts`.
 */
import { monthWarnings } from '../jobs/schedule/time/month-warnings.ts';
import { isJsonMap } from '../jobs/values/field-types.ts';
import { jsonOf } from './ignored-input.ts';
import { ENQUEUE_PARAMS, type Params } from './operation-definition.ts';
import { OPERATION_ENTRIES } from './operation-table.ts';
import type { ApiRequest } from './request.ts';

/** By operation, the body's list whose items have enqueue options. */
const LISTS: Readonly<Record<string, string>> = { 'run-many': 'runs', enqueue: 'runs', 'queue-schedule': 'schedules' };
const RETRY_DURATIONS = new Map(['delay', 'max_delay'].map((part) => [`retry.${part}`, part]));
const ENQUEUE_DURATIONS = durationsIn(ENQUEUE_PARAMS);
const DURATIONS = new Map<string, { readonly query: readonly string[]; readonly fields: readonly string[] }>(
  OPERATION_ENTRIES.map(([name, { query, fields }]) => [
    name,
    { query: durationsIn(query), fields: durationsIn(fields) },
  ]),
);

/** Returns at most one warning per field. Every enqueue passes through here, so it only looks up known names. */
export function requestMonthWarnings(
  operation: string,
  request: Pick<ApiRequest, 'query' | 'body'>,
): readonly string[] {
  const { query = [], fields = [] } = DURATIONS.get(operation) ?? {};
  const list = LISTS[operation];
  const warnings = warningsIn([request.query], query);
  if (request.body.byteLength === 0 || (list === undefined && fields.length === 0)) return warnings;
  // The handler has parsed the body, so this is a lookup.
  const body = jsonOf(request);
  if (list === undefined) return [...warnings, ...warningsIn([body], fields)];
  const items = isJsonMap(body) ? body[list] : body;
  return Array.isArray(items) ? [...warnings, ...warningsIn(items, ENQUEUE_DURATIONS)] : warnings;
}

function warningsIn(items: readonly unknown[], names: readonly string[]): readonly string[] {
  const warnings: string[] = [];
  for (const name of names)
    for (const item of items) {
      const value = valueAt(item, name);
      // Of a repeated query field, the first value counts.
      const [warning] = value === undefined ? [] : monthWarnings(name, Array.isArray(value) ? value[0] : value);
      if (warning === undefined) continue;
      warnings.push(warning);
      break;
    }
  return warnings;
}

function valueAt(item: unknown, name: string): unknown {
  if (!isJsonMap(item)) return undefined;
  const part = RETRY_DURATIONS.get(name);
  return part === undefined ? item[name] : valueAt(item['retry'], part);
}

function durationsIn(params: Params = {}): readonly string[] {
  return Object.entries(params).flatMap(([name, param]) =>
    param === ENQUEUE_PARAMS.retry ? [...RETRY_DURATIONS.keys()] : 'hasDuration' in param ? [name] : [],
  );
}
