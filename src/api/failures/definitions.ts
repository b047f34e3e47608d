/** Operations on a job's kept failures: the failed runs whose payload waits to be retried or discarded. */

import { FAILURE_FIELDS } from '../../jobs/runs/selector-fields.ts';
import {
  CHECK_RETRY_PARAMS,
  MISSING_QUEUE_PARAMS,
  type OperationDefinition,
  param,
  RETRY_PARAMS,
} from '../operation-definition.ts';
import { durationUpToDay, numberUpTo, type QueryParser, runId, wholeNumber, yesOrNo } from '../query-parsers.ts';
import { scanCursor } from '../runs/scan-cursor.ts';
import { paramsOf } from '../runs/selector.ts';
import type { FailureRange } from '../state/failure-rows.ts';
import { DISCARDED_FAILURES, KEPT_FAILURES, RETRIED_FAILURES, RETRYING_RUNS } from './schemas.ts';

const failureCursor: QueryParser<FailureRange> = {
  allowed: 'the `next` of an earlier response',
  read(text) {
    const [from, to, ...others] = text.split('.').map((number) => wholeNumber.read(number));
    return from === undefined || to === undefined || others.length > 0 ? undefined : { from, to };
  },
};

export function writeFailureCursor({ from, to }: FailureRange): string {
  return `${from}.${to}`;
}

export const FAILURE_FILTERS = paramsOf(FAILURE_FIELDS);

export const QUEUE_STEP_PARAMS = {
  timeout: param(durationUpToDay, 'how long to work before responding with `next`; default: `60m`'),
  cursor: param(scanCursor, 'the `next` of the previous response'),
};

const SELECTION = {
  ...FAILURE_FILTERS,
  all: param(yesOrNo, '`true`: all kept failures of the job. Required if there is no filter'),
  ...QUEUE_STEP_PARAMS,
};

export const FAILURE_OPERATIONS = {
  'queue-failures': {
    does: 'lists the kept failures of a job, and groups them by error',
    role: 'viewer',
    http: ['GET /v1/queues/:job/failures'],
    nats: 'queue.failures',
    query: {
      ...FAILURE_FILTERS,
      limit: param(numberUpTo(1_000), 'page size, at most 1000; default: 100'),
      cursor: param(failureCursor, 'the `next` of the previous response'),
      ...CHECK_RETRY_PARAMS,
      ...MISSING_QUEUE_PARAMS,
    },
    answer: KEPT_FAILURES,
    isRead: true,
  },
  'queue-retrying': {
    does: "lists a job's runs in the backoff before a retry, and groups them by error",
    role: 'viewer',
    http: ['GET /v1/queues/:job/retrying'],
    nats: 'queue.retrying',
    query: {
      ...FAILURE_FILTERS,
      limit: param(numberUpTo(1_000), 'number of runs, at most 1000; default: 100'),
      sample: param(
        yesOrNo,
        'stop at `limit` matches, which is faster: `count` and `groups` then cover only the listed runs',
      ),
    },
    answer: RETRYING_RUNS,
    isRead: true,
  },
  'queue-retry': {
    does: 'retries the matching failures, oldest first, each at most once, with their payloads and keys',
    role: 'operator',
    http: ['POST /v1/queues/:job/failures/retry'],
    nats: 'queue.retry',
    query: { ...SELECTION, ...RETRY_PARAMS, run: param(runId, 'one failed or missed run, even if it has no payload') },
    answer: RETRIED_FAILURES,
    changes: 'runs',
  },
  'queue-discard': {
    does: 'discards the matching failures, so that they are not retried',
    role: 'operator',
    http: ['POST /v1/queues/:job/failures/discard'],
    nats: 'queue.discard',
    query: SELECTION,
    answer: DISCARDED_FAILURES,
    changes: 'runs',
  },
} as const satisfies Record<string, OperationDefinition>;
