/** Formats times and durations in the selected time zone. */
import { createContext, useContext, useEffect, useState } from 'react';

/** `job` means the job's zone where a single job is shown, and the browser's zone elsewhere. */
export type ZoneChoice = 'job' | 'mine' | 'utc';

export const ZoneContext = createContext<ZoneChoice>('mine');
export const LOCAL_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;

export function useZone(ofJob?: string): string {
  const choice = useContext(ZoneContext);
  if (choice === 'utc') return 'UTC';
  return choice === 'job' && ofJob !== undefined && ofJob !== '' ? ofJob : LOCAL_ZONE;
}

export function useNow(everyMs = 1_000): number {
  const [nowMs, setNowMs] = useState(Date.now);
  useEffect(() => {
    const timer = setInterval(() => setNowMs(Date.now()), everyMs);
    return () => clearInterval(timer);
  }, [everyMs]);
  return nowMs;
}

export function useDebounced<Value>(value: Value, afterMs = 250): Value {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), afterMs);
    return () => clearTimeout(timer);
  }, [value, afterMs]);
  return settled;
}

const formats = new Map<string, Intl.DateTimeFormat>();

function format(zone: string, options: Intl.DateTimeFormatOptions, locale = 'en-GB'): Intl.DateTimeFormat {
  const key = `${locale} ${zone} ${JSON.stringify(options)}`;
  let found = formats.get(key);
  if (found === undefined) {
    found = new Intl.DateTimeFormat(locale, { timeZone: zone, hourCycle: 'h23', ...options });
    formats.set(key, found);
  }
  return found;
}

const MINUTE = { hour: '2-digit', minute: '2-digit' } as const;
const SECOND = { ...MINUTE, second: '2-digit' } as const;

export type Precision = 'minute' | 'second' | 'ms';

/** Returns one precision for a list of times, so that either all or none show seconds. */
export function precisionOf(times: readonly (string | number)[]): Precision {
  return times.every((at) => (typeof at === 'number' ? at : Date.parse(at)) % 60_000 === 0) ? 'minute' : 'second';
}

/** Formats as `13:58`, adding seconds if they are not zero and the date if it is not today. */
export function formatTime(at: string | number, zone: string, precision: Precision = 'minute'): string {
  const atMs = typeof at === 'number' ? at : Date.parse(at);
  const isWhole = precision === 'minute' && atMs % 60_000 === 0;
  const time = format(zone, isWhole ? MINUTE : SECOND).format(atMs);
  const text = precision === 'ms' ? `${time}.${String(atMs % 1_000).padStart(3, '0')}` : time;
  const day = dayOf(atMs, zone);
  return day === dayOf(Date.now(), zone) ? text : `${day}, ${text}`;
}

export function isLocalOffset(zone: string, atMs = Date.now()): boolean {
  return isSameOffset(atMs, zone, LOCAL_ZONE);
}

export function isSameOffset(at: string | number, one: string, other: string): boolean {
  const atMs = typeof at === 'number' ? at : Date.parse(at);
  return one === other || offsetOf(atMs, one) === offsetOf(atMs, other);
}

/** Like `clock`, but appends the zone if its offset differs from the browser's. */
export function formatTimeWithZone(at: string | number, zone: string, precision?: Precision): string {
  const atMs = typeof at === 'number' ? at : Date.parse(at);
  return `${formatTime(atMs, zone, precision)}${isLocalOffset(zone, atMs) ? '' : ` ${zone}`}`;
}

/** Returns a column heading such as `Due`, or `Due, UTC` if the zone's offset differs from the browser's. */
export function timeColumnLabel(name: string, zone: string): string {
  return isLocalOffset(zone) ? name : `${name}, ${zone}`;
}

export function timeOf(atMs: number, zone: string): string {
  return format(zone, MINUTE).format(atMs);
}

/** Returns the zone's UTC offset in ms at the given time. */
export function offsetOf(atMs: number, zone: string): number {
  const wall = format(zone, { dateStyle: 'short', timeStyle: 'medium' }, 'sv-SE').format(atMs);
  return Date.parse(`${wall.replace(' ', 'T')}Z`) - Math.floor(atMs / 1_000) * 1_000;
}

/** Formats a value for a `datetime-local` input. */
export function localOf(atMs: number, zone: string): string {
  return new Date(atMs + offsetOf(atMs, zone)).toISOString().slice(0, 16);
}

/** The latest time that a `datetime-local` input accepts in every zone. */
const LAST_MS = Date.UTC(9_999, 11, 30);

/** Whether a URL parameter is a valid timestamp in epoch ms. */
export function isInstant(text: string): boolean {
  return Number(text) > 0 && Number(text) < LAST_MS;
}

/** Parses the value of a `datetime-local` input. Returns NaN if it is incomplete. */
export function instantOf(local: string, zone: string): number {
  const wallMs = Date.parse(`${local}Z`);
  return Number.isNaN(wallMs) ? wallMs : wallMs - offsetOf(wallMs - offsetOf(wallMs, zone), zone);
}

/** Formats as `Tue 28 Mar`, adding the year for distant dates. */
export function dayOf(atMs: number, zone: string): string {
  const day = format(zone, { weekday: 'short', day: 'numeric', month: 'short' }).format(atMs);
  return Math.abs(atMs - Date.now()) < FAR_MS ? day : `${day} ${format(zone, { year: 'numeric' }).format(atMs)}`;
}

const FAR_MS = 180 * 86_400_000;

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const;

/** Formats with at most two units: `21 s`, `4.3 s`, `2 h 5 min`. */
export function duration(ms: number): string {
  if (ms < 1_000) return `${Math.max(0, Math.round(ms))} ms`;
  if (ms < 10_000) return `${(Math.floor(ms / 100) / 10).toString()} s`;
  const at = UNITS.findIndex(([, unit]) => ms >= unit);
  const [name, unit] = UNITS[at] ?? UNITS[3];
  const next = UNITS[at + 1];
  const rest = next === undefined ? 0 : Math.floor((ms % unit) / next[1]);
  const first = `${Math.floor(ms / unit)} ${name}`;
  return rest === 0 || next === undefined || (next[0] === 's' && ms >= 600_000) ? first : `${first} ${rest} ${next[0]}`;
}

/** Formats as `in 4 min` or `12 s ago`. */
export function fromNow(at: string, nowMs: number): string {
  const ms = Date.parse(at) - nowMs;
  if (Math.abs(ms) < 1_000) return 'now';
  const rounded = Math.floor(Math.abs(ms) / 1_000) * 1_000;
  return ms > 0 ? `in ${duration(rounded)}` : `${duration(rounded)} ago`;
}

/** How overdue a time must have been at the last fetch before the UI shows a reason. */
const DUE_NOW_MS = 3_000;

/** Formats as `in 4 min`. Only the server knows why a time is overdue, unless there is no leader. */
export function untilNext(
  at: string,
  nowMs: number,
  seen: { readonly atMs: number; readonly hasLeader: boolean },
): string {
  const atMs = Date.parse(at);
  if (atMs - nowMs >= 1_000) return fromNow(at, nowMs);
  if (seen.atMs - atMs < DUE_NOW_MS) return 'due now';
  return seen.hasLeader ? 'overdue' : 'waiting for a leader';
}
