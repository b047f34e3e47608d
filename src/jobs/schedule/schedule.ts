/** Parses the `schedule` field of a job. `next.ts` computes the times of a parsed schedule. */
import type { ValidationError } from '../../base/errors.ts';
import type { Job } from '../job.ts';
import type { Cron } from './cron/cron.ts';
import { crontabMistake, withoutComments } from './cron/crontab-mistakes.ts';
import { splitCycle, withCycle } from './cron/day-cycle.ts';
import type { CronList } from './cron/match-list.ts';
import { parseCron, SCHEDULE_LENGTH_MAX } from './cron/parse-cron.ts';
import { truncateInput } from './cron/parse-field.ts';
import { parseStoredDuration, toGoDuration } from './time/duration.ts';
import { parseInstant, readInstant } from './time/instant.ts';

export type Schedule =
  | { readonly type: 'manual' /** `@reboot`. */; readonly isOnBoot?: true }
  /** Starts at `firstMs`, or else counts from the job's anchor. The interval is a whole number of seconds, at least one. */
  | { readonly type: 'every'; readonly intervalMs: number; readonly firstMs?: number }
  | { readonly type: 'at'; readonly atMs: number }
  /** A cron expression, or a descriptor such as `@hourly`. `zone` is from the `TZ=` or `CRON_TZ=` prefix, or null. */
  | { readonly type: 'cron'; readonly lines: CronList; readonly zone: string | null };

export type ParsedSchedule =
  | { readonly type: 'schedule'; readonly schedule: Schedule }
  | { readonly type: 'fault'; readonly fault: ValidationError };

/** A cache, since most jobs share a few schedules. It is cleared when full. */
const parsedTexts = new Map<string, ParsedSchedule>();
const PARSED_TEXTS_MAX = 4_096;

/** Never throws. `name` is the job name. The caller must check that the zone in a `TZ=` prefix exists. */
export function parseSchedule(text: string, name = ''): ParsedSchedule {
  const key = dependsOnName(text) ? `${name} ${text}` : text;
  const known = parsedTexts.get(key);
  if (known !== undefined) return known;
  const parsed = withCrontabAdvice(text, parseText(text, name));
  if (text.length > SCHEDULE_LENGTH_MAX) return parsed;
  if (parsedTexts.size >= PARSED_TEXTS_MAX) parsedTexts.clear();
  parsedTexts.set(key, parsed);
  return parsed;
}

/** Whether the text has a cycle of days or weeks. */
export function hasDayCycle(text: string): boolean {
  const parsed = parseSchedule(text);
  return parsed.type === 'schedule' && 'lines' in parsed.schedule && parsed.schedule.lines.some(({ cycle }) => cycle);
}

/** The interval of an `@every` without `from`. */
export function unanchoredIntervalMs(text: string): number | undefined {
  const parsed = parseSchedule(text);
  if (parsed.type !== 'schedule' || parsed.schedule.type !== 'every') return undefined;
  return parsed.schedule.firstMs === undefined ? parsed.schedule.intervalMs : undefined;
}

/** Whether the schedule uses `H` or `~`, whose values are derived from the job name. */
export function dependsOnName(text: string): boolean {
  return /~|(?<![a-z\d])H(?![a-z])/i.test(text);
}

