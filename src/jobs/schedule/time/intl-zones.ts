/** Time zones from Node's built-in data: `Intl` knows their names and aliases, and `Temporal` their transitions. */
import { FIRST_YEAR, LAST_YEAR, tableOfRule } from './tzif.ts';
import { UTC, type Zones, type ZoneTable } from './zone.ts';

export function createIntlZones(): Zones {
  return {
    version: process.versions['tz'] ?? `icu-${process.versions['icu'] ?? 'unknown'}`,
    source: `Node ${process.versions.node}`,
    names: [...new Set([...RENAMED, ...Intl.supportedValuesOf('timeZone')])],
    table: builtInTable,
  };
}

export const builtInTable: Zones['table'] = cachedTables(canonicalZone, buildTable);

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
  // Stored jobs may have an obsolete zone such as `SystemV/EST5EDT`, which `Temporal` does not know.
  if (zone.startsWith('SystemV/'))
    return tableOfRule(zone, zone.replace('SystemV/', '').replace(/DT$/, 'DT,M4.5.0,M10.5.0'));
  const first = Temporal.Instant.fromEpochMilliseconds(FROM_MS).toZonedDateTimeISO(zone);
  const transitionsMs: number[] = [];
  const offsetsMs = [first.offsetNanoseconds / 1e6];
  let next = first.getTimeZoneTransition('next');
  while (next !== null && next.epochMilliseconds < TO_MS) {
    transitionsMs.push(next.epochMilliseconds);
    offsetsMs.push(next.offsetNanoseconds / 1e6);
    next = next.getTimeZoneTransition('next');
  }
  return { zone, transitionsMs, offsetsMs };
}
