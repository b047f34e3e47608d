import { COUNT_FIELDS } from '../../jobs/runs/selector-fields.ts';
import { CHECK_RETRY_PARAMS, type OperationDefinition, param } from '../operation-definition.ts';
import { numberUpTo, oneOf, type QueryParser, shortWait, yesOrNo } from '../query-parsers.ts';
import { HISTORY_FILTERS, HISTORY_PAGE } from '../runs/definitions.ts';
import { scanCursor } from '../runs/scan-cursor.ts';
import { SELECTOR_PARAMS } from '../runs/selector.ts';
import { COUNTED_RUNS, FOUND_RUNS, RUN_LIST, RUN_PAGE } from './schemas.ts';

export interface CountBy {
  readonly field: (typeof COUNT_FIELDS)[number] | 'label' | 'header';
  /** The name of the label or header. */
  readonly name: string;
}

const countBy: QueryParser<CountBy> = {
  allowed: `${COUNT_FIELDS.join(', ')}, label:NAME or header:NAME`,
  read(text) {
    const [, kind, name = ''] = /^(label|header):(.+)$/s.exec(text) ?? [];
    if (kind === 'label') return { field: kind, name };
    if (kind === 'header') return { field: kind, name: name.toLowerCase() };
    const field = COUNT_FIELDS.find((known) => known === text);
    return field && { field, name };
  },
};

/** The query fields of every operation that scans by selector. */
export const SCAN_PARAMS = {
  ...SELECTOR_PARAMS,
  timeout: param(shortWait, 'how long to scan before responding with `next`, at most 50s; default: `250ms`'),
  cursor: param(scanCursor, 'the `next` of the previous response'),
};

/** The run list searches no text, and its `group` has another meaning. */
const { text: _text, group: _group, ...LISTED } = SELECTOR_PARAMS;
export const LIST_FILTERS = { ...LISTED, ...HISTORY_FILTERS };

export const VIEW_PARAMS = {
  view: param(
    oneOf('activity'),
    '`activity`: list long backlogs and delayed runs after the finished runs, and select active runs by their creation time with `since` and `until`',
  ),
};

export const PAYLOAD_PARAMS = {
  payloads: param(
    yesOrNo,
    '`true`: include whole payloads, headers, results and the output of failures; a page then ends after about 2 MiB of them',
  ),
};

const LIST_ORDERS = ['queue', 'newest', 'oldest'] as const;
export type ListOrder = (typeof LIST_ORDERS)[number];

const LIMIT = param(numberUpTo(1_000), 'page size, at most 1000; default: 100');

export const SELECTION_OPERATIONS = {
  'run-list': {
    does: 'lists the runs of all jobs: active, then finished, newest first, with long backlogs after the other active runs; delayed runs, soonest first, only if a filter selects them',
    role: 'viewer',
    http: ['GET /v1/runs'],
    nats: 'run.list',
    query: { ...LIST_FILTERS, ...HISTORY_PAGE, ...VIEW_PARAMS, ...CHECK_RETRY_PARAMS, ...PAYLOAD_PARAMS },
    answer: RUN_LIST,
    isRead: true,
  },
  'run-find': {
    does: 'lists the runs that match a selector, job by job. Follow `next` until it is null',
    role: 'viewer',
    http: ['GET /v1/runs/find'],
    nats: 'run.find',
    query: {
      ...SCAN_PARAMS,
      limit: LIMIT,
      order: param(
        oneOf(...LIST_ORDERS),
        '`newest` or `oldest` first within each cause, or `queue`: the next to start first, which requires `phase=waiting`. Default: `queue` with `phase=waiting`, otherwise `newest`',
      ),
      ...PAYLOAD_PARAMS,
    },
    input: 'selection',
    answer: FOUND_RUNS,
    isRead: true,
  },
  'run-page': {
    does: 'lists one numbered page of the runs that match a selector, with their total',
    role: 'viewer',
    http: ['GET /v1/runs/page'],
    nats: 'run.page',
    query: {
      ...SELECTOR_PARAMS,
      offset: param(numberUpTo(100_000, 0), 'how many runs to skip, at most 100,000'),
      limit: LIMIT,
      order: param(
        oneOf(...LIST_ORDERS),
        '`newest` or `oldest` first, by creation time. Default: `queue`, which lists running runs, then waiting runs in the order of their queue, then delayed and retrying runs by due time, then finished runs, the latest first',
      ),
      timeout: param(shortWait, 'how long to examine runs before the request is refused, at most 50s; default: `10s`'),
      payloads: param(
        yesOrNo,
        '`true`: include whole payloads, headers, results and the output of failures, up to about 2 MiB of them',
      ),
    },
    input: 'selection',
    answer: RUN_PAGE,
    isRead: true,
  },
  'run-count': {
    does: 'counts the runs that match a selector, optionally by a field. Follow `next` until it is null, and add up the responses',
    role: 'viewer',
    http: ['GET /v1/runs/count'],
    nats: 'run.count',
    query: { ...SCAN_PARAMS, by: param(countBy, `the field to group by: ${countBy.allowed}`) },
    input: 'selection',
    answer: COUNTED_RUNS,
    isRead: true,
  },
} as const satisfies Record<string, OperationDefinition>;
