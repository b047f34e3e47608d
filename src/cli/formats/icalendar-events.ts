/** Expands an iCalendar event into its occurrences: `DTSTART`, `RRULE` and `RDATE`, less `EXDATE`, with exceptions applied. */

import { DAY_MS } from '../../base/time-units.ts';
import { offsetAt } from '../../jobs/schedule/time/zone.ts';
import {
  type Component,
  has,
  instantOf,
  type Property,
  propertiesOf,
  readTime,
  repeatsOf,
  type Time,
  textOf,
  type ZoneLookup,
} from './icalendar-time.ts';

export interface Series {
  readonly event: Component;
  /** Events with the same `UID` and a `RECURRENCE-ID`, each of which replaces an occurrence. */
  readonly exceptions: readonly Component[];
}

export interface Occurrence {
  readonly start: Time;
  /** An instant, or a wall-clock time if `start` has no time zone. */
  readonly endMs: number;
  /** The event, or the exception that replaces this occurrence. */
  readonly event: Component;
}

/** Groups a calendar's events. An exception whose series is not in the file is an event of its own. */
export function seriesIn([, , children]: Component): readonly Series[] {
  const events = newestRevisions(children.filter(([name]) => name === 'vevent'));
  const isException = (event: Component): boolean => has(event, 'recurrence-id');
  const exceptions = new Map<string, Component[]>();
  for (const event of events) if (!isException(event)) exceptions.set(textOf(event, 'uid'), []);
  exceptions.delete('');
  const alone: Series[] = [];
  for (const event of events.filter(isException)) {
    const others = exceptions.get(textOf(event, 'uid'));
    if (others !== undefined) others.push(event);
    else alone.push({ event: isOnward(event) ? event : withoutRule(event), exceptions: [] });
  }
  const series = events.filter((event) => !isException(event));
  return [...series.map((event) => ({ event, exceptions: exceptions.get(textOf(event, 'uid')) ?? [] })), ...alone];
}

function isOnward(exception: Component): boolean {
  return propertiesOf(exception, 'recurrence-id')[0]?.[1].range?.toUpperCase() === 'THISANDFUTURE';
}

/** Some programs copy the rule of a series into its exceptions. */
function withoutRule([name, properties, children]: Component): Component {
  return [name, properties.filter(([own]) => own !== 'rrule'), children];
}

/** Drops events that a higher `SEQUENCE` supersedes. The start is part of the key: some generators use one `UID` throughout. */
function newestRevisions(events: readonly Component[]): readonly Component[] {
  const keyOf = (event: Component): string =>
    `${textOf(event, 'uid')} ${textOf(event, 'recurrence-id') || `start ${textOf(event, 'dtstart')}`}`;
  const sequenceOf = (event: Component): number => Number(textOf(event, 'sequence')) || 0;
  const newest = new Map<string, number>();
  for (const event of events) newest.set(keyOf(event), Math.max(sequenceOf(event), newest.get(keyOf(event)) ?? 0));
  return events.filter((event) => textOf(event, 'uid') === '' || sequenceOf(event) >= (newest.get(keyOf(event)) ?? 0));
}

/** Yields the occurrences that are not cancelled, in no particular order. Rules are followed up to `toMs`. */
export function* occurrencesOf({ event, exceptions }: Series, zones: ZoneLookup, toMs: number): Iterable<Occurrence> {
  const { start, endOf } = timingOf(event, zones);
  const isExcluded = matcher(
    propertiesOf(event, 'exdate').flatMap((property) => timesOf(property, zones)),
    start,
  );
  const changes = exceptions
    .map((exception) => {
      const [property] = propertiesOf(exception, 'recurrence-id') as [Property];
      const id = onClockOf(start, timesOf(property, zones)[0] as Time);
      return { exception, id, ...timingOf(exception, zones, id) };
    })
    .sort((one, other) => one.id.wallMs - other.id.wallMs);
  const isReplaced = matcher(
    changes.map(({ id }) => id),
    start,
  );
  const onward = changes.filter(({ exception }) => isOnward(exception));
  for (const { exception, id, start: own, endOf: ownEnd } of changes)
    if (!isExcluded(id) && !isCancelled(exception)) yield { start: own, endMs: ownEnd(own), event: exception };

  const repeated = [...repeatsOf(event, start, toMs)].map((wallMs) => ({ time: { ...start, wallMs }, endOf }));
  for (const { time, endOf: ownEnd } of [...repeated, ...listedTimes(event, start, endOf, zones)]) {
    if (isExcluded(time) || isReplaced(time)) continue;
    const change = onward.findLast(({ id }) => id.wallMs < time.wallMs);
    if (isCancelled(change?.exception ?? event)) continue;
    if (change === undefined) yield { start: time, endMs: ownEnd(time), event };
    else {
      const moved = { ...change.start, wallMs: change.start.wallMs + time.wallMs - change.id.wallMs };
      yield { start: moved, endMs: change.endOf(moved), event: change.exception };
    }
  }
}

