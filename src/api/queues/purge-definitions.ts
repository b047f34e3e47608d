import {
  bool,
  integer,
  listOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';
import { PURGED_KINDS } from '../../jobs/runs/queue-purge.ts';
import { type OperationDefinition, PREVIEW, param } from '../operation-definition.ts';
import { oneOf, runType, yesOrNo } from '../query-parsers.ts';
import { LISTED_RUN } from '../runs/schemas.ts';

const PURGE = object(
  {
    name: text('the name of the job'),
    only: orNull(word(PURGED_KINDS, 'the kind of runs that it cancels; null for all kinds')),
    type: optional(text('the run type that it is limited to')),
    runs: integer(
      'how many runs it selected; with `type`, an estimate until it is done. None of them starts another attempt',
    ),
    remaining: integer('how many of them are not yet recorded as cancelled'),
    done: bool('whether all are recorded as cancelled'),
    started_at: time('when the purge was accepted'),
    finished_at: optional(time('when the last run was recorded as cancelled')),
    deletes_payloads: optional(bool('true if it also deletes payloads')),
    earlier_payloads: optional(integer("how many large payloads of earlier purges' runs it has deleted")),
  },
  'Purge',
);
export type Purge = ValueOf<typeof PURGE>;

const PURGE_PREVIEW = object(
  {
    name: text('the name of the job'),
    runs: integer('how many runs a purge would select'),
    at_least: optional(bool('true if there were too many runs to count all those of the type')),
    sample: listOf(LISTED_RUN, 'up to 10 of them'),
  },
  'PurgePreview',
);
export type PurgePreview = ValueOf<typeof PURGE_PREVIEW>;

export const PURGE_OPERATIONS = {
  'queue-purge': {
    does: "cancels a job's waiting, delayed and retrying runs, however many; running attempts and later runs are not affected",
    role: 'operator',
    http: ['POST /v1/queues/:job/purge'],
    nats: 'queue.purge',
    query: {
      only: param(oneOf(...PURGED_KINDS), 'cancel only the runs of this kind'),
      type: param(runType, 'cancel only the runs of this type'),
      delete_payloads: param(
        yesOrNo,
        '`true`: also delete their payloads and, without `only`, the large ones of earlier purges, to free disk space',
      ),
      preview: PREVIEW,
    },
    answer: PURGE,
    status: 202,
    otherAnswer: { status: 200, meaning: 'with `preview`: the runs that it would cancel', shape: PURGE_PREVIEW },
    changes: 'runs',
  },
  'queue-purge-get': {
    does: "shows the progress of a job's latest purge",
    role: 'viewer',
    http: ['GET /v1/queues/:job/purge'],
    nats: 'queue.purge-get',
    answer: PURGE,
    isRead: true,
  },
} as const satisfies Record<string, OperationDefinition>;
