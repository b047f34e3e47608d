/** Parses request times that must be in the future. */
import { type WallClock, writeInstantIn } from '../jobs/instant.ts';
import { readEnd, UNTIL } from '../jobs/pause.ts';
import type { ZoneTable } from '../jobs/zone.ts';
import { fault } from './query.ts';

/** Throws if the time is invalid or more than `graceMs` in the past. */
export function readToCome(field: string, text: string, clock: WallClock, graceMs = 0): number {
  const atMs = readEnd(text, clock);
  if (atMs === undefined) throw fault(field, text, UNTIL, 'cannot be read as a time');
  if (atMs <= clock.nowMs - graceMs) throw fault(field, text, UNTIL, hasPassed(atMs, clock.zone));
  return atMs;
}

function hasPassed(atMs: number, zone: ZoneTable): string {
  return `has passed: it was read as ${writeInstantIn(atMs, zone)} on the clock of ${zone.zone}`;
}
