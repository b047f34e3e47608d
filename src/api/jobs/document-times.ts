/** Interprets a job document's local times, and the start of its cycles, in the time zone of the job's schedule. */

import type { Job, Json } from '../../jobs/job.ts';
import { withCycleStarts } from '../../jobs/schedule/cycle-start.ts';
import { hasDayCycle, parseSchedule } from '../../jobs/schedule/schedule.ts';
import { type TimingContext, zoneOf } from '../../jobs/schedule/schedule-check.ts';
import { toZonelessExpression } from '../../jobs/schedule/schedule-words.ts';
import {
  dstTimeWarning,
  endOfDay,
  hasOffset,
  isDate,
  readInstantIn,
  writeInstant,
  writeInstantIn,
} from '../../jobs/schedule/time/instant.ts';
import { UTC, type ZoneTable } from '../../jobs/schedule/time/zone.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import { shorten } from '../json.ts';

const TIMES = [
  ['startsAtMs', 'starts_at'],
  ['expiresAtMs', 'expires_at'],
] as const;

export interface StoredTimes extends Pick<Job, 'schedule' | 'startsAtMs' | 'expiresAtMs'> {
  /** The time zone of the stored job's schedule. Without it, a time is matched only in the new time zone. */
  readonly zone?: string;
}

export interface LocalTimeContext extends TimingContext {
  /** The schedule was stored before, as in a backup, so its cycles are not rewritten. */
  readonly keepsCycles?: boolean;
}

/** Whether the document has local times or a cycle, whose meaning depends on the stored job. */
export function hasLocalTimes(document: Json): boolean {
  const fields = isJsonMap(document) ? Object.entries(document) : [];
  return fields.some(([key, value]) => {
    const name = key.toLowerCase();
    if (typeof value !== 'string') return false;
    if (name === 'schedule') return hasDayCycle(toZonelessExpression(value));
    return TIMES.some(([, json]) => json === name) && !hasOffset(value);
  });
}

/**
 * Re-reads the times of `job`, which were parsed as UTC, in the job's zone. A date in `expires_at` includes that day.
 * A value that matches the stored time, in UTC, in the stored zone or as the start of its day, keeps that time: clients
 * drop offsets, and files are re-applied after the zone has changed, or after an upgrade.
 */
export function resolveLocalTimes(
  job: Job,
  document: Readonly<Record<string, Json>>,
  context: LocalTimeContext,
  stored?: StoredTimes,
): { readonly job: Job; readonly warnings: readonly string[] } {
  const warnings: string[] = [];
  const zone = scheduleZone(job, context);
  let read = job;
  for (const [key, json] of TIMES) {
    const text = document[json];
    const inUtcMs = job[key];
    if (typeof text !== 'string' || inUtcMs === null) continue;
    const includesDay = json === 'expires_at' && isDate(text);
    const startIn = (table: ZoneTable): number => readInstantIn(text, table) ?? inUtcMs;
    const readIn = (table: ZoneTable): number => (includesDay ? endOfDay(startIn(table), table) : startIn(table));
    const atMs = readIn(zone);
    const tables = stored?.zone === undefined ? [zone] : [zone, UTC, context.zones.table(stored.zone) ?? UTC];
    const known = tables.flatMap((table) => [startIn(table), readIn(table)]);
    const storedMs = stored?.[key] ?? null;
    if (storedMs !== null && storedMs !== atMs && known.includes(storedMs)) {
      const stays = `${json} stays ${writeInstant(storedMs)}, its stored value`;
      warnings.push(
        `${stays}: for ${shorten(text, 40)} on the clock of ${zone.zone}, write ${writeInstantIn(atMs, zone)}`,
      );
      read = { ...read, [key]: storedMs };
      continue;
    }
    if (atMs !== readIn(UTC))
      warnings.push(`${json} ${shorten(text, 40)} is interpreted in time zone ${zone.zone}: ${writeInstant(atMs)}`);
    const odd = includesDay ? undefined : dstTimeWarning(text, zone);
    if (odd !== undefined) warnings.push(`${json}: ${odd}`);
    read = { ...read, [key]: atMs };
  }
  const schedule = context.keepsCycles ? job.schedule : withCycleStarts(read, zone, stored);
  return { job: schedule === job.schedule ? read : { ...read, schedule }, warnings };
}

function scheduleZone({ schedule, timezone }: Job, { zones, defaultZone }: TimingContext): ZoneTable {
  const parsed = parseSchedule(schedule);
  const zone = parsed.type === 'fault' ? timezone || defaultZone : zoneOf(parsed.schedule, timezone, defaultZone);
  // An invalid zone is reported by the job validation.
  return zones.table(zone) ?? UTC;
}
