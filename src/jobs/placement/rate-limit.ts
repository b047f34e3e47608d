/** A rate limit such as `100/minute`, enforced over a sliding window: no window of that length has more starts. */
import { formatDuration, parseDuration } from '../schedule/time/duration.ts';

export interface Rate {
  readonly count: number;
  readonly perMs: number;
}

/** Starts per time slot, oldest first. A slot is a fraction of the rate's window, numbered from 1970. */
export type StartCounts = readonly (readonly [slot: number, count: number])[];

interface RateLimited {
  readonly rate?: Rate;
  readonly started?: StartCounts;
}

/** Slots per window. A slot counts until it has left the window entirely, so the effective rate is up to 5% lower. */
const SLOTS = 20;
const COUNT_MAX = 1_000_000;
const PER_MS_MIN = 1_000;
const PER_MS_MAX = 86_400_000;
const UNITS = { second: 1_000, minute: 60_000, hour: 3_600_000, day: 86_400_000 } as const;

export const RATE_SYNTAX = 'a count per period, such as 100/minute, 5/second or 10/30s';

/** Returns undefined if the text is invalid or out of range. */
export function parseRate(text: string): Rate | undefined {
  const [, count = '', time = ''] = /^\s*(\d{1,7})\s*\/\s*(.+?)\s*$/.exec(text) ?? [];
  // A bare unit means one of that unit.
  const perMs = parseDuration(time) ?? parseDuration(`1${time}`) ?? 0;
  const isValid = Number(count) >= 1 && Number(count) <= COUNT_MAX && perMs >= PER_MS_MIN && perMs <= PER_MS_MAX;
  return isValid ? { count: Number(count), perMs } : undefined;
}

export function writeRate({ count, perMs }: Rate): string {
  const unit = Object.entries(UNITS).find(([, ms]) => ms === perMs)?.[0];
  return `${count}/${unit ?? formatDuration(perMs)}`;
}

export function rateAllows(limit: RateLimited, wanted: number, nowMs: number, attempts = 1): boolean {
  return wanted === 0 || limit.rate === undefined || freeAtMs(limit, wanted, nowMs, attempts) <= nowMs;
}

/**
 * Returns when `attempts` attempts of `wanted` units each may start, or Infinity if a single one exceeds the rate. If
 * they exceed it only in total, they start once the window is empty.
 */
export function freeAtMs({ rate, started = [] }: RateLimited, wanted: number, nowMs: number, attempts = 1): number {
  if (rate === undefined || wanted === 0) return nowMs;
  if (wanted > rate.count) return Number.POSITIVE_INFINITY;
  const counted = recent(started, rate, nowMs);
  let left =
    counted.reduce((sum, [, count]) => sum + count, 0) +
    Math.min(wanted * Math.max(1, attempts), rate.count) -
    rate.count;
  let atMs = nowMs;
  for (const [slot, count] of counted) {
    if (left <= 0) return atMs;
    left -= count;
    atMs = (slot + SLOTS + 1) * slotMs(rate);
  }
  return atMs;
}

export function withStarts<Limit extends RateLimited>(limit: Limit, count: number, nowMs: number): Limit {
  const { rate, started = [] } = limit;
  if (rate === undefined || count === 0) return limit;
  const slot = Math.floor(nowMs / slotMs(rate));
  const counted = recent(started, rate, nowMs);
  const last = counted.at(-1);
  const isSame = last !== undefined && last[0] === slot;
  const updated = isSame
    ? [...counted.slice(0, -1), [slot, last[1] + count] as const]
    : [...counted, [slot, count] as const];
  return { ...limit, started: updated };
}

/** Converts starts that were counted for a window of `perMs` to the slots of `rate`, as late as they may have been. */
export function countsAtRate(started: StartCounts, perMs: number, rate: Rate, nowMs: number): StartCounts {
  if (perMs === rate.perMs) return started;
  const lastMs = (slot: number): number => Math.min(nowMs, (slot + 1) * slotMs({ perMs }) - 1);
  return started.map(([slot, count]) => [Math.floor(lastMs(slot) / slotMs(rate)), count]);
}

/** Moves starts that were counted after `nowMs` to its slot. */
export function countsUntil(started: StartCounts, rate: Pick<Rate, 'perMs'>, nowMs: number): StartCounts {
  return started.map(([slot, count]) => [Math.min(slot, Math.floor(nowMs / slotMs(rate))), count]);
}

function recent(started: StartCounts, rate: Rate, nowMs: number): StartCounts {
  const oldest = Math.floor(nowMs / slotMs(rate)) - SLOTS;
  return started.filter(([slot]) => slot >= oldest);
}

function slotMs({ perMs }: Pick<Rate, 'perMs'>): number {
  return Math.ceil(perMs / SLOTS);
}
