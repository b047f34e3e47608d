/**
 * Time zones from Node's built-in ICU data. `Intl` only reports the offset at a given instant, so transitions are found
 * by probing every few days and bisecting where the offset changes. This takes about 40 ms, once per zone.
 */
import assert from 'node:assert/strict';
import { FIRST_YEAR, LAST_YEAR } from './tzif.ts';
import { UTC, type Zones, type ZoneTable } from './zone.ts';

export function createIntlZones(): Zones {
  return {
    version: process.versions['tz'] ?? `icu-${process.versions['icu'] ?? 'unknown'}`,
    source: `Node ${process.versions.node}`,
    names: [...new Set([...RENAMED, ...Intl.supportedValuesOf('timeZone')])],
    table: cachedTables(canonicalZone, buildTable),
  };
}

/** Caches zone tables. `nameOf` maps any alias or capitalisation of a zone to its canonical name. */
export function cachedTables(
  nameOf: (zone: string) => string | undefined,
  build: (name: string) => ZoneTable | undefined,
): Zones['table'] {
  const tables = new Map<string, ZoneTable>();
  return (zone) => {
    const known = tables.get(zone);
    if (known !== undefined) return known;
    const name = nameOf(zone);
    if (name === undefined) return undefined;
    const table = tables.get(name) ?? build(name);
    if (table === undefined) return undefined;
    addToCache(tables, name, table);
    if (zone !== name) addToCache(tables, zone, table);
    return table;
  };
}

/** `Intl` lists these zones under obsolete names, or not at all. */
const RENAMED: readonly string[] = [
  'UTC',
  'America/Argentina/Buenos_Aires',
  'Asia/Ho_Chi_Minh',
  'Asia/Kathmandu',
  'Asia/Kolkata',
  'Asia/Yangon',
  'Europe/Kyiv',
];
const ZONES_MAX = 1_024;
const ZONE_LENGTH_MAX = 64;
/** Newer Node versions treat some of these aliases as distinct zones. */
const UTC_NAMES = /^(?:Etc\/)?(?:UTC|UCT|GMT|Zulu|Universal|Greenwich)$/i;
const SECOND_MS = 1_000;
/** Shorter than any period of constant offset in the data. The shortest is 7 days (Recife 2000, Gaza 2040). */
const PROBE_MS = 6 * 86_400 * SECOND_MS;
const FROM_MS = Date.UTC(FIRST_YEAR, 0, 1);
const TO_MS = Date.UTC(LAST_YEAR + 1, 0, 1);

function addToCache(tables: Map<string, ZoneTable>, zone: string, table: ZoneTable): void {
  if (tables.size >= ZONES_MAX) {
    for (const oldest of tables.keys()) {
      tables.delete(oldest);
      break;
    }
  }
  tables.set(zone, table);
}

export function canonicalZone(zone: string): string | undefined {
  // Newer Node versions also accept offsets such as `+01:00`. Accept only names, so that all versions agree.
  if (UTC_NAMES.test(zone)) return 'UTC';
  if (zone.length > ZONE_LENGTH_MAX || !/^[A-Za-z][A-Za-z0-9_+/-]*$/.test(zone)) return undefined;
  try {
    return new Intl.DateTimeFormat('en-US', { timeZone: zone }).resolvedOptions().timeZone;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

function buildTable(zone: string): ZoneTable {
  if (zone === 'UTC') return UTC;
  const offsetMs = offsetReader(zone);
  const transitionsMs: number[] = [];
  const offsetsMs = [offsetMs(FROM_MS)];
  let offset = offsetsMs[0] as number;
  for (let atMs = FROM_MS; atMs < TO_MS; atMs += PROBE_MS) {
    const nextOffset = offsetMs(atMs + PROBE_MS);
    if (nextOffset === offset) continue;
    transitionsMs.push(firstInstantOf(nextOffset, atMs, atMs + PROBE_MS, offsetMs));
    offsetsMs.push(nextOffset);
    offset = nextOffset;
  }
  return { zone, transitionsMs, offsetsMs };
}

/** Returns the first whole second in (`beforeMs`, `sinceMs`] that has the new offset. */
function firstInstantOf(
  offset: number,
  beforeMs: number,
  sinceMs: number,
  offsetMs: (instantMs: number) => number,
): number {
  let before = beforeMs / SECOND_MS;
  let since = sinceMs / SECOND_MS;
  while (since - before > 1) {
    const middle = Math.floor((before + since) / 2);
    if (offsetMs(middle * SECOND_MS) === offset) since = middle;
    else before = middle;
  }
  return since * SECOND_MS;
}

function offsetReader(zone: string): (instantMs: number) => number {
  const format = new Intl.DateTimeFormat('en-US', { timeZone: zone, year: 'numeric', timeZoneName: 'longOffset' });
  return (instantMs) => {
    const text = format.format(instantMs);
    const match = /GMT(?:([+-])(\d\d):(\d\d)(?::(\d\d))?)?$/.exec(text);
    assert(match !== null, `not an offset: ${text}`);
    const [, sign, hours = '0', minutes = '0', seconds = '0'] = match;
    const offset = (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)) * SECOND_MS;
    return sign === '-' ? -offset : offset;
  };
}
