/**
 * Converts between job field values and input text. Unparsable text is kept as typed, for the server to reject, so that
 * no input is lost.
 */
import { toGoDuration } from '../../src/jobs/schedule/time/duration.ts';
import { parseExactly } from './exact-json.ts';
import { instantOf, offsetOf } from './time.ts';

export interface Format {
  /** Returns undefined to remove the field. */
  readonly read: (text: string) => unknown;
  readonly write: (value: unknown) => string;
  /** Explains why `read` could not parse the text, more precisely than the server can. */
  readonly explain?: (text: string) => { readonly message: string; readonly allowed: string } | undefined;
  readonly lines?: number;
}

export const LINE: Format = { read: (text) => text.trim() || undefined, write: plain };
export const TEXT: Format = { read: (text) => (text === '' ? undefined : text), write: plain };

/** Accepts thousands separators and lower-cases keywords such as `ALL`. */
export const NUMBER: Format = {
  read(text) {
    const word = text.trim();
    const digits = THOUSANDS.test(word) ? word.replace(/\D/g, '') : word;
    return /^[0-9]{1,15}$/.test(digits) ? Number(digits) : word.toLowerCase() || undefined;
  },
  write: plain,
};

const THOUSANDS = /^[0-9]{1,3}([,'’ _\u00a0\u202f][0-9]{3})+$/;

/** Reads `5 minutes` as `5m`, and `1 day` as `24h`. */
export const DURATION: Format = { read: (text) => readDuration(text) || undefined, write: plain };

/** Reads `512 MiB` as `512MB`. */
export const SIZE: Format = {
  read: (text) =>
    text
      .trim()
      .replace(/^([0-9.]+) ?([kmgt])i?b?$/i, '$1$2B')
      .toUpperCase() || undefined,
  write: plain,
};

export const JSON_TEXT: Format = {
  read: (text) => (text.trim() === '' ? undefined : parsedOr(text, text)),
  write: (value) =>
    typeof value === 'string' && parsedOr(value, undefined) === undefined ? value : JSON.stringify(value),
  lines: 2,
};

/** A local date and time in `zone`. Text with an explicit offset keeps it. */
export function timeIn(zone: string): Format {
  return {
    read(text) {
      const [, day, time = '00:00', seconds = ''] = LOCAL.exec(text.trim()) ?? [];
      const atMs = instantOf(`${day}T${time.padStart(5, '0')}${seconds}`, zone);
      return Number.isNaN(atMs) ? text.trim() || undefined : writeInstant(atMs);
    },
    write(value) {
      const atMs = typeof value === 'string' && /(Z|[+-]\d\d:\d\d)$/i.test(value) ? Date.parse(value) : Number.NaN;
      if (Number.isNaN(atMs) || atMs % 1_000 !== 0) return plain(value);
      const local = new Date(atMs + offsetOf(atMs, zone)).toISOString().slice(0, 19).replace('T', ' ');
      return local.replace(/:00$/, '');
    },
  };
}

const LOCAL = /^(\d{4}-\d\d-\d\d)(?:[T ]+(\d{1,2}:\d\d)(:\d\d)?)?$/i;

export function writeInstant(atMs: number): string {
  return new Date(atMs).toISOString().replace('.000Z', 'Z');
}

/** Converts to Go's duration syntax. Unparsable text is only trimmed. */
export function readDuration(text: string): string {
  return toGoDuration(text) ?? text.trim();
}

function plain(value: unknown): string {
  if (value === undefined || value === null) return '';
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function parsedOr(text: string, other: unknown): unknown {
  try {
    return parseExactly(text);
  } catch {
    return other;
  }
}
