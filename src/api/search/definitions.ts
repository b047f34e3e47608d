import { type OperationDefinition, param } from '../operation-definition.ts';
import { numberUpTo, oneOf } from '../query-parsers.ts';
import { HISTORY_FILTERS } from '../runs/definitions.ts';
import { scanCursor } from '../runs/scan-cursor.ts';
import { SELECTOR_PARAMS } from '../runs/selector.ts';
import { SEARCH_PAGE } from './schemas.ts';

export const SEARCH_FILTERS = {
  ...SELECTOR_PARAMS,
  text: param(
    SELECTOR_PARAMS.text,
    'the text to find (required); letter case and spaces around JSON punctuation are ignored',
  ),
  state: HISTORY_FILTERS.state,
  since: HISTORY_FILTERS.since,
  until: param(SELECTOR_PARAMS.until, 'runs that were created by this time'),
};

export const SEARCH_OPERATIONS = {
  'run-search': {
    does: 'searches the keys, headers, payloads, errors, results and stored output of runs, job by job. Responds after about 250 ms: follow `next` until it is null',
    role: 'viewer',
    http: ['GET /v1/search'],
    nats: 'run.search',
    query: {
      ...SEARCH_FILTERS,
      period: param(
        oneOf('overlap', 'selector'),
        '`selector`: `since` and `until` select the same runs as in counts and bulk operations; default: `overlap`',
      ),
      limit: param(numberUpTo(500), 'page size, at most 500; default: 100'),
      cursor: param(scanCursor, 'the `next` of the previous page'),
    },
    answer: SEARCH_PAGE,
    isRead: true,
  },
} as const satisfies Record<string, OperationDefinition>;
