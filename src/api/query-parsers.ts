/** Parsers for single query values. Each has an `allowed` text that describes valid values in error messages. */

import type { Schema } from '../base/json/shape.ts';
import { DAY_MS, HOUR_MS } from '../base/time-units.ts';
import { MISSED_KINDS, type MissedKind } from '../jobs/fire.ts';
import { parseRunId } from '../jobs/ids.ts';
import { parseRate, RATE_SYNTAX, type Rate } from '../jobs/placement/rate-limit.ts';
import type { RunState } from '../jobs/run.ts';
import { ENQUEUE_DELAY_MS_MAX, RUN_KEY_BYTES_MAX } from '../jobs/runs/enqueue-options.ts';
import { isRunType, RUN_TYPE_SYNTAX } from '../jobs/runs/run-type.ts';
import { previousInstant } from '../jobs/schedule/next.ts';
import { parseSchedule } from '../jobs/schedule/schedule.ts';
import { parseDuration } from '../jobs/schedule/time/duration.ts';
import {
  endOfDay,
  isDate,
  readInstant,
  readInstantIn,
  readRelativeDate,
  type WallClock,
} from '../jobs/schedule/time/instant.ts';
import { parseDurationBetween, parseKeyword, parseKeywords, parseWholeNumber } from '../jobs/values/scalars.ts';
import type { AuditCursor } from './audit/list-audit.ts';
import { RUN_LISTS, type RunCursor } from './runs/run-cursor.ts';
import { RUN_STATES } from './runs/schemas.ts';

export interface QueryParser<Value> {
  readonly allowed: string;
  /** Returns undefined if the value is invalid. */
  readonly read: (text: string) => Value | undefined;
  /** Defaults to any string. */
  readonly schema?: Schema;
  /** A list is refused. Otherwise its first item is read. */
  readonly refusesLists?: true;
}

export const plain: QueryParser<string> = { allowed: 'text', read: (text) => text };
/** A time, duration or schedule that the handler parses, since it needs a time zone. */
export const timeText: QueryParser<string> = plain;
export const anyWord: QueryParser<string> = { ...plain, read: (text) => text.toLowerCase() };

export const wholeNumber: QueryParser<number> = {
  allowed: 'a whole number, at least 0',
  read: (text) => parseWholeNumber(text),
  schema: { type: 'integer', minimum: 0 },
};

/** A time without an offset is read in the zone of the given clock. */
export const absoluteTime: QueryParser<(clock: WallClock) => number> = {
  allowed: 'a time such as 2026-12-23 06:00 or 2026-12-23T06:00:00Z, or ms since 1970',
  read(text) {
    const atMs = wholeNumber.read(text) ?? readInstant(text) ?? undefined;
    return atMs === undefined ? undefined : ({ zone }) => wholeNumber.read(text) ?? readInstantIn(text, zone) ?? atMs;
  },
};

export const instant: QueryParser<(clock: WallClock) => number> = {
  allowed: 'a time such as 2026-12-23 06:00 or 2026-12-23T06:00:00Z, ms since 1970, or now, today or tomorrow 22:00',
  read: (text) => absoluteTime.read(text) ?? readRelativeDate(text),
};

/** An instant, or a relative past time such as `90m`, `03:00` or `yesterday`. */
export const past: QueryParser<(clock: WallClock) => number> = {
  allowed:
    'a time such as 2026-12-23 06:00 or 2026-12-23T06:00:00Z, ms since 1970, a duration ago such as 90m, the most recent ' +
    'time of day such as 03:00, or now, today, yesterday or yesterday 22:00',
  read(text) {
    const at = instant.read(text);
    if (at !== undefined) return at;
    const agoMs = parseDuration(text);
    if (agoMs !== undefined) return agoMs < 0 ? undefined : ({ nowMs }) => nowMs - agoMs;
    const match = TIME_OF_DAY.exec(text);
    if (match === null) return undefined;
    const [, hour, minute, second = '0'] = match;
    const daily = parseSchedule(`${second} ${minute} ${hour} * * *`);
    if (daily.type === 'fault') return undefined;
    return ({ nowMs, zone }) => previousInstant(daily.schedule, { zone, anchorMs: 0 }, nowMs) ?? nowMs;
  },
};

export const upcoming: QueryParser<(clock: WallClock) => number> = {
  allowed:
    'a time such as 2026-12-23 06:00 or 2026-12-23T06:00:00Z, ms since 1970, a duration from now such as 90m, or now, tomorrow or today 22:00',
  read(text) {
    const aheadMs = parseDuration(text);
    return instant.read(text) ?? (aheadMs === undefined ? undefined : ({ nowMs }) => nowMs + aheadMs);
  },
};

type TimeParser = QueryParser<(clock: WallClock) => number>;

/** For the end of a selection, where a date includes that day. */
export function endOf(parser: TimeParser): TimeParser {
  return {
    ...parser,
    read(text) {
      const at = parser.read(text);
      return at !== undefined && isDate(text) ? (clock) => endOfDay(at(clock), clock.zone) : at;
    },
  };
}

const TIME_OF_DAY = /^(\d{1,2}):(\d\d)(?::(\d\d))?$/;

export const yesOrNo = oneOf('true', 'false');

export function numberUpTo(high: number, low = 1): QueryParser<number> {
  const allowed = `a whole number from ${low} to ${high}`;
  return {
    allowed,
    read: (text) => parseWholeNumber(text, low, high),
    schema: { type: 'integer', minimum: low, maximum: high },
  };
}

