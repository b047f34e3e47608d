/** Parses and formats durations. Output uses Go's format, as Dkron does; input may also be in plain English. */
import { hasAmbiguousUnit } from './months.ts';

/** Returns whole milliseconds (truncated, and possibly negative as in Go), or undefined if the text is invalid. */
export function parseDuration(text: string): number | undefined {
  const match = /^([+-]?)(0|(?:(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:ns|us|ms|s|m|h))+)$/.exec(toGoDuration(text) ?? '');
  if (match === null) return undefined;
  const [, sign, body] = match as unknown as [string, string, string];
  let total = 0n;
  for (const part of body.matchAll(/([0-9]*)(?:\.([0-9]*))?([a-z]+)/g)) {
    const [, whole, fraction = '', unit] = part as unknown as [string, string, string | undefined, string];
    const unitNs = NANOSECONDS.get(unit) as bigint;
    total += BigInt(whole) * unitNs + (BigInt(fraction) * unitNs) / 10n ** BigInt(fraction.length);
  }
  if (total > GO_MAX_NS) return undefined;
  const ms = Number(total / 1_000_000n);
  return sign === '-' && ms !== 0 ? -ms : ms;
}

/** For schedules and executor options, which are stored as they were written. There, `3M` is three minutes. */
export function parseStoredDuration(text: string): number | undefined {
  return parseDuration(text.toLowerCase());
}

/**
 * Rewrites a duration in Go's syntax, which all versions can parse: `1 hour and 30 minutes` becomes `1h30m`, and `1D`
 * becomes `24h`. The comma is a thousands separator in `1,000s` and a decimal point in `1,5h`.
 */
export function toGoDuration(text: string): string | undefined {
  const normalized = text.trim().toLowerCase();
  if (normalized.length > LENGTH_MAX || hasAmbiguousUnit(text)) return undefined;
  const [, sign = '', amounts = ''] = /^([+-]?)(.*)$/s.exec(normalized) ?? [];
  if (amounts === '0') return normalized;
  const parts = [...amounts.matchAll(PART)];
  if (amounts === '' || parts.map(([part]) => part).join('') !== amounts) return undefined;
  const units = parts.map(([, amount = '', unit = '']) => {
    const [name, times] = UNIT_NAMES.find(([, , names]) => names.test(unit)) ?? [];
    const number = /^[1-9].*,[0-9]{3}$/.test(amount) ? amount.replaceAll(',', '') : amount.replace(',', '.');
    return name && `${times === 1 ? number : Number((Number(number) * (times ?? 1)).toFixed(9))}${name}`;
  });
  return units.includes(undefined) ? undefined : sign + units.join('');
}

const PART =
  /([1-9][0-9]{0,2}(?:,[0-9]{3})+(?![0-9])|[0-9]+(?:[.,][0-9]*)?|[.,][0-9]+)\s*([a-zµμ]+)(?:\s*,\s*|\s+and\s+|\s*)/g;
const UNIT_NAMES = [
  ['ns', 1, /^ns$/],
  ['us', 1, /^[uµμ]s$/],
  ['ms', 1, /^(ms|msecs?|milliseconds?)$/],
  ['s', 1, /^(s|secs?|seconds?)$/],
  ['m', 1, /^(m|mins?|minutes?)$/],
  ['h', 1, /^(h|hrs?|hours?)$/],
  ['h', 24, /^(d|days?)$/],
  ['h', 168, /^(w|weeks?)$/],
] as const;

/** Formats like Go: `2m0s`, `1.5s`, `250ms`, `0s`. */
export function formatDuration(durationMs: number): string {
  const sign = durationMs < 0 ? '-' : '';
  const ms = Math.trunc(Math.abs(durationMs));
  if (ms === 0) return '0s';
  if (ms < 1_000) return `${sign}${ms}ms`;
  const hours = Math.floor(ms / 3_600_000);
  const minutes = Math.floor(ms / 60_000) % 60;
  const seconds = `${(ms % 60_000) / 1_000}s`;
  if (hours > 0) return `${sign}${hours}h${minutes}m${seconds}`;
  return minutes > 0 ? `${sign}${minutes}m${seconds}` : `${sign}${seconds}`;
}

const LENGTH_MAX = 100;
/** Go stores nanoseconds in 63 bits, which is about 292 years. */
const GO_MAX_NS = 2n ** 63n - 1n;
const NANOSECONDS: ReadonlyMap<string, bigint> = new Map([
  ['ns', 1n],
  ['us', 1_000n],
  ['ms', 1_000_000n],
  ['s', 1_000_000_000n],
  ['m', 60_000_000_000n],
  ['h', 3_600_000_000_000n],
]);
