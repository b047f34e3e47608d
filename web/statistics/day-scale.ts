/** The axes of the chart of daily statistics. Days are UTC days, numbered from 1970. */
import { DAY_MS } from '../../src/base/time-units.ts';
import { axisMax, timeUnitOf } from '../queues/chart-scale.ts';

interface Tick {
  readonly value: number;
  readonly text: string;
}

/** The axis need not reach beyond this multiple of the highest daily mean, which would flatten the line of the means. */
const HEADROOM_MAX = 5;

export function durationAxis(
  highestMeanMs: number,
  longestMs: number,
  timeoutMs: number | null,
): { readonly maxMs: number; readonly ticks: readonly Tick[] } {
  const limitMs = HEADROOM_MAX * highestMeanMs;
  const peakMs = Math.max(Math.min(longestMs, limitMs), timeoutMs !== null && timeoutMs <= limitMs ? timeoutMs : 0);
  const [unitMs, suffix] = timeUnitOf(peakMs);
  const most = axisMax(peakMs / unitMs);
  return {
    maxMs: most * unitMs,
    ticks: [0, most / 2, most].map((units) => ({ value: units * unitMs, text: units === 0 ? '0' : units + suffix })),
  };
}

const DATE = new Intl.DateTimeFormat('en-GB', { timeZone: 'UTC', day: 'numeric', month: 'short' });
const MONTH = new Intl.DateTimeFormat('en-GB', { timeZone: 'UTC', month: 'short' });
/** A longer period is labelled with months. */
const DATED_DAYS_MAX = 100;

/** Returns at most `most` labels for the days from `first` to `last`. */
export function dayTicks(first: number, last: number, most: number): readonly Tick[] {
  const days = Array.from({ length: last - first + 1 }, (_, at) => first + at);
  const dateOf = (day: number): Date => new Date(day * DAY_MS);
  const isDated = days.length <= DATED_DAYS_MAX;
  const choices = isDated
    ? [1, 2, 7, 14, 28, 56].map((step) => days.filter((day) => (last - day) % step === 0))
    : [1, 2, 3, 6, 12].map((step) =>
        days.filter((day) => dateOf(day).getUTCDate() === 1 && dateOf(day).getUTCMonth() % step === 0),
      );
  return (choices.find(({ length }) => length <= most) ?? []).map((day) => {
    const date = dateOf(day);
    const year = date.getUTCMonth() === 0 ? ` ${date.getUTCFullYear()}` : '';
    return { value: day, text: isDated ? DATE.format(date) : MONTH.format(date) + year };
  });
}

/** Takes a date or a timestamp. */
export function dayNumber(time: string): number {
  return Math.floor(Date.parse(time) / DAY_MS);
}
