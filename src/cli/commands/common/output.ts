/** Formats tables, times, durations and job output for the terminal. */
import { stripVTControlCharacters } from 'node:util';
import type { FieldChange } from '../../../api/common-schemas.ts';
import { shorten } from '../../../api/json.ts';
import { CodedError } from '../../../base/errors.ts';
import type { ClientReply } from '../../../client/client.ts';
import { ATTRIBUTE_NAMES, type WithAttributes } from '../../../jobs/runs/run-attributes.ts';
import { writeInstant, writeInstantIn } from '../../../jobs/schedule/time/instant.ts';
import { builtInTable } from '../../../jobs/schedule/time/intl-zones.ts';
import { offsetAt, UTC } from '../../../jobs/schedule/time/zone.ts';
import { readStaleness } from '../../../jobs/staleness.ts';
import { padToWidth, widthOf } from './display-width.ts';
import { answerOf, cellText, type Session } from './session.ts';

/** Like `table`, with one row for each item. Each attribute that an item has gets a column after the column `after`. */
export function tableWithAttributes(
  items: readonly WithAttributes[],
  after: string,
  ...[header, rows, empty]: Parameters<typeof table>
): string {
  const names = ATTRIBUTE_NAMES.filter((name) => items.some((item) => item[name] !== undefined));
  const column = header.indexOf(after) + 1;
  const wideRows = rows.map((row, index) =>
    row.toSpliced(column, 0, ...names.map((name) => items[index]?.[name] ?? '-')),
  );
  return table(header.toSpliced(column, 0, ...names.map((name) => name.toUpperCase())), wideRows, empty);
}

/** Formats aligned columns under a header, or returns the text `empty` if there are no rows. */
export function table(header: readonly string[], rows: readonly (readonly string[])[], empty: string): string {
  if (rows.length === 0) return `${empty}\n`;
  const lines = [header, ...rows].map((row) => row.map(oneLine));
  const widths = header.map((_, column) => Math.max(...lines.map((line) => widthOf(line[column] ?? ''))));
  const padded = lines.map((line) =>
    line
      .map((cell, column) => padToWidth(cell, widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
  return `${padded.join('\n')}\n`;
}

/** Formats a time as `in 1m 30s (2026-11-25T12:02:00Z)`, or `-` for never. For `zone`, see `formatTime`. */
export function relativeTime(instant: unknown, nowMs: number, zone?: string): string {
  if (typeof instant !== 'string' || instant.startsWith('0001-')) return '-';
  const ms = Date.parse(instant);
  if (Number.isNaN(ms)) return instant;
  const distance = duration(Math.abs(ms - nowMs));
  const relative = Math.abs(ms - nowMs) < 1_000 ? 'now' : ms > nowMs ? `in ${distance}` : `${distance} ago`;
  const time = formatTime(Math.floor(ms / 1_000) * 1_000, zone);
  return `${relative} (${time})`;
}

/** Formats a duration with its two largest units, such as `1h 5m`. */
export function duration(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)}ms`;
  if (ms < 10_000) return `${(Math.floor(ms / 100) / 10).toString()}s`;
  const seconds = Math.floor(ms / 1_000);
  const units: readonly (readonly [string, number])[] = [
    ['d', Math.floor(seconds / 86_400)],
    ['h', Math.floor(seconds / 3_600) % 24],
    ['m', Math.floor(seconds / 60) % 60],
    ['s', seconds % 60],
  ];
  const first = units.findIndex(([, count]) => count > 0);
  return units
    .slice(first, first + 2)
    .filter(([, count]) => count > 0)
    .map(([unit, count]) => `${count}${unit}`)
    .join(' ');
}

export function outputText(parts: readonly { readonly node: string; readonly output: string }[]): string {
  if (parts.length === 1) return withNewline(parts[0]?.output ?? '');
  const width = Math.max(0, ...parts.map((part) => widthOf(part.node)));
  return parts
    .flatMap(({ node, output }) => {
      if (output === '') return [];
      const lines = output.replace(/\n$/, '').split('\n');
      const prefix = padToWidth(node, width);
      return lines.map((line) => `${prefix} | ${line}\n`);
    })
    .join('');
}

function withNewline(text: string): string {
  return text === '' || text.endsWith('\n') ? text : `${text}\n`;
}

/** Strips control characters, so that user-supplied text cannot manipulate the terminal. */
export function oneLine(text: string): string {
  return stripVTControlCharacters(text).replace(/\p{Cc}/gu, ' ');
}

/**
 * Formats a time as RFC 3339 with an offset, which every command accepts as one argument. Pass the job's zone for
 * output about one job; the default is the local zone.
 */
export function formatTime(instantMs: number, zone?: string): string {
  const offsetMs = zone === undefined ? -60_000 * new Date(instantMs).getTimezoneOffset() : offsetIn(zone, instantMs);
  if (offsetMs === 0) return writeInstant(instantMs);
  return writeInstantIn(instantMs, { zone: '', transitionsMs: [], offsetsMs: [offsetMs] });
}

/** Returns a caveat to print last if the server's data is stale, so that "no failures" does not mislead; else ''. */
export function staleCaveat({ header }: ClientReply, zone?: string): string {
  const staleness = readStaleness(header);
  if (staleness === null) return '';
  const period = staleness.asOfMs === null ? 'recently' : `after ${formatTime(staleness.asOfMs, zone)}`;
  return `this server does not know what happened ${period}: runs may have failed or been missed\n`;
}

/** Fetches a job's time zone for `formatTime`. Returns undefined on failure; times are then shown in the local zone. */
export async function zoneOfJob({ ask }: Pick<Session, 'ask'>, name: string): Promise<string | undefined> {
  const reply = await ask({ operation: 'get', name }).catch(() => undefined);
  return reply && answerOf(reply).zone;
}

/** Validates a time flag. The server would read `--since 24` as milliseconds since 1970. */
export function pastTime(flag: string, text: string): string {
  requireUnit(flag, text);
  return text;
}

/** Rejects a small number without a unit, which is ambiguous. */
export function requireUnit(flag: string, text: string): void {
  if (!/^[1-9][0-9]{0,4}$/.test(text)) return;
  throw new CodedError('invalid', `${flag} ${text}: has no unit; write ${text}s, ${text}m or ${text}h`);
}

/** Uses UTC for a zone that only the server knows. */
function offsetIn(zone: string, instantMs: number): number {
  return offsetAt(builtInTable(zone) ?? UTC, instantMs);
}

const VALUE_MAX = 60;

/** Formats changes on one line: `schedule: @hourly -> @daily, retries: 3`. */
export function changesText(changes: readonly FieldChange[] = []): string {
  return changes.map(changeText).join(', ');
}

function changeText({ field, before, after, secret }: FieldChange): string {
  if (secret === true) return `${field} (not shown)`;
  // The server no longer has the old and new values, only the name of the changed field.
  if (before === null && after === null) return field;
  if (before === null) return `${field}: ${shown(after)}`;
  return `${field}: ${shown(before)} -> ${after === null ? 'nothing' : shown(after)}`;
}

function shown(value: unknown): string {
  return shorten(cellText(value), VALUE_MAX);
}

const NAMES_SHOWN_MAX = 5;

/** Lists the first few names, and counts the rest. */
export function namesText(names: readonly string[], shownMax = NAMES_SHOWN_MAX): string {
  const more = names.length > shownMax ? ` and ${names.length - shownMax} more` : '';
  return `${names.slice(0, shownMax).join(', ')}${more}`;
}
