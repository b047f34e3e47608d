import { OLD_DEFAULTS } from '../../jobs/fields/defaults-field.ts';
import type { Job } from '../../jobs/job.ts';
import type { ScheduleRow } from '../../scheduler/state/model/schedule-rows.ts';
import { type JsonOut, RawJson } from '../json.ts';
import { writeInstantOrNull, writeRunOptions } from '../view-json.ts';
import { writeTiming } from './write-timing.ts';

export function writeSchedule(row: ScheduleRow, queue: Pick<Job, 'defaults'>): JsonOut {
  const { key, change, terms = {}, nextMs } = row;
  return {
    key,
    ...(queue.defaults !== OLD_DEFAULTS && { inherit: false }),
    ...writeTiming(row),
    ...(change?.payload !== undefined && { payload: new RawJson(change.payload) }),
    priority: terms.priority,
    concurrency_key: terms.concurrencyKey,
    ...writeRunOptions({ options: terms }),
    next: writeInstantOrNull(nextMs),
  };
}
