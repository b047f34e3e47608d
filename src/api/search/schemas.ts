import { integer, listOf, object, optional, orNull, text, type ValueOf, word } from '../../base/json/shape.ts';
import { LISTED_RUN } from '../runs/schemas.ts';
import { TEXT_FIELDS } from '../selection/schemas.ts';
import { DROPPED_FIELD } from '../statistics/schemas.ts';

const EXCERPT = object(
  {
    before: text('up to 60 characters before the match, on its line'),
    match: text('the matching text'),
    after: text('up to 60 characters after it'),
  },
  'Excerpt',
);

const SEARCH_HIT = object(
  {
    run: LISTED_RUN,
    field: word(TEXT_FIELDS, 'the first field that matched'),
    attempt: optional(integer('for `error`, `result` and `output`: the number of the attempt')),
    excerpt: EXCERPT,
  },
  'SearchHit',
);
export type SearchHit = ValueOf<typeof SEARCH_HIT>;

export const SEARCH_PAGE = object(
  {
    items: listOf(SEARCH_HIT, 'the matching runs; may be empty although there is a `next`'),
    next: orNull(text('the cursor that continues the search; null when it is complete')),
    scanned: integer('the runs that this request examined, including those outside the period'),
    total: orNull(integer('an estimate of the runs to examine; only on the first page, and for up to 1,000 jobs')),
    skipped_payloads: integer('large or gathered payloads, which are not searched'),
    partial_outputs: integer('outputs of which only the end was searched, as no reachable server has the rest'),
    ...DROPPED_FIELD,
  },
  'SearchPage',
);
export type SearchPage = ValueOf<typeof SEARCH_PAGE>;
