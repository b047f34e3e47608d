import { OLD_DEFAULTS } from '../../jobs/fields/defaults-field.ts';
import type { Job } from '../../jobs/job.ts';
import type { ScheduleRow } from '../../scheduler/state/model/schedule-rows.ts';
import { type JsonOut, RawJson } from '../json.ts';
import { writeInstantOrNull, writeRunOptions } from '../view-json.ts';
import { writeTiming } from './write-timing.ts';

export function writeSchedule(row: ScheduleRow, queue: Pick<Job, 'defaults'>): JsonOut {
  const { key, change: overrides, terms: options = {}, nextMs } = row;
  return {
    key,
    ...(queue.defaults !== OLD_DEFAULTS && { inherit: false }),
    ...writeTiming(row),
    ...(overrides?.payload !== undefined && { payload: new RawJson(overrides.payload) }),
    priority: options.priority,
    concurrency_key: options.concurrencyKey,
    ...writeRunOptions({ options }),
    next: writeInstantOrNull(nextMs),
  };
}
