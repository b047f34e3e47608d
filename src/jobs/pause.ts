/** Job pauses. Scheduled times during a pause are skipped, but manual runs start unless they are held. */

import type { Attributed } from './caller.ts';
import type { Job } from './job.ts';
import { nextInstant } from './schedule/next.ts';
import { parseSchedule } from './schedule/schedule.ts';
import { parseDuration } from './schedule/time/duration.ts';
import { readInstantIn, readRelativeDate, type WallClock } from './schedule/time/instant.ts';
import type { ZoneTable } from './schedule/time/zone.ts';

export interface Pause extends Attributed {
  readonly sinceMs: number;
  /** Scheduled times at or after this instant run again. Null if the pause is indefinite. */
  readonly untilMs: number | null;
  readonly reason: string;
  /** It holds manual and enqueued runs, whatever the job's `on_pause`. */
  readonly isHolding?: boolean;
  /** It holds only the job's runs of this type, and skips no scheduled time. */
  readonly runType?: string;
  /** Set by the restore of a job. Read it with `restoreOfPause`, since older pauses lack it. */
  readonly restore?: { readonly earlierReason: string | null };
}

export const PAUSE_REASON_MAX = 500;
/** Per job. They are in its status row, which every run rewrites. */
export const TYPE_PAUSES_MAX = 50;

export type Label = readonly [name: string, value: string];

/** Pauses every job with the label, including jobs created later. A null label pauses all jobs. */
export interface SharedPause extends Pause {
  readonly label: Label | null;
}

/** Returns the pauses that apply to a job: its own, and the shared ones that match it. */
export function pausesOf(
  { metadata }: Pick<Job, 'metadata'>,
  own: Pause | null,
  shared: readonly SharedPause[],
): readonly (Pause & { readonly label?: Label | null })[] {
  const matching = shared.filter(({ label }) => label === null || metadata?.[label[0]] === label[1]);
  return own === null ? matching : [own, ...matching];
}

export function hasPauseEnded({ untilMs }: Pause, nowMs: number): boolean {
  return untilMs !== null && untilMs <= nowMs;
}

/** Returns the pauses of single run types that are in effect. */
export function activeTypePauses(
  { typePauses }: { readonly typePauses?: readonly Pause[] | null },
  nowMs: number,
): readonly Pause[] {
  return typePauses?.filter((pause) => !hasPauseEnded(pause, nowMs)) ?? NO_PAUSES;
}

const NO_PAUSES: readonly Pause[] = [];

/** A reason, such as that of a pause, in parentheses, to append to a sentence. */
export function reasonSuffix(reason: string): string {
  return reason === '' ? '' : ` (${reason})`;
}

/** Whether the pause holds new runs at that time, whatever the job's `on_pause`. */
export function isHoldingAt(pause: Pause | null | undefined, atMs: number): boolean {
  return pause?.isHolding === true && !hasPauseEnded(pause, atMs);
}

/** Whether an edit lets the manual and enqueued runs of a paused job start. */
export function releasesHeldRuns(
  before: Partial<Pick<Job, 'onPause'>>,
  after: Pick<Job, 'onPause'>,
  { paused, hold }: { readonly paused?: Pause | null; readonly hold?: Pause },
  nowMs: number,
): boolean {
  if (before.onPause !== 'hold' || after.onPause === 'hold' || !paused) return false;
  return !hasPauseEnded(paused, nowMs) && !isHoldingAt(hold, nowMs);
}

/**
 * Returns the last paused millisecond, or -Infinity without a pause. A pause that has ended still counts, because the
 * scheduled times within it that have no outcome yet must still be skipped.
 */
export function pausedThroughMs(pauses: readonly Pause[]): number {
  return Math.max(
    ...pauses.map(({ untilMs }) => (untilMs === null ? Number.POSITIVE_INFINITY : untilMs - 1)),
    Number.NEGATIVE_INFINITY,
  );
}

export const UNTIL_SYNTAX = 'a time to come, such as 2h, 06:00, Monday 06:00, tomorrow 12:00 or 2026-12-24 18:00';

/** Parses a future time. Returns undefined if the text is invalid or the time has passed. */
export function readUntil(text: string, nowMs: number, zone: ZoneTable): number | undefined {
  const untilMs = readEndTime(text, { nowMs, zone });
  return untilMs !== undefined && untilMs > nowMs ? untilMs : undefined;
}

/** Parses a time, which may be past, or returns undefined. A time of day means its next occurrence. */
export function readEndTime(text: string, clock: WallClock): number | undefined {
  const { nowMs, zone } = clock;
  return (
    readInstantIn(text, zone) ??
    readRelativeDate(text)?.(clock) ??
    afterDuration(text, nowMs) ??
    nextTimeOfDay(text, nowMs, zone)
  );
}

const TIME_OF_DAY = /^(?:(sun|mon|tue|wed|thu|fri|sat)(?:day|sday|s|nesday|rs|rsday|urday)?\s+)?(\d{1,2}):(\d\d)$/i;

function afterDuration(text: string, nowMs: number): number | undefined {
  const durationMs = parseDuration(text);
  return durationMs === undefined ? undefined : nowMs + durationMs;
}

function nextTimeOfDay(text: string, nowMs: number, zone: ZoneTable): number | undefined {
  const match = TIME_OF_DAY.exec(text.trim());
  if (match === null) return undefined;
  const [, day = '*', hour, minute] = match;
  const parsed = parseSchedule(`${minute} ${hour} * * ${day}`);
  if (parsed.type === 'fault') return undefined;
  return nextInstant(parsed.schedule, { zone, anchorMs: 0 }, nowMs) ?? undefined;
}
