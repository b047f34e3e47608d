import { type OperationDefinition, PREVIEW, param, RETRY_PARAMS } from '../../operation-definition.ts';
import { yesOrNo } from '../../query-parsers.ts';
import { SCAN_PARAMS } from '../definitions.ts';
import { CHANGED_RUNS, DELETED_RUNS } from './schemas.ts';

export const ACTION_PARAMS = {
  ...SCAN_PARAMS,
  all: param(yesOrNo, '`true`: the runs of all jobs. Required if there is no filter'),
  preview: PREVIEW,
};

const ACTION = {
  role: 'operator',
  query: ACTION_PARAMS,
  answer: CHANGED_RUNS,
  changes: 'runs',
} as const;

export const ACTION_OPERATIONS = {
  'runs-cancel': {
    does: 'cancels the active runs that match a selector, and kills their running attempts. Follow `next` until it is null',
    http: ['POST /v1/runs/cancel'],
    nats: 'runs.cancel',
    ...ACTION,
  },
  'runs-retry': {
    does: 'retries the failed and missed runs that match a selector, oldest first, each at most once; cancelled runs only if `phase` lists `cancelled` or `owed`. Follow `next` until it is null',
    http: ['POST /v1/runs/retry'],
    nats: 'runs.retry',
    ...ACTION,
    query: { ...ACTION_PARAMS, ...RETRY_PARAMS },
  },
  'runs-now': {
    does: 'ends the delay or backoff of the runs that match a selector, in the order in which they were due. Follow `next` until it is null',
    http: ['POST /v1/runs/now'],
    nats: 'runs.now',
    ...ACTION,
  },
  'runs-discard': {
    does: 'discards the kept failures that match a selector; if `phase` lists `owed`, other open failures too. Follow `next` until it is null',
    http: ['POST /v1/runs/discard'],
    nats: 'runs.discard',
    ...ACTION,
  },
  'runs-delete': {
    does: 'deletes the finished runs that match a selector, with their payloads, results, checkpoints and output. Follow `next` until it is null',
    http: ['POST /v1/runs/delete'],
    nats: 'runs.delete',
    ...ACTION,
    answer: DELETED_RUNS,
  },
  'run-delete': {
    does: 'deletes a finished run, with its payload, result, checkpoint and output',
    http: ['DELETE /v1/runs/:id'],
    nats: 'run.delete',
    ...ACTION,
    query: { preview: PREVIEW },
    answer: DELETED_RUNS,
  },
} as const satisfies Record<string, OperationDefinition>;
