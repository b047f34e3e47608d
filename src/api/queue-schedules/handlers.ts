/** Handlers that list, remove and explain the schedules of a queue. */

import { CodedError } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import { isHoldingAt } from '../../jobs/pause.ts';
import { NO_TYPE } from '../../jobs/placement/worker-types.ts';
import { jobOfSchedule, type ScheduleRow } from '../../scheduler/state/model/schedule-rows.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { readAskedTime, writeWhy } from '../jobs/explain-time.ts';
import { writePast } from '../jobs/timeline.ts';
import { quotedName } from '../problem.ts';
import { invalidField, readFields, readFiresQuery } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  clusterNow,
  hasFeatureLevel,
  indexHeader,
  pageHeaders,
  wallClockIn,
} from '../request.ts';
import { RunExplainer } from '../runs/run-explainer.ts';
import { expectResult, submit } from '../submit.ts';
import { QUEUE_SCHEDULE_OPERATIONS } from './definitions.ts';
import { backfillMissedTimes, listMissedTimes } from './missed-handlers.ts';
import { putSchedules } from './put-schedules.ts';
import { readKey } from './read-request.ts';
import { readsOf, requireSchedule } from './require-schedule.ts';
import { writeSchedule } from './schedule-json.ts';

export const QUEUE_SCHEDULE_HANDLERS = {
  'queue-schedule': putSchedules,
  'queue-schedules': listSchedules,
  'queue-unschedule': removeSchedule,
  'queue-schedule-fires': listFires,
  'queue-schedule-why': explainTime,
  'queue-schedule-missed': listMissedTimes,
  'queue-schedule-backfill': backfillMissedTimes,
};

async function listSchedules(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const {
    key,
    type,
    prefix = '',
    limit = 100,
    cursor = null,
    missing,
  } = readFields(QUEUE_SCHEDULE_OPERATIONS['queue-schedules'].query, request.query);
  if (missing === 'empty' && (await context.backend.jobs.get(request.name)) === undefined)
    return { status: 200, headers: {}, body: { items: [], next: null, total: 0 } };
  const reads = await readsOf(context, request);
  const { items, next } = await reads.list({ key, type, prefix, limit, cursor });
  return {
    status: 200,
    headers: pageHeaders(reads),
    body: { items: items.map((row) => writeSchedule(row, reads.queue.job)), next, total: reads.total },
  };
}

async function removeSchedule(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const key = readKey(request.query);
  const { type, untyped } = readFields(QUEUE_SCHEDULE_OPERATIONS['queue-unschedule'].query, request.query);
  if (type !== undefined && untyped === 'true')
    throw invalidField('untyped', untyped, 'false', 'cannot be used with type');
  const runType = untyped === 'true' ? NO_TYPE : type;
  const isTyped = runType !== undefined && (await hasFeatureLevel(context, levelOf('typed-keys')));
  // Below that level a key has one schedule, and `apply` removes it whatever its type.
  if (runType !== undefined && !isTyped) {
    await context.backend.catchUp();
    const row = (await readsOf(context, request)).find(key, type);
    if (row !== undefined && row.terms?.type !== type)
      return { status: 200, headers: {}, body: { key, removed: false } };
  }
  const intent = { type: 'remove-schedule', name: request.name, key, ...(isTyped && { runType }) } as const;
  const body = runType === undefined ? key : JSON.stringify([key, runType]);
  const { outcomes } = expectResult(await submit(context, request, intent, { body }), 'schedules');
  return { status: 200, headers: {}, body: { key, removed: outcomes[0] === 'removed' } };
}

async function listFires(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const reads = await readsOf(context, request);
  const row = requireSchedule(reads, request);
  const { items, next } = await reads.fires(row, readFiresQuery(request.query, wallClockIn(context, row.zone)));
  const placement = { tags: reads.queue.job.tags, nodes: context.backend.cluster.facts().nodes };
  return {
    status: 200,
    headers: indexHeader(reads.index),
    body: { items: items.map((fire) => writePast(fire, placement)), next },
  };
}

async function explainTime(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const reads = await readsOf(context, request);
  const row = requireSchedule(reads, request);
  const clock = wallClockIn(context, row.zone);
  const askedMs = readAskedTime(request, clock);
  if (askedMs !== null && askedMs >= row.createdMs && askedMs <= (row.droppedUntilMs ?? 0)) {
    const message = `the outcomes of schedule ${quotedName(row.key)} at that time are no longer retained`;
    throw new CodedError('not-found', message, { reason: 'expired' });
  }
  const time = await reads.time(row, askedMs);
  const view = asJob(reads.queue, row, clusterNow(context));
  const timeAt = (atMs: number) => reads.time(row, atMs);
  const subject = { view, clock, clusterMs: clusterNow(context), recent: [], scheduleKey: row.key, timeAt };
  const why = await writeWhy(context, subject, { ...time, askedMs }, new RunExplainer(context, [reads.queue]));
  const isHeldBack = reads.fullSinceMs !== undefined && row.nextMs !== null && row.nextMs <= clock.nowMs;
  const answer = `${why.answer}${isHeldBack ? '; the backlog of the queue is full, so the schedule is waiting for room' : ''}`;
  return { status: 200, headers: indexHeader(reads.index), body: { ...why, answer } };
}

/** The job that would behave like the schedule. A pause that holds runs skips none of its times. */
function asJob({ paused, ...queue }: JobView, row: ScheduleRow, nowMs: number): JobView {
  const { name, disabled, retries, retry, onLost, onPause } = queue.job;
  const job = { ...jobOfSchedule(name, row), name, disabled, retries, retry, onLost };
  return {
    ...queue,
    job,
    zone: row.zone,
    createdMs: row.createdMs,
    ...(paused && onPause !== 'hold' && !isHoldingAt(queue.hold, nowMs) && { paused }),
  };
}
