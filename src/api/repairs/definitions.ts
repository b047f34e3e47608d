/** Operations that repair runs: run them now, or retry one with another payload. */

import { PROMOTED_KINDS } from '../../scheduler/state/model/promotion.ts';
import { QUEUE_STEP_PARAMS } from '../failures/definitions.ts';
import { type OperationDefinition, param, RETRY_PARAMS } from '../operation-definition.ts';
import { oneOf, plain, runKey, yesOrNo } from '../query-parsers.ts';
import { PROMOTED_RUNS, RETRIED_RUN } from './schemas.ts';

export const REPAIR_OPERATIONS = {
  'run-now': {
    does: "ends a run's delay or backoff; pauses, limits and its concurrency key still apply",
    role: 'operator',
    http: ['POST /v1/runs/:id/now'],
    nats: 'run.now',
    answer: PROMOTED_RUNS,
    changes: 'runs',
  },
  'queue-run-now': {
    does: "ends the delay or backoff of a job's matching runs, each at most once, in the order in which they were due",
    role: 'operator',
    http: ['POST /v1/queues/:job/run-now'],
    nats: 'queue.run-now',
    query: {
      only: param(oneOf(...PROMOTED_KINDS), 'only the runs of this kind'),
      group: param(plain, 'only retrying runs in this error group'),
      key: param(runKey, 'an exact deduplication key or concurrency key'),
      all: param(yesOrNo, '`true`: all delayed and retrying runs of the job. Required if there is no filter'),
      ...QUEUE_STEP_PARAMS,
    },
    answer: PROMOTED_RUNS,
    changes: 'runs',
  },
  'run-retry': {
    does: 'retries a failed, missed or cancelled run at most once, optionally with another payload or inputs; a retrying run is edited in place and runs now',
    role: 'operator',
    http: ['POST /v1/runs/:id/retry'],
    nats: 'run.retry',
    query: {
      ...RETRY_PARAMS,
      from_start: param(yesOrNo, "`true`: do not resume from the run's checkpoint"),
    },
    fields: {
      payload: param(plain, 'replaces the payload: a string or any JSON'),
      inputs: { isMap: true, meaning: 'replaces these inputs, and keeps the others' },
    },
    answer: RETRIED_RUN,
    status: 202,
    changes: 'runs',
  },
} as const satisfies Record<string, OperationDefinition>;
