import { listOf, time } from '../../base/json/shape.ts';
import { parseBackfillId } from '../../jobs/ids.ts';
import { BACKFILL_PARALLEL_MAX, BACKFILL_TIMES_MAX } from '../../jobs/runs/backfill.ts';
import { pageOf } from '../common-schemas.ts';
import { type OperationDefinition, OVERRIDE_PARAMS, param } from '../operation-definition.ts';
import { numberUpTo, past, plain, type QueryParser, shortWait, wholeNumber, yesOrNo } from '../query-parsers.ts';
import { BACKFILL, BACKFILL_CHECK, WHOLE_BACKFILL } from './schemas.ts';

const backfillCursor: QueryParser<string> = {
  allowed: 'the `next` of an earlier response',
  read: (text) => (parseBackfillId(text) === undefined ? undefined : text),
};

const timeList: QueryParser<string> = {
  ...plain,
  allowed: `a list of 1 to ${BACKFILL_TIMES_MAX} past times`,
  schema: listOf(time()).schema,
};

const FIELDS = {
  from: param(past, 'run all times of the current schedule since this time, inclusive'),
  to: param(past, 'the end of that period, inclusive; default: now'),
  times: param(timeList, 'run these times instead, such as those that `missed` lists'),
  parallel: param(numberUpTo(BACKFILL_PARALLEL_MAX), 'how many times may be active at once; default: 1'),
  wait_workflow: param(yesOrNo, '`true`: a time is active until its whole workflow run has finished'),
  missing: param(yesOrNo, '`true`: skip each time that is done or in progress when its turn comes'),
  inputs: OVERRIDE_PARAMS.inputs,
} as const;

export const BACKFILL_OPERATIONS = {
  'backfill-start': {
    does: 'starts a backfill: the cluster runs the job once for each time, oldest first, at the lowest priority',
    role: 'runner',
    http: ['POST /v1/jobs/:job/backfills'],
    nats: 'backfill.start',
    fields: FIELDS,
    answer: BACKFILL,
    status: 202,
    changes: 'runs',
  },
  backfills: {
    does: 'lists backfills, newest first',
    role: 'viewer',
    http: ['GET /v1/backfills'],
    nats: 'backfill.list',
    query: {
      job: param(plain, 'backfills of this job'),
      active: param(yesOrNo, '`true`: omit finished backfills'),
      limit: param(numberUpTo(500), 'page size, at most 500; default: 100'),
      cursor: param(backfillCursor, 'the `next` of the previous page'),
    },
    answer: pageOf(BACKFILL),
    isRead: true,
  },
  backfill: {
    does: 'shows a backfill with the result of each time',
    role: 'viewer',
    http: ['GET /v1/backfills/:id'],
    nats: 'backfill.get',
    query: {
      skip: param(wholeNumber, 'the number of results to omit, because they have been read'),
      wait: param(shortWait, 'wait up to this long for a further result or a change of state'),
    },
    answer: WHOLE_BACKFILL,
    isRead: true,
  },
  'backfill-cancel': {
    does: 'cancels the times of a backfill that have not started; its active runs continue',
    role: 'runner',
    http: ['POST /v1/backfills/:id/cancel'],
    nats: 'backfill.cancel',
    answer: BACKFILL,
    changes: 'runs',
  },
  'backfill-resume': {
    does: 'resumes a cancelled backfill with the times that it has not started',
    role: 'runner',
    http: ['POST /v1/backfills/:id/resume'],
    nats: 'backfill.resume',
    answer: BACKFILL,
    changes: 'runs',
  },
  'backfill-check': {
    does: 'returns the warnings for a backfill without starting it',
    role: 'runner',
    http: ['POST /v1/jobs/:job/backfills/check'],
    nats: 'backfill.check',
    fields: FIELDS,
    answer: BACKFILL_CHECK,
  },
} as const satisfies Record<string, OperationDefinition>;