export function oneOf<Word extends string>(...words: readonly Word[]): QueryParser<Word> {
  return {
    allowed: words.join(', '),
    read: (text) => parseKeyword(text, words),
    schema: { type: 'string', enum: words },
  };
}

export const durationUpToDay: QueryParser<number> = {
  allowed: 'a duration above 0s, at most 24h, such as 90s',
  read: (text) => parseDurationBetween(text, 1, DAY_MS),
};

/** The longest wait for a long poll. Many proxies time out after a minute of silence. */
const LONG_POLL_MAX_MS = 50_000;

export const shortWait: QueryParser<number> = {
  allowed: 'a duration above 0s, at most 50s; poll again to wait longer',
  read: (text) => parseDurationBetween(text, 1, LONG_POLL_MAX_MS),
};

/** A flag that is set by being present, as in Dkron. See `isPresent`. */
export const presence: QueryParser<string> = plain;

export const fireCursor: QueryParser<string> = {
  allowed: 'the `next` of an earlier response',
  read: (text) => (wholeNumber.read(text) === undefined ? undefined : text),
};

export const missedKinds: QueryParser<readonly MissedKind[]> = {
  allowed: `one or more of ${MISSED_KINDS.join(', ')}, separated by commas`,
  read: (text) => parseKeywords(text, MISSED_KINDS),
};

export const runStates: QueryParser<readonly RunState[]> = {
  allowed: `one or more of ${RUN_STATES.join(', ')}, separated by commas`,
  read: (text) => parseKeywords(text, RUN_STATES),
};

export const runId: QueryParser<string> = {
  allowed: 'the id of a run',
  read: (text) => (parseRunId(text) === undefined ? undefined : text),
};

export const runCursor: QueryParser<RunCursor> = {
  allowed: 'the `next` of an earlier response',
  read(text) {
    const [list, at = '', run = '', ...others] = text.split('.');
    const known = RUN_LISTS.find((name) => name === list);
    if (known === undefined || !/^[0-9]{15}[\w-]{0,300}$/.test(at) || others.length > 0) return undefined;
    if (known === 'ended' && at.length > 15) return undefined;
    // The index of delayed runs also holds deduplication keys and batches, so the cursor may not be a run ID.
    const isValid = known === 'delayed' ? /^[0-9a-z-]{2,80}$/.test(run) : parseRunId(run) !== undefined;
    return isValid ? { list: known, at, run } : undefined;
  },
};

export const auditCursor: QueryParser<AuditCursor> = {
  allowed: 'the `next` of an earlier response',
  read(text) {
    const [change, run, refusal, ...others] = text.split('.').map((number) => wholeNumber.read(number));
    if (change === undefined || run === undefined || refusal === undefined || others.length > 0) return undefined;
    return { change, run, refusal };
  },
};

export function writeAuditCursor({ change, run, refusal }: AuditCursor): string {
  return [change, run, refusal].join('.');
}

/** The ID of a run's final event. */
export const LOGS_END = 'end';
export type LogOffsets = ReadonlyMap<string, number | 'end'>;

/** Parses how far the client has read each attempt's output, as `target-attempt:offset`: `0-1:512,1-1:end`. */
export const logOffsets: QueryParser<LogOffsets | typeof LOGS_END> = {
  allowed: 'the id of an event, such as 0-1:512',
  read(text) {
    if (text === LOGS_END) return LOGS_END;
    const places = text.split(',').map((place) => /^([0-9]{1,10}-[0-9]{1,10}):([0-9]{1,15}|end)$/.exec(place));
    if (places.includes(null)) return undefined;
    return new Map(places.map((match) => [match?.[1] ?? '', match?.[2] === 'end' ? 'end' : Number(match?.[2])]));
  },
};

const TARGETS_MAX = 1_000;
const targets = numberUpTo(TARGETS_MAX);

export const targetsOrAll: QueryParser<number | 'all'> = {
  allowed: `all, or 1 to ${TARGETS_MAX}`,
  read: (text) => (text.toLowerCase() === 'all' ? 'all' : targets.read(text)),
};

export const upToYears: QueryParser<number> = {
  allowed: 'a duration of at most ten years, such as 10m or 30d',
  read: (text) => parseDurationBetween(text, -Infinity, ENQUEUE_DELAY_MS_MAX),
};

export const positiveUpToYears: QueryParser<number> = {
  allowed: 'a duration above 0s, at most ten years, such as 90s',
  read: (text) => parseDurationBetween(text, 1, ENQUEUE_DELAY_MS_MAX),
};

export const runKey: QueryParser<string> = {
  allowed: `a string of at most ${RUN_KEY_BYTES_MAX} bytes`,
  read: (text) => (Buffer.byteLength(text) <= RUN_KEY_BYTES_MAX ? text : undefined),
};

export const runType: QueryParser<string> = {
  allowed: RUN_TYPE_SYNTAX,
  refusesLists: true,
  read: (text) => (isRunType(text) ? text : undefined),
};

/** Null means no rate limit. */
export const rate: QueryParser<Rate | null> = {
  allowed: `${RATE_SYNTAX}, or none`,
  read: (text) => (text.trim().toLowerCase() === 'none' ? null : parseRate(text)),
};

export const longDuration: QueryParser<number> = {
  allowed: 'a duration such as 90d or 9600h, at least 1h',
  read: (text) => parseDurationBetween(text, HOUR_MS),
};
