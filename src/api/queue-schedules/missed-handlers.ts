/** Handlers that list and backfill the missed times of a queue's schedules. */

import { DAY_MS } from '../../base/time-units.ts';
import { surpriseWarnings } from '../../jobs/runs/repair-surprises.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { Warning } from '../../jobs/warning.ts';
import type { BackfillProgress } from '../../scheduler/state/model/schedule-misses.ts';
import { invalidField, readFields } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  indexHeader,
  wallClockIn,
  warningHeader,
  withWarnings,
} from '../request.ts';
import { expectResult, submit } from '../submit.ts';
import { MISSED_SELECTOR, QUEUE_SCHEDULE_OPERATIONS } from './definitions.ts';
import type { MissedSelector } from './missed-schedules.ts';
import type { ScheduleReads } from './reads.ts';
import { readsOf, requireSchedules } from './require-schedule.ts';

export async function listMissedTimes(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const reads = await readsOf(context, request);
  const { limit = 100 } = readFields(QUEUE_SCHEDULE_OPERATIONS['queue-schedule-missed'].query, request.query);
  const selector = readSelector(context, request, reads);
  const { items, next, others } = await reads.missed(selector, limit);
  const body = {
    items: items.map(({ key, type, firstMs, lastMs, count, outcome, reason }) => {
      return { key, type, first: writeInstant(firstMs), last: writeInstant(lastMs), count, outcome, reason };
    }),
    next,
    from: writeInstant(selector.fromMs),
    to: writeInstant(selector.toMs),
    others,
    held_since: reads.fullSinceMs === undefined ? undefined : writeInstant(reads.fullSinceMs),
  };
  const warning = restoreWarning(
    reads,
    items.map(({ firstMs }) => firstMs),
  );
  return withWarnings({ status: 200, headers: { ...indexHeader(reads.index), ...warning }, body }, selector.warnings());
}

export async function backfillMissedTimes(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  // A lagging server would pass over times that another server has listed.
  await context.backend.catchUp();
  const reads = await readsOf(context, request);
  const selector = readSelector(context, request, reads);
  const plan = await reads.planBackfill(selector);
  const intent = { type: 'backfill-schedules', name: request.name, ...plan } as const;
  // A repeated request must have the hash of its stored response, which has no entry for an unset `as_scheduled` or `type`.
  const isHashed: Readonly<Record<string, boolean>> = {
    as_scheduled: selector.isAsScheduled === true,
    type: selector.type !== undefined,
  };
  const fields = Object.keys(MISSED_SELECTOR).filter((field) => isHashed[field] ?? true);
  const body = JSON.stringify(fields.map((field) => request.query[field]));
  const { backfill } = expectResult(await submit(context, request, intent, { body }), 'schedules');
  const { enqueued, next, full } = backfill as BackfillProgress;
  const planned = plan.slices.flatMap(({ times }) => times.map(([atMs]) => atMs));
  return withWarnings(
    { status: 200, headers: restoreWarning(reads, planned), body: { enqueued, next, full } },
    selector.warnings(),
  );
}

/** A restore loses the record of every backfill since the backup. */
function restoreWarning(reads: ScheduleReads, times: readonly number[]): Record<string, string> {
  const restoredMs = reads.restoredMs();
  if (!times.some((atMs) => atMs <= restoredMs)) return {};
  return warningHeader([
    `the times of ${reads.queue.job.name} before the restore at ${writeInstant(restoredMs)} may already have run in the old cluster`,
  ]);
}

function readSelector(
  context: ApiContext,
  request: ApiRequest,
  reads: ScheduleReads,
): MissedSelector & { warnings(): readonly Warning[] } {
  const { key, type, cursor, from, to, also = [], as_scheduled } = readFields(MISSED_SELECTOR, request.query);
  const clock = wallClockIn(context, (key === undefined ? reads.queue : requireSchedules(reads, request)[0])?.zone);
  const toMs = to?.(clock) ?? clock.nowMs;
  const fromMs = from?.(clock) ?? toMs - DAY_MS;
  if (fromMs > toMs) throw invalidField('from', request.query['from'], "a time before 'to'", "is later than 'to'");
  const jobs = new Set<string>();
  return {
    key,
    type,
    cursor,
    fromMs,
    toMs,
    also,
    isAsScheduled: as_scheduled === 'true',
    onExcluded: () => jobs.add(request.name),
    warnings: () => surpriseWarnings('excluded', [...jobs]),
  };
}
