/** Recognises the calendar expression of a systemd timer, so that the validation error can give its cron expression. */
import type { CrontabMistake } from './crontab-mistakes.ts';
import { parseCron } from './parse-cron.ts';

const SETTING = /^OnCalendar\s*=\s*/i;
const WEEKDAY = '(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*';
const WEEKDAYS = `${WEEKDAY}(?:(?:,|\\.\\.|-)${WEEKDAY})*,?`;
const VALUE = '[\\d*][\\d*,./]*';
/** As in `Mon..Fri 2030-*-01 04:45:00 Europe/Berlin`. Every part is optional. */
const CALENDAR = new RegExp(
  `^(?:(?<weekdays>${WEEKDAYS}) )?(?:(?:(?<year>${VALUE})-)?(?<month>${VALUE})(?<separator>[-~])(?<day>${VALUE}) )?` +
    `(?:(?<hour>${VALUE}):(?<minute>${VALUE})(?::(?<second>${VALUE}))? )?(?:(?<zone>UTC|[a-z]+/\\S+) )?$`,
  'i',
);
/** Longer texts are not examined. */
const LENGTH_MAX = 200;

/** Diagnoses a text that is not a schedule. Returns undefined if it does not look like a calendar expression. */
export function systemdMistake(text: string): CrontabMistake | undefined {
  if (text.length > LENGTH_MAX) return undefined;
  const value = text.trim().replace(SETTING, '').replace(/\s+/g, ' ');
  const parts = CALENDAR.exec(`${value} `)?.groups;
  if (!SETTING.test(text.trim()) && (parts === undefined || !/\*|\.\./.test(value))) return undefined;
  const cron = parts === undefined ? SHORTHANDS.get(value.toLowerCase()) : toCron(parts);
  return {
    message: "is in the syntax of systemd's OnCalendar, which is not supported",
    allowed:
      cron === undefined
        ? "words such as 'weekdays at 9:00', or a cron expression"
        : `a cron expression with the same times, such as '${cron}'`,
  };
}

const SHORTHANDS: ReadonlyMap<string, string> = new Map([
  ['minutely', '* * * * *'],
  ['hourly', '0 * * * *'],
  ['daily', '0 0 * * *'],
  // Unlike `@weekly`, this is Monday.
  ['weekly', '0 0 * * 1'],
  ['monthly', '0 0 1 * *'],
  ['quarterly', '0 0 1 1,4,7,10 *'],
  ['yearly', '0 0 1 1 *'],
]);

function toCron(parts: Readonly<Record<string, string | undefined>>): string | undefined {
  const {
    weekdays,
    year = '*',
    month = '*',
    separator,
    day = '*',
    hour = '0',
    minute = '0',
    second = '0',
    zone,
  } = parts;
  // A tilde counts days from the end of the month.
  if (separator === '~') return undefined;
  const names = weekdays
    ?.toLowerCase()
    .replace(/([a-z]{3})[a-z]*/g, '$1')
    .replace(/,$/, '');
  // In systemd, the day of the month and the day of the week must both match.
  const weekday = names === undefined ? '*' : `${day === '*' ? '' : '+'}${names}`;
  const fields = [second, minute, hour, day, month, weekday, ...(year === '*' ? [] : [year])]
    .join(' ')
    .replaceAll('..', '-')
    .replace(/\b0(?=\d)/g, '');
  const cron = year === '*' ? fields.replace(/^0 /, '') : fields;
  if (parseCron(cron).type === 'fault') return undefined;
  return zone === undefined ? cron : `TZ=${zone} ${cron}`;
}
