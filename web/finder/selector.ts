/** The API's run selector, as the run finder keeps it in its URL. */

import { HOUR_MS } from '../../src/base/time-units.ts';
import { withLocalTimes } from '../format/text.ts';
import { formatTime, isInstant } from '../format/time.ts';

/** Query fields of the API. */
export type Selector = Readonly<Record<string, string>>;

/** The fields that are both a filter and something to count by. */
export const FIELDS: Readonly<Record<string, string>> = {
  job: 'Job',
  type: 'Type',
  key: 'Run key',
  concurrency_key: 'Concurrency key',
  schedule_key: 'Schedule key',
  header: 'Header',
  node: 'Worker or node',
  group: 'Error group',
  batch: 'Batch',
  label: 'Label',
};

const TITLES: Readonly<Record<string, string>> = {
  ...FIELDS,
  phase: 'State',
  text: 'Text',
  since: 'From',
  until: 'To',
  due_since: 'Due from',
  due_until: 'Due by',
};
const LABEL = /^metadata\[(.+)\]$/;
export const FAILED = 'failed,partially-failed';
export const SEARCH_HINT = 'Search keys, headers, payloads, errors, output';

export function finderPath(fields: Selector): string {
  const params = new URLSearchParams(Object.entries(fields).filter(([, value]) => value !== ''));
  return `/runs?${params}`.replace(/\?$/, '');
}

export function selectorOf(params: URLSearchParams): Selector {
  return Object.fromEntries(
    [...params]
      .map(([field, value]) => [field, field === 'text' ? value.trim() : value] as const)
      .filter(([field, value]) => value !== '' && (Object.hasOwn(TITLES, field) || LABEL.test(field))),
  );
}

/** Describes a URL field that `selectorOf` drops, so that it selects more runs than intended. */
export function ignoredFilter(params: URLSearchParams): string | undefined {
  for (const [field, value] of params) {
    if (field === 'by') continue;
    if (!Object.hasOwn(TITLES, field) && !LABEL.test(field)) return `The filter "${field}" is unknown.`;
    if (value.trim() === '') return `The filter "${field}" is empty.`;
    if (params.getAll(field).length > 1) return `The filter "${field}" is repeated.`;
  }
  return undefined;
}

/** Whether the filter would replace another one. A run can have several headers and nodes, but a selector cannot. */
export function replacesFilter(selector: Selector, filter: Selector): boolean {
  return ['header', 'node'].some((field) => field in selector && field in filter && selector[field] !== filter[field]);
}

export function titleOf(field: string): string {
  return TITLES[field] ?? field.replace(LABEL, 'Label $1');
}

export function valueText(field: string, value: string, zone: string): string {
  if (field === 'phase') return value.replaceAll(',', ', ');
  if (!/^(due_)?(since|until)$/.test(field)) return value;
  return isInstant(value) ? formatTime(Number(value), zone) : withLocalTimes(value, zone);
}

/** The filter for one row of a count. */
export function filterOf(by: string, value: string): Selector {
  const [field = '', name] = by.split(/:(.*)/s, 2);
  if (field === 'hour') return { since: String(Date.parse(value)), until: String(Date.parse(value) + HOUR_MS - 1) };
  if (field === 'label') return { [`metadata[${name}]`]: value };
  return { [field]: field === 'header' ? `${name}=${value}` : value };
}

/** Adds a filter. A period never grows. */
export function narrowed(selector: Selector, filter: Selector): Selector {
  const result = { ...selector, ...filter };
  const { since, until } = selector;
  if (since !== undefined && Number(since) > Number(filter['since'])) result['since'] = since;
  if (until !== undefined && Number(until) < Number(filter['until'])) result['until'] = until;
  return result;
}
