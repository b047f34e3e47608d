/**
 * A period is a closure from one date and time to another, such as `2027-01-09 20:00 +01:00..2027-01-11 06:00 +01:00`.
 * Without offsets it is in the job's time zone.
 */

import { DAY_MS, MINUTE_MS } from '../../base/time-units.ts';
import { parseInstant, writeInstant } from './time/instant.ts';

export interface ClosedPeriod {
  /** Closures of days and hours that cover the same time. */
  readonly closures: readonly string[];
  /** Absent if the period has no UTC offsets. */
  readonly instantsMs?: readonly [from: number, to: number];
}

const BOUND = String.raw`(\d{4}-\d\d-\d\d)\s+(\d\d?:\d\d)(?:\s+(Z|[+-]\d\d:\d\d))?`;
const PERIOD = new RegExp(String.raw`^\s*${BOUND}\s*\.\.\s*${BOUND}\s*(#.*)?$`, 'i');

/** Returns undefined if the text is not a period, and an error message if it is an invalid one. */
export function readPeriod(text: string): ClosedPeriod | string | undefined {
  const match = PERIOD.exec(text);
  if (match === null) return undefined;
  const [, firstDay = '', firstTime = '', offset, lastDay = '', lastTime = '', lastOffset, comment] = match;
  if ((offset === undefined) !== (lastOffset === undefined)) return 'has an offset at one end only';
  const [fromMs, toMs] = [instantOf(firstDay, firstTime, offset), instantOf(lastDay, lastTime, lastOffset)];
  if (Number.isNaN(fromMs + toMs)) return 'has a date, time or offset that does not exist';
  if (toMs <= fromMs) return 'does not end after it begins: write the earlier time first';
  const offsetMs = instantOf(firstDay, firstTime) - fromMs;
  const closures = closuresBetween(fromMs + offsetMs, toMs + offsetMs, offset).map((closure) =>
    comment === undefined ? closure : `${closure} ${comment}`,
  );
  return offset === undefined ? { closures } : { closures, instantsMs: [fromMs, toMs] };
}

/** Returns closures for a range of wall-clock times, which are encoded as if they were UTC and rounded outwards to minutes. */
export function closuresBetween(fromMs: number, toMs: number, offset?: string): readonly string[] {
  const suffix = offset === undefined ? '' : ` ${offset}`;
  const hours = (startMs: number, endMs: number): readonly string[] => {
    const lastMs = Math.ceil(endMs / MINUTE_MS) * MINUTE_MS;
    const end = lastMs % DAY_MS === 0 ? '24:00' : timeText(lastMs);
    return startMs < endMs ? [`${dayText(startMs)} ${timeText(startMs)}-${end}${suffix}`] : [];
  };
  const [firstMs, lastMs] = [Math.ceil(fromMs / DAY_MS) * DAY_MS, Math.floor(toMs / DAY_MS) * DAY_MS];
  if (lastMs < firstMs) return hours(fromMs, toMs);
  const days = [...new Set([dayText(firstMs), dayText(lastMs - DAY_MS)])].join('..');
  const whole = firstMs === lastMs ? [] : [offset === undefined ? days : `${days} 00:00-24:00${suffix}`];
  return [...hours(fromMs, firstMs), ...whole, ...hours(lastMs, toMs)];
}

/** The UTC date of an instant, such as `2026-12-25`. */
export function dayText(atMs: number): string {
  return writeInstant(atMs).slice(0, 10);
}

function timeText(atMs: number): string {
  return writeInstant(atMs).slice(11, 16);
}

/** Returns NaN if a part is invalid. */
function instantOf(day: string, time: string, offset = 'Z'): number {
  const [clock, extraMs] = time === '24:00' ? ['00:00', DAY_MS] : [time.padStart(5, '0'), 0];
  return (parseInstant(`${day}T${clock}:00${offset}`) ?? Number.NaN) + extraMs;
}