/** Returns the end of an occurrence from its start. */
type EndOf = (start: Time) => number;

function timingOf(event: Component, zones: ZoneLookup, defaultStart?: Time): { start: Time; endOf: EndOf } {
  const [start = defaultStart] = propertiesOf(event, 'dtstart').flatMap((property) => timesOf(property, zones));
  if (start === undefined) throw new Error('it has no start (DTSTART)');
  const [end] = propertiesOf(event, 'dtend').flatMap((property) => timesOf(property, zones));
  const duration = textOf(event, 'duration');
  const endOf = end === undefined ? endAfter(duration || 'P0D') : endLike(start, end);
  // An all-day event lasts at least its own day, also if its `DTEND` is the same date.
  return { start, endOf: (time) => (time.isDate && endOf(time) === time.wallMs ? time.wallMs + DAY_MS : endOf(time)) };
}

/** With `DTEND`, every occurrence has the same exact length (RFC 5545, 3.8.5.3). */
function endLike(start: Time, end: Time): EndOf {
  const zone = start.zone === null ? null : (end.zone ?? start.zone);
  const lengthMs = instantOf({ ...end, zone }) - instantOf(start);
  if (zone?.isUnknown === true && zone !== start.zone) throw new Error(`there is no time zone '${zone.zone}'`);
  return (time) => instantOf(time) + lengthMs;
}

/** Weeks and days of a duration are calendar days, and its hours are exact (RFC 5545, 3.3.6). */
function endAfter(duration: string): EndOf {
  const match = /^([+-])?P(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$/i.exec(duration);
  if (match === null) throw new Error(`invalid duration '${duration}'`);
  const sign = match[1] === '-' ? -1 : 1;
  const [weeks = 0, days = 0, hours = 0, minutes = 0, seconds = 0] = match
    .slice(2)
    .map((part) => sign * Number(part ?? 0));
  return ({ wallMs, zone }) =>
    instantOf({ wallMs: wallMs + (weeks * 7 + days) * DAY_MS, zone }) + ((hours * 60 + minutes) * 60 + seconds) * 1_000;
}

/** The `RDATE`s. A period has its own length, and a date takes the time of day of the series. */
function listedTimes(event: Component, start: Time, endOf: EndOf, zones: ZoneLookup): { time: Time; endOf: EndOf }[] {
  return propertiesOf(event, 'rdate').flatMap(([, { tzid }, , ...values]) =>
    values.map((value) => {
      const zone = tzid ? zones(tzid) : start.zone;
      const [first, last] = [value].flat().map(String);
      const time = readTime(first, zone);
      if (last !== undefined)
        return { time, endOf: /^[+-]?P/i.test(last) ? endAfter(last) : endLike(time, readTime(last, zone)) };
      if (time.isDate === start.isDate) return { time: onClockOf(start, time), endOf };
      const timeOfDayMs = start.wallMs - midnightOf(start);
      return { time: { ...start, wallMs: midnightOf(time) + timeOfDayMs }, endOf };
    }),
  );
}

function timesOf([, { tzid }, , ...values]: Property, zones: ZoneLookup): readonly Time[] {
  return values.map((value) => readTime(value, tzid ? zones(tzid) : null));
}

/** Converts a time to the time zone of a series. A time without a known zone is taken to be in it. */
function onClockOf({ zone }: Time, time: Time): Time {
  if (time.isDate || zone === null) return time;
  if (time.zone === null || time.zone === zone || time.zone.isUnknown === true) return { ...time, zone };
  const atMs = instantOf(time);
  return { wallMs: atMs + offsetAt(zone, atMs), isDate: false, zone };
}

/** Returns whether an occurrence is one of `times`. If either is a date, the day decides. */
function matcher(times: readonly Time[], start: Time): (time: Time) => boolean {
  const local = times.map((time) => onClockOf(start, time));
  const days = new Set(local.filter(({ isDate }) => isDate || start.isDate).map(midnightOf));
  const exact = new Set(local.filter(({ isDate }) => !isDate).map(({ wallMs }) => wallMs));
  return (time) => days.has(midnightOf(time)) || exact.has(onClockOf(start, time).wallMs);
}

function midnightOf({ wallMs }: Time): number {
  return Math.floor(wallMs / DAY_MS) * DAY_MS;
}

function isCancelled(event: Component): boolean {
  return textOf(event, 'status').toUpperCase() === 'CANCELLED';
}
