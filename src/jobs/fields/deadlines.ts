/** SLA deadlines: by when a scheduled run must have started or succeeded. */
import * as shapes from '../../base/json/shape.ts';
import { duration, type FieldType } from '../values/field-types.ts';

/** Milliseconds after the scheduled time, or a time of day such as `06:30` (its next occurrence in the job's zone). */
export type SucceedBy = number | string;

export const DEADLINE_MS_MAX = 31 * 86_400_000;

const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)$/;
const durations = duration(DEADLINE_MS_MAX);

export const succeedBy: FieldType<SucceedBy, string> = {
  type: 'duration or time of day',
  shape: shapes.text(),
  placeholder: '<time>',
  read(value, field, faults) {
    if (typeof value !== 'string' || !value.includes(':')) return durations.read(value, field, faults);
    const [, hour, minute] = TIME_OF_DAY.exec(value.trim()) ?? [];
    if (hour !== undefined && minute !== undefined) return `${hour.padStart(2, '0')}:${minute}`;
    faults.push({
      field,
      value,
      allowed: 'a duration such as 2h, or a time of day such as 06:30',
      message: 'is not a time',
    });
    return undefined;
  },
  write: (value) => (typeof value === 'string' ? value : durations.write(value)),
};

/** Returns a cron expression that fires daily at this time. */
export function dailyCronAt(timeOfDay: string): string {
  const [hour, minute] = timeOfDay.split(':').map(Number);
  return `${minute} ${hour} * * *`;
}
