/** Previews the next times of a schedule, in local time and UTC, including the effects of DST transitions. */
import { type FireSource, nextDue } from './catch-up.ts';
import { DEFAULT_DST_RULE } from './next.ts';
import { dstTransitions } from './schedule-check.ts';
import { writeInstant, writeInstantIn } from './time/instant.ts';
import { offsetAt, offsetPeriodAt, periodEndMs, type ZoneTable } from './time/zone.ts';

export interface PreviewedTime {
  readonly atMs: number;
  /** RFC 3339 with the zone's offset. */
  readonly local: string;
  /** The DST transition on that day, such as `from 03:00 to 02:00`, or null. */
  readonly clockChange: string | null;
}

export interface SkippedByDst {
  /** The instant of the transition. */
  readonly atMs: number;
  /** The first skipped local time. It has no offset because it does not exist. */
  readonly local: string;
  readonly count: number;
  readonly clockChange: string;
}

export interface Preview {
  readonly times: readonly PreviewedTime[];
  /** The gaps between the start of the preview and the last of `times`. */
  readonly leftOut: readonly SkippedByDst[];
}

/** Returns the first `count` times after the source's cursor. */
export function previewTimes(source: FireSource, count: number): Preview {
  const { zone } = source.context;
  const times: PreviewedTime[] = [];
  let atMs = nextDue(source);
  while (atMs !== null && times.length < count) {
    times.push({ atMs, local: writeInstantIn(atMs, zone), clockChange: changeOnDayOf(atMs, zone) });
    atMs = nextDue({ ...source, cursorMs: atMs });
  }
  const fromMs = Math.max(source.cursorMs, source.startsAtMs ?? source.cursorMs);
  return { times, leftOut: skippedBetween(source, fromMs, times.at(-1)?.atMs ?? fromMs) };
}

function skippedBetween({ schedule, context }: FireSource, fromMs: number, toMs: number): readonly SkippedByDst[] {
  const { zone, clockChange = DEFAULT_DST_RULE } = context;
  if (schedule.type !== 'cron' || clockChange.missing === 'next') return [];
  return dstTransitions(schedule.lines, zone, fromMs, toMs)
    .filter(({ isForward }) => isForward)
    .map(({ atMs, localMs, count }) => {
      return { atMs, local: formatLocal(localMs), count, clockChange: describeChange(atMs, zone) };
    });
}

function changeOnDayOf(atMs: number, zone: ZoneTable): string | null {
  const period = offsetPeriodAt(zone, atMs);
  const day = dayOf(atMs, zone);
  const changes = [periodEndMs(zone, period - 1), periodEndMs(zone, period)].filter(Number.isFinite);
  const change = changes.find((changeMs) => dayOf(changeMs, zone) === day);
  return change === undefined ? null : describeChange(change, zone);
}

function describeChange(changeMs: number, zone: ZoneTable): string {
  const before = formatLocal(changeMs + offsetAt(zone, changeMs - 1));
  const after = formatLocal(changeMs + offsetAt(zone, changeMs));
  return `from ${before.slice(11, 16)} to ${after.slice(11, 16)}`;
}

function dayOf(atMs: number, zone: ZoneTable): string {
  return formatLocal(atMs + offsetAt(zone, atMs)).slice(0, 10);
}

/** Formats a local time, given as if it were UTC, without an offset. */
function formatLocal(localMs: number): string {
  return writeInstant(localMs).slice(0, -1);
}