/** Whether the text uses syntax beyond that of classic cron, such as comments, several lines, a year, `L` or `H`. */
export function usesExtendedSyntax(text: string): boolean {
  if (withoutComments(text) !== text) return true;
  const line = text.trim().replace(/^(?:CRON_)?TZ=\S+\s+/i, '');
  if (line.startsWith('@') && !line.includes('\n')) return /^@reboot$/i.test(line);
  // The classic syntax has at most six fields, and letters only in month and weekday names.
  return line.split(/\s+/).length > 6 || /[a-z#+~]/i.test(line.replace(NAMES, ''));
}

const NAMES = /jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec|sun|mon|tue|wed|thu|fri|sat/gi;

/** Most invalid schedules were pasted from a crontab, so give a more specific error for those. */
function withCrontabAdvice(text: string, parsed: ParsedSchedule): ParsedSchedule {
  if (parsed.type === 'schedule' || text.trim() === '' || text.length > SCHEDULE_LENGTH_MAX) return parsed;
  const mistake = crontabMistake(text.trim(), (other) => parseText(other, '').type === 'schedule');
  return mistake === undefined ? parsed : invalid(text, mistake.allowed, mistake.message);
}

interface ParseContext {
  readonly whole: string;
  readonly name: string;
  readonly zone: string | null;
}

function parseText(text: string, name: string): ParsedSchedule {
  if (text.length > SCHEDULE_LENGTH_MAX) {
    const allowed = `at most ${SCHEDULE_LENGTH_MAX} characters`;
    return invalid(text, allowed, `the text has ${text.length} characters`);
  }
  const trimmed = withoutComments(text).trim();
  if (trimmed === '') return invalid(text, SCHEDULE_SYNTAX, 'a schedule must not be empty');

  const prefix = PREFIX.exec(trimmed);
  if (prefix === null) return parseLines({ whole: text, name, zone: null }, trimmed);
  const [, variable, zone, rest = ''] = prefix as unknown as [string, string, string, string | undefined];
  if (zone === '') return invalid(text, 'a zone, such as TZ=Europe/Berlin', `no zone follows ${variable}=`);
  if (rest.trim() === '') {
    return invalid(text, 'a cron line or descriptor after the zone', `nothing follows ${variable}=${zone}`);
  }
  return parseLines({ whole: text, name, zone }, rest.trim());
}

const PREFIX = /^(TZ|CRON_TZ)=(\S*)(?:\s+(.*))?$/is;

/** Parses either one schedule, which may span several lines, or one cron expression per line. */
function parseLines(context: ParseContext, text: string): ParsedSchedule {
  const whole = parseBare(context, text);
  const written = text.split(/\r\n|\n|\r/).map((line) => line.trim());
  if (whole.type === 'schedule' || written.filter((line) => line !== '').length < 2) return whole;
  const lines = new Map<string, Cron>();
  for (const [index, line] of written.entries()) {
    if (line === '') continue;
    const invalidLine = (allowed: string, message: string) =>
      invalid(context.whole, allowed, `line ${index + 1}: ${message}`);
    const [, , zone = context.zone, own = line] = PREFIX.exec(line) ?? [];
    if (zone !== context.zone) return invalidLine('one zone, in front of the first line', 'all lines share one zone');
    const parsed = parseBare(context, own);
    if (parsed.type === 'fault') return invalidLine(parsed.fault.allowed, parsed.fault.message);
    if (parsed.schedule.type !== 'cron') {
      return invalidLine(
        'several cron lines, which can name a year, or this line alone',
        `'${truncateInput(line, 200)}' is not a cron expression`,
      );
    }
    for (const cronLine of parsed.schedule.lines) lines.set(cronLine.text, cronLine);
    if (lines.size > LINES_MAX) return invalid(context.whole, `at most ${LINES_MAX} lines`, 'has more lines');
  }
  return {
    type: 'schedule',
    schedule: { type: 'cron', lines: [...lines.values()] as unknown as CronList, zone: context.zone },
  };
}

const LINES_MAX = 50;

const SCHEDULE_SYNTAX =
  'cron lines of 5 to 7 fields, @every <duration>, @at <RFC 3339>, @yearly, @monthly, @weekly, @daily, @hourly, ' +
  '@minutely, @reboot or @manually';

export const DESCRIPTORS: ReadonlyMap<string, string> = new Map([
  ['@yearly', '0 0 0 1 1 *'],
  ['@annually', '0 0 0 1 1 *'],
  ['@monthly', '0 0 0 1 * *'],
  ['@weekly', '0 0 0 * * 0'],
  ['@daily', '0 0 0 * * *'],
  ['@midnight', '0 0 0 * * *'],
  ['@hourly', '0 0 * * * *'],
  ['@minutely', '0 * * * * *'],
]);

function parseBare(context: ParseContext, text: string): ParsedSchedule {
  const { whole, zone } = context;
  if (!text.startsWith('@')) return parseLine(context, text);
  const space = text.search(/\s/);
  const name = (space < 0 ? text : text.slice(0, space)).toLowerCase();
  const argument = space < 0 ? '' : text.slice(space).trim();

  const line = DESCRIPTORS.get(name);
  if (line !== undefined) {
    if (argument !== '') return invalid(whole, `${name} alone`, `nothing may follow ${name}`);
    return parseLine(context, line);
  }
  if (zone !== null && ZONELESS.has(name)) {
    return invalid(whole, 'a zone before a cron line or descriptor only', `a time zone has no effect on ${name}`);
  }
  switch (name) {
    case '@manually':
      if (argument !== '') return invalid(whole, '@manually alone', 'nothing may follow @manually');
      return { type: 'schedule', schedule: { type: 'manual' } };
    case '@reboot':
      if (argument !== '') return invalid(whole, '@reboot alone', 'nothing may follow @reboot');
      return { type: 'schedule', schedule: { type: 'manual', isOnBoot: true } };
    case '@every':
      return parseEvery(whole, argument);
    case '@at':
      return parseAt(whole, argument);
    case '@after': {
      const after = readDkronAfter(text);
      if (after !== undefined) return parseText(after.schedule, '');
      return invalid(whole, '@after <RFC 3339> <ISO 8601, such as <PT2H>', 'a time and a duration must follow @after');
    }
    default:
      return invalid(whole, SCHEDULE_SYNTAX, `'${name.slice(0, 40)}' is not a schedule`);
  }
}

/** `@every` may follow a zone, as in Dkron, although the zone has no effect. */
const ZONELESS: ReadonlySet<string> = new Set(['@at', '@manually', '@reboot']);

function parseLine({ whole, name, zone }: ParseContext, text: string): ParsedSchedule {
  const [fields, cycle] = splitCycle(text);
  const parsed = parseCron(fields, name);
  if (parsed.type === 'fault') {
    return (
      suggestDescriptor(whole, text) ?? { type: 'fault', fault: { ...parsed.fault, value: truncateInput(whole, 200) } }
    );
  }
  const line = cycle === undefined ? parsed.line : withCycle(parsed.line, cycle);
  if (typeof line === 'string') return invalid(whole, CYCLE_SYNTAX, line);
  return { type: 'schedule', schedule: { type: 'cron', lines: [line], zone } };
}

const CYCLE_SYNTAX = "a schedule such as '0 7 * * * every 3 days' or '0 9 * * 1 every 2 weeks from 2030-01-07'";

/** Recognises input such as `5m`, `every 5m` and `hourly`, which only lacks its `@` descriptor. */
function suggestDescriptor(whole: string, text: string): ParsedSchedule | undefined {
  const time = text.replace(/^at\s+/i, '');
  if (readInstant(time) !== undefined) return invalid(whole, `@at ${time}`, 'a single time must start with @at');
  const interval = text.replace(/^every\s+/i, '');
  const intervalMs = parseStoredDuration(interval);
  if (intervalMs !== undefined && intervalMs >= 1_000 && intervalMs % 1_000 === 0) {
    return invalid(whole, `@every ${interval}`, 'an interval must start with @every');
  }
  if (!/^[a-z]+(\s+\S+){0,3}$/i.test(text) && !looksLikeWords(text)) return undefined;
  const descriptor = `@${text.toLowerCase()}`;
  if (DESCRIPTORS.has(descriptor)) return invalid(whole, descriptor, 'a descriptor must start with @');
  return invalid(whole, `${SCHEDULE_SYNTAX}; or words such as 'weekdays at 9:00'`, 'is not a schedule');
}

/** A cron expression has a star, or at least no word among its first three fields. */
export function looksLikeWords(text: string): boolean {
  return !text.includes('*') && /[a-z]{3}|\d[ap]m/i.test(text.trim().split(/\s+/, 3).join(' '));
}

function parseEvery(whole: string, text: string): ParsedSchedule {
  const [, argument = text, from] = /^(.*?)\s+from\b\s*(.*)$/is.exec(text) ?? [];
  const allowed =
    "@every with a duration of at least 1s in whole seconds, such as 90s, 2m or 1h30m, and optionally a start, as in @every 36h from 2030-01-04T09:00; for days or weeks at a local time, words such as 'every 2 weeks on Monday at 9:00'";
  const intervalMs = parseStoredDuration(argument);
  if (intervalMs === undefined && toGoDuration(argument) !== undefined)
    return invalid(whole, allowed, 'the interval must be at most 292 years');
  if (intervalMs === undefined) return invalid(whole, allowed, `'${argument.slice(0, 40)}' is not a duration`);
  if (intervalMs < 1_000) return invalid(whole, allowed, 'the interval must be at least 1s');
  if (intervalMs % 1_000 !== 0) return invalid(whole, allowed, 'the interval must be whole seconds');
  if (from === undefined) return { type: 'schedule', schedule: { type: 'every', intervalMs } };
  const firstMs = parseInstant(from);
  if (firstMs === undefined || firstMs % 1_000 !== 0) {
    const example = 'a date and a time in whole seconds, such as @every 36h from 2030-01-04T09:00';
    return invalid(whole, example, `'${from.slice(0, 40)}' is not a valid first time`);
  }
  return { type: 'schedule', schedule: { type: 'every', intervalMs, firstMs } };
}

function parseAt(whole: string, argument: string): ParsedSchedule {
  const atMs = parseInstant(argument);
  if (atMs === undefined) {
    const allowed =
      '@at with a date and a time, such as 2030-01-31T09:30 on the clock of the job or 2030-01-31T09:30:00+01:00';
    return invalid(whole, allowed, `'${argument.slice(0, 40)}' is not a time`);
  }
  return { type: 'schedule', schedule: { type: 'at', atMs } };
}

/** Truncates the value, because validation errors are shown to users and logged. */
function invalid(value: string, allowed: string, message: string): ParsedSchedule {
  return { type: 'fault', fault: { field: 'schedule', value: truncateInput(value, 200), allowed, message } };
}

/** Converts Dkron's `@after <time> <grace period>` to `@at` with `catch_up`. Returns undefined for any other text. */
export function readDkronAfter(schedule: string): Pick<Job, 'schedule' | 'catchUp' | 'catchUpWithinMs'> | undefined {
  const [, time = '', grace = ''] = /^\s*@after\s+(\S+)\s+<?(\S+)\s*$/i.exec(schedule) ?? [];
  const catchUpWithinMs = readPeriod(grace);
  if (parseInstant(time) === undefined || catchUpWithinMs === undefined) return undefined;
  const late = catchUpWithinMs > 0 ? ({ catchUp: 'all', catchUpWithinMs } as const) : LATE_NEVER;
  return { schedule: `@at ${time}`, ...late };
}

const LATE_NEVER = { catchUp: 'none', catchUpWithinMs: null } as const;

/** Parses an ISO 8601 duration such as `PT2H` into milliseconds. */
function readPeriod(text: string): number | undefined {
  const [found, ...numbers] =
    /^P(?=\d|T\d)(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$/i.exec(text) ?? [];
  if (found === undefined) return undefined;
  const units = [604_800_000, 86_400_000, 3_600_000, 60_000, 1_000];
  return numbers.reduce((total, number, place) => total + Number(number ?? 0) * (units[place] ?? 0), 0);
}
