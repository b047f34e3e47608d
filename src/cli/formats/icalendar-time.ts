/** The properties, times and time zones of an iCalendar file, from the jCal form (RFC 7265) that ical.js parses it into. */

import { DAY_MS } from '../../base/time-units.ts';
import { parseInstant } from '../../jobs/schedule/time/instant.ts';
import { zoneOfWindows } from '../../jobs/schedule/time/windows-zones.ts';
import {
  offsetPeriodAt,
  periodEndMs,
  periodOffsetMs,
  periodStartMs,
  UTC,
  type Zones,
  type ZoneTable,
} from '../../jobs/schedule/time/zone.ts';
import { expandRule, type RecurrenceRule } from './recurrence-rule.ts';

export type Component = readonly [name: string, properties: readonly Property[], children: readonly Component[]];
export type Property = readonly [name: string, parameters: Parameters, type: string, ...values: readonly unknown[]];
type Parameters = { readonly tzid?: string; readonly range?: string };

export interface Time {
  /** The wall-clock time, encoded as if it were UTC. */
  readonly wallMs: number;
  readonly isDate: boolean;
  /** Null for dates and floating times, which are in the job's time zone. */
  readonly zone: FileZone | null;
}

/** An unknown zone has the offsets of UTC. It is an error only for an event that has not passed. */
export type FileZone = ZoneTable & { readonly isUnknown?: true };
export type ZoneLookup = (name: string) => FileZone;

/** Maximum number of occurrences per rule; enough for an hourly event over the whole period. */
const REPEATS_MAX = 125_000;

export function propertiesOf([, properties]: Component, name: string): readonly Property[] {
  return properties.filter(([own]) => own === name);
}

export function has([, properties]: Component, name: string): boolean {
  return properties.some(([own]) => own === name);
}

export function textOf(component: Component, name: string): string {
  return String(propertiesOf(component, name)[0]?.[3] ?? '');
}

/** The value decides whether it is a date, because many files omit `VALUE=DATE`. */
export function readTime(value: unknown, zone: FileZone | null): Time {
  const [, date, time, utc] = /^(\d{4}-\d\d-\d\d)(?:[TZ]?::|T(\d\d:\d\d:(?:\d\d)?)(Z)?)?$/.exec(String(value)) ?? [];
  const wallMs = parseInstant(`${date}T${(time ?? '00:00:').padEnd(8, '0')}Z`);
  if (wallMs === undefined) throw new Error(`invalid date-time value '${String(value).replace(/T::$|[-:]/g, '')}'`);
  return { wallMs, isDate: time === undefined, zone: time === undefined ? null : utc === undefined ? zone : UTC };
}

/** As RFC 5545 (3.3.5) says, a repeated time is its first occurrence, and a skipped one has the offset before the gap. */
export function instantOf({ wallMs, zone }: Pick<Time, 'wallMs' | 'zone'>): number {
  if (zone === null) return wallMs;
  for (let period = offsetPeriodAt(zone, wallMs - DAY_MS); ; period += 1) {
    const atMs = wallMs - periodOffsetMs(zone, period);
    if (atMs < periodStartMs(zone, period)) return wallMs - periodOffsetMs(zone, period - 1);
    if (atMs < periodEndMs(zone, period)) return atMs;
  }
}

/** Yields the wall-clock times before `toMs` at which a component's `RRULE`s repeat `start`, including `start` itself. */
export function* repeatsOf(component: Component, start: Time, toMs: number): Iterable<number> {
  const rules = propertiesOf(component, 'rrule').map(([, , , rule]) => rule as ParsedRule);
  if (rules.length === 0) yield start.wallMs;
  for (const rule of rules) {
    const until = rule.until === undefined ? undefined : readTime(rule.until, null);
    const limitMs = Math.min(toMs, (until?.wallMs ?? toMs) + DAY_MS);
    let count = 0;
    for (const second of expandRule(ruleOf(rule, start), start.wallMs / 1_000, limitMs / 1_000)) {
      if (until !== undefined && isAfter({ ...start, wallMs: second * 1_000 }, until)) break;
      count += 1;
      if (count > REPEATS_MAX) throw new Error('it repeats too often');
      yield second * 1_000;
    }
  }
}

interface ParsedRule extends Partial<Omit<RecurrenceRule, 'parts'>> {
  readonly until?: string;
  readonly rscale?: string;
}

function ruleOf(rule: ParsedRule, { isDate }: Time): RecurrenceRule {
  const { freq = '', interval = 1, count = null, wkst = 2, rscale = 'GREGORIAN' } = rule;
  if (rscale.toUpperCase() !== 'GREGORIAN')
    throw new Error(`it repeats in the ${rscale} calendar, which is not supported`);
  const parts = Object.entries(rule)
    // An all-day event ignores times of day.
    .filter(([name]) => name.startsWith('by') && !(isDate && /^by(?:hour|minute|second)$/.test(name)))
    .map(([name, value]) => [name.toUpperCase(), [value].flat()]);
  return { freq, interval, count: count !== null && count > 0 ? count : null, wkst, parts: Object.fromEntries(parts) };
}

/** `UNTIL` is inclusive. It is an instant if it is in UTC, and otherwise on the event's own clock. */
function isAfter(time: Time, until: Time): boolean {
  if (until.isDate) return time.wallMs >= until.wallMs + DAY_MS;
  return (until.zone === null ? time.wallMs : instantOf(time)) > until.wallMs;
}

/** Resolves a zone by its IANA, Outlook or Thunderbird name, falling back to the file's own definition. */
export function zonesOf([, , children]: Component, zones: Zones, toMs: number): ZoneLookup {
  const known = new Map<string, FileZone>();
  const find = (name: string): FileZone => {
    const own = /(?:America\/)?\w+\/[\w+-]+$/.exec(name)?.[0] ?? name;
    const table = zones.table(name) ?? zones.table(zoneOfWindows(name) ?? own);
    if (table !== undefined) return table;
    const observances = children.find((child) => child[0] === 'vtimezone' && textOf(child, 'tzid') === name)?.[2] ?? [];
    return observances.length === 0 ? { ...UTC, zone: name, isUnknown: true } : definedZone(name, observances, toMs);
  };
  return (name) => {
    const zone = known.get(name) ?? find(name);
    known.set(name, zone);
    return zone;
  };
}

function definedZone(name: string, observances: readonly Component[], toMs: number): ZoneTable {
  const changes = observances
    .flatMap((observance) => {
      const [beforeMs, afterMs] = [offsetOf(observance, 'tzoffsetfrom'), offsetOf(observance, 'tzoffsetto')];
      const zone = { zone: name, transitionsMs: [], offsetsMs: [beforeMs] };
      const repeats = repeatsOf(observance, readTime(textOf(observance, 'dtstart'), zone), toMs);
      const listed = propertiesOf(observance, 'rdate').flatMap(([, , , ...values]) => values);
      const times = [...repeats, ...listed.map((value) => readTime(value, zone).wallMs)];
      return times.map((wallMs) => ({ atMs: wallMs - beforeMs, beforeMs, afterMs }));
    })
    .sort((one, other) => one.atMs - other.atMs);
  return {
    zone: name,
    transitionsMs: changes.map(({ atMs }) => atMs),
    offsetsMs: [changes[0]?.beforeMs ?? 0, ...changes.map(({ afterMs }) => afterMs)],
  };
}

function offsetOf(observance: Component, name: string): number {
  const [, sign, hours, minutes] = /^([+-])(\d\d):(\d\d)/.exec(textOf(observance, name)) ?? [];
  if (sign === undefined) throw new Error(`its time zone has no valid ${name.toUpperCase()}`);
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}
