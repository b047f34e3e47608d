import { levelOf } from '../../base/features.ts';
import { type OperationDefinition, param } from '../operation-definition.ts';
import { numberUpTo, past, plain, type QueryParser, runStates } from '../query-parsers.ts';
import { SEARCH_PAGE } from './schemas.ts';
import type { SearchCursor } from './search-runs.ts';

const TEXT_LENGTH_MAX = 256;

const searchText: QueryParser<string> = {
  allowed: `text of 1 to ${TEXT_LENGTH_MAX} characters`,
  read: (text) => (text.trim() === '' || text.length > TEXT_LENGTH_MAX ? undefined : text.trim()),
};

const CURSOR = /^([\w-]{1,340})\.([a-z0-9]{0,27})\.(\d{1,9})\.(\d{1,9})\.(\d)$/;

const searchCursor: QueryParser<SearchCursor> = {
  allowed: 'the `next` of an earlier response',
  read(text) {
    const [, name, run = '', ...numbers] = CURSOR.exec(text) ?? [];
    if (name === undefined) return undefined;
    const [ordinal = 0, attempt = 0, timeouts = 0] = numbers.map(Number);
    return { job: Buffer.from(name, 'base64url').toString(), run, ordinal, attempt, timeouts };
  },
};

export function writeSearchCursor({ job, run, ordinal, attempt, timeouts }: SearchCursor): string {
  return [Buffer.from(job).toString('base64url'), run, ordinal, attempt, timeouts].join('.');
}

export const SEARCH_OPERATIONS = {
  'run-search': {
    does: 'searches the keys, payloads, errors and stored output of runs, job by job. Responds after about 250 ms: follow `next` until it is null',
    role: 'viewer',
    http: ['GET /v1/search'],
    nats: 'run.search',
    query: {
      text: param(
        searchText,
        'the text to find (required); letter case and spaces around JSON punctuation are ignored',
      ),
      job: param(plain, 'an exact job name; default: all jobs'),
      state: param(runStates, 'comma-separated run states'),
      since: param(past, 'active runs, and runs that finished since this time'),
      until: param(past, 'runs that were created by this time'),
      limit: param(numberUpTo(500), 'page size, at most 500; default: 100'),
      cursor: param(searchCursor, 'the `next` of the previous page'),
    },
    answer: SEARCH_PAGE,
    level: levelOf('run-search'),
    isRead: true,
  },
} as const satisfies Record<string, OperationDefinition>;
