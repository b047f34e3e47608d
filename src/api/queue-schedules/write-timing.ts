/** Serialises a schedule's timing so that saving the result changes nothing: inherited values are omitted. */
import type { Field } from '../../jobs/fields/field.ts';
import { JOB_FIELDS } from '../../jobs/job-fields.ts';
import { type ScheduleRow, TIMING_FIELDS } from '../../scheduler/state/model/schedule-rows.ts';
import type { JsonOut } from '../json.ts';

/** Null would mean "inherit" in a request. */
const SWITCHED_OFF: Readonly<Record<string, JsonOut>> = {
  calendars: [],
  jitter: '0s',
  clock_change: { missing: 'skip', repeated: 'twice' },
};

export function writeTiming({ timing, zone }: Pick<ScheduleRow, 'timing' | 'zone'>): Readonly<Record<string, JsonOut>> {
  const own = TIMING_FIELDS.filter((field) => timing[field] !== undefined).map((field) => {
    const { json, kind } = JOB_FIELDS[field] as Field<unknown>;
    return [json, timing[field] === null ? SWITCHED_OFF[json] : kind.write(timing[field])] as const;
  });
  const zones = timing.inherit ? { timezone: timing.timezone ?? '', zone, inherit: true } : { timezone: zone };
  // An explicit time zone comes first, as in a job.
  return { ...(timing.timezone && { timezone: zone }), ...Object.fromEntries(own), ...zones };
}
