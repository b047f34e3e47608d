/** Schedules in words are translated where they enter, so that only expressions are stored. */
import type { ValidationError } from '../../base/errors.ts';
import { withoutComments } from './cron/crontab-mistakes.ts';
import { SCHEDULE_LENGTH_MAX } from './cron/parse-cron.ts';
import { truncateInput } from './cron/parse-field.ts';
import { systemdMistake } from './cron/systemd-calendar.ts';
import { describeSchedule } from './describe-schedule.ts';
import { looksLikeWords, parseSchedule } from './schedule.ts';
import type { Zones } from './time/zone.ts';
import { type Phrase, readPhrase } from './words/phrase.ts';

type ZoneNames = Pick<Zones, 'names'>;

/** Returns the expression for a phrase that is understood, and any other text unchanged. */
export function toExpression(text: string, zones: ZoneNames): string {
  const phrase = readWords(text, zones);
  return phrase?.type === 'expression' ? phrase.expression : text;
}

/** Like `toExpression`, for callers to whom the time zone does not matter. */
export function toZonelessExpression(text: string): string {
  const phrase = phraseOf(text);
  return phrase?.type === 'expression' ? phrase.expression : text;
}

/** The question or error for a phrase that is not understood. */
export function wordsError(text: string, zones: ZoneNames): ValidationError | undefined {
  const phrase = readWords(text, zones);
  if (phrase?.type === 'expression' || parseSchedule(text).type === 'schedule') return undefined;
  const mistake = systemdMistake(text) ?? phrase ?? symbolMistake(text, zones);
  return (
    mistake && {
      field: 'schedule',
      value: truncateInput(text, 300),
      allowed: mistake.allowed,
      message: mistake.message,
    }
  );
}

/** A text with a symbol of expressions is never read as words, but may have been meant as words. */
function symbolMistake(text: string, zones: ZoneNames): Pick<ValidationError, 'allowed' | 'message'> | undefined {
  const symbol = /[@=?#~]/.exec(text)?.[0];
  if (symbol === undefined || text.length > SCHEDULE_LENGTH_MAX) return undefined;
  const message = `a schedule in words cannot contain '${symbol}'`;
  const [, zone = '', rest = ''] = /^(?:(?:CRON_)?TZ=(\S+)\s+)?(.*)$/is.exec(text.trim()) ?? [];
  const words = `${withoutComments(rest)
    .replace(/^@/, '')
    .replace(/\s*@\s*/g, ' at ')
    .trim()} ${zone}`.trim();
  const meant = readWords(words, zones);
  // The parser explains mistakes in `@every` and `@at` better.
  if (
    meant?.type === 'expression' &&
    !meant.expression.includes('@') &&
    parseSchedule(meant.expression).type === 'schedule'
  )
    return { message, allowed: `a schedule such as '${words}'` };
  // So it does for descriptors, and for the variables and comments of a crontab.
  if (/^(?:[@#]|\w+\s*=)/.test(text.trim()) || !looksLikeWords(text)) return undefined;
  return { message, allowed: "words such as 'weekdays at 9:00', or a cron expression" };
}

/** Tells the user how a phrase was understood. Empty if `given` is not a phrase. */
export function wordsNotes(given: unknown, stored: string): readonly string[] {
  if (typeof given !== 'string' || given === stored || phraseOf(given) === undefined) return [];
  const parsed = parseSchedule(stored);
  if (parsed.type === 'fault') return [];
  const { schedule } = parsed;
  const lacksStart = schedule.type === 'cron' && schedule.lines.some(({ cycle }) => cycle && !('firstDay' in cycle));
  const start = lacksStart ? "; to choose its first day, add a date, as in 'from 2030-01-07'" : '';
  return [
    `the schedule is understood as '${stored.replaceAll('\n', "' and '")}': ${describeSchedule(schedule)}${start}`,
  ];
}

/** A short description for lists, with the time zone if it matters. Empty if there is no valid schedule. */
export function scheduleInWords(job: {
  readonly name: string;
  readonly schedule: string;
  readonly zone?: string;
}): string {
  const parsed = parseSchedule(job.schedule, job.name);
  if (parsed.type === 'fault') return '';
  const { schedule } = parsed;
  const words = descriptions.get(schedule) ?? describeSchedule(schedule, { isBrief: true });
  descriptions.set(schedule, words);
  return schedule.type === 'cron' && job.zone ? `${words} (${job.zone})` : words;
}

/** Describing a schedule enumerates the times of a day, and the jobs of a list share a few schedules. */
const descriptions = new WeakMap<object, string>();

/** A valid expression is never read as words. */
function phraseOf(text: string): Phrase | undefined {
  return parseSchedule(text).type === 'schedule' ? undefined : readPhrase(text);
}

function readWords(text: string, zones: ZoneNames): Phrase | undefined {
  const phrase = phraseOf(text);
  if (phrase?.type !== 'expression' || phrase.zone === undefined) return phrase;
  const zone = findZone(phrase.zone, text, zones);
  if (zone !== undefined) return { type: 'expression', expression: `TZ=${zone} ${phrase.expression}` };
  const allowed = "a zone or its city, such as 'Europe/Berlin' or 'New York time'";
  return { type: 'unclear', message: `which time zone is '${phrase.zone}'?`, allowed };
}

const CITY = /^(?:Africa|America|Asia|Atlantic|Australia|Europe|Indian|Pacific)\/(?:.*\/)?(.+)$/;

function findZone(words: string, text: string, { names }: ZoneNames): string | undefined {
  if (words === 'utc') return 'UTC';
  // The names omit some aliases, so a full name is left to the validation of the expression.
  if (words.includes('/')) return [...names, ...text.split(/[\s(),.]/)].find((name) => name.toLowerCase() === words);
  const found = names.filter((name) => CITY.exec(name)?.[1]?.toLowerCase() === words.replaceAll(' ', '_'));
  return found.length === 1 ? found[0] : undefined;
}
