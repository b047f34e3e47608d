/** The `Retry-After` header: a number of seconds, or an HTTP date in any of its three formats (RFC 9110, section 5.6.7). */

const TIME = String.raw`(?<time>\d\d:\d\d:\d\d)`;
/** `Sun Nov  6 08:49:37 1994`: UTC, although it names no zone. */
const ASCTIME = new RegExp(String.raw`^[a-z]{3} (?<month>[a-z]{3}) +(?<day>\d\d?) ${TIME} (?<year>\d{4})$`, 'i');
/** `Sun, 06 Nov 1994 08:49:37 GMT` and `Sunday, 06-Nov-94 08:49:37 GMT`. Some servers send an offset, or no zone. */
const DAY_FIRST = new RegExp(
  String.raw`^(?:[a-z]+, )?(?<day>\d\d?)[ -](?<month>[a-z]{3})[ -](?<year>\d{4}|\d\d) ${TIME}(?: (?<zone>\S+))?$`,
  'i',
);
/** Not an HTTP date, but some APIs send it. */
const RFC_3339 = new RegExp(String.raw`^\d{4}-\d\d-\d\d[T ]${TIME}(?:\.\d+)?(?<zone>Z|[+-]\d\d:?\d\d)?$`, 'i');

/** Returns the delay, 0 for a date in the past, or undefined if the header is absent or malformed. */
export function retryAfterMs(header: string | undefined, nowMs: number): number | undefined {
  const text = header?.trim() ?? '';
  const delayMs = /^\d+(?:\.\d+)?$/.test(text) ? Math.ceil(Number(text) * 1_000) : parseDate(text, nowMs) - nowMs;
  return Number.isNaN(delayMs) ? undefined : Math.min(Math.max(0, delayMs), Number.MAX_SAFE_INTEGER);
}

/** `Date.parse` is always given a zone, because it defaults to local time. */
function parseDate(text: string, nowMs: number): number {
  const timestamp = RFC_3339.exec(text)?.groups;
  if (timestamp !== undefined) return Date.parse(timestamp['zone'] === undefined ? `${text}Z` : text);
  const { day, month, year, time, zone = 'GMT' } = (DAY_FIRST.exec(text) ?? ASCTIME.exec(text))?.groups ?? {};
  if (year === undefined) return Number.NaN;
  return Date.parse(`${day} ${month} ${year.length === 2 ? fullYear(Number(year), nowMs) : year} ${time} ${zone}`);
}

/** A two-digit year is at most 50 years in the future. */
function fullYear(twoDigits: number, nowMs: number): number {
  const latest = new Date(nowMs).getUTCFullYear() + 50;
  return latest - ((latest - twoDigits) % 100);
}
