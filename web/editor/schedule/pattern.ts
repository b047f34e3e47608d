/** The common schedules that the editor has controls for, and their expressions. */
import { HOUR_MS, MINUTE_MS } from '../../../src/base/time-units.ts';
import { parseDuration } from '../../../src/jobs/schedule/time/duration.ts';
import { writeWeekdays } from '../../../src/jobs/schedule/words/days.ts';

/** Times are `HH:MM`, or '' while they are being typed. */
export type Pattern =
  /** `isCounted`: it stays an `@every`, even if it could follow the clock. */
  | { readonly type: 'interval'; readonly every: string; readonly isCounted?: true }
  /** Monday is 1, and Sunday 7. */
  | { readonly type: 'days'; readonly days: readonly number[]; readonly times: readonly string[] }
  /** `day` is a key of `MONTH_DAYS`. */
  | { readonly type: 'monthly'; readonly day: string; readonly times: readonly string[] }
  | { readonly type: 'once'; readonly at: string }
  | { readonly type: 'manual' };

export const DAY_NAMES: readonly string[] = [
  'Monday',
  'Tuesday',
  'Wednesday',
  'Thursday',
  'Friday',
  'Saturday',
  'Sunday',
];
export const EVERY_DAY: readonly number[] = [1, 2, 3, 4, 5, 6, 7];

/** The names of the days of a month, by their three cron fields. */
export const MONTH_DAYS: ReadonlyMap<string, string> = new Map([
  ...Array.from({ length: 31 }, (_, at) => [`${at + 1} * *`, ordinal(at + 1)] as const),
  ['L * *', 'last day'],
  ['1W * *', 'first weekday'],
  ['LW * *', 'last weekday'],
  ...Object.entries({ '#1': 'first', '#2': 'second', '#3': 'third', '#4': 'fourth', L: 'last' }).flatMap(
    ([suffix, word]) => DAY_NAMES.map((name, at) => [`* * ${(at + 1) % 7}${suffix}`, `${word} ${name}`] as const),
  ),
]);

/** Returns undefined if a day or a time is missing. */
export function writePattern(pattern: Pattern): string | undefined {
  switch (pattern.type) {
    case 'interval':
      return pattern.isCounted ? `@every ${pattern.every}` : writeInterval(pattern.every);
    case 'days':
      return pattern.days.length === 0 ? undefined : writeTimes(pattern.times, `* * ${writeWeekdays(pattern.days)}`);
    case 'monthly':
      return writeTimes(pattern.times, pattern.day);
    case 'once':
      return pattern.at === '' ? undefined : `@at ${pattern.at}`;
    case 'manual':
      return '@manually';
  }
}

/** Returns undefined for a schedule that the controls cannot express. */
export function readPattern(schedule: string): Pattern | undefined {
  const text = DESCRIPTORS.get(schedule) ?? schedule;
  if (text === '@manually') return { type: 'manual' };
  const at = /^@at (\d{4}-\d\d-\d\dT\S+)$/.exec(text)?.[1];
  if (at !== undefined) return { type: 'once', at };
  const every = /^@every (\S+)$/.exec(text)?.[1] ?? ALIGNED.find((one) => writeInterval(one) === text);
  if (every !== undefined)
    return { type: 'interval', every, ...(writeInterval(every) !== text && { isCounted: true }) };

  const lines = text.split('\n').map((line) => FIXED_TIMES.exec(line) ?? []);
  const day = lines[0]?.[3];
  if (day === undefined || lines.some((line) => line[3] !== day)) return undefined;
  const times = lines.flatMap(([, minute, hours = '']) =>
    hours.split(',').map((hour) => clockTime(Number(hour), Number(minute))),
  );
  if (times.includes('')) return undefined;
  if (MONTH_DAYS.has(day)) return { type: 'monthly', day, times };
  const days = day.startsWith('* * ') ? readDays(day.slice(4)) : undefined;
  return days && { type: 'days', days, times };
}

/** Returns '' if there is no such time. */
export function clockTime(hour: number, minute: number): string {
  return hour < 24 && minute < 60 ? [hour, minute].map((part) => String(part).padStart(2, '0')).join(':') : '';
}

const DESCRIPTORS: ReadonlyMap<string, string> = new Map([
  ['@minutely', '* * * * *'],
  ['@hourly', '0 * * * *'],
  ['@daily', '0 0 * * *'],
  ['@weekly', '0 0 * * 0'],
  ['@monthly', '0 0 1 * *'],
]);

/** Five fields, or six that start with second 0. */
const FIXED_TIMES = /^(?:0 )?(\d+) (\d+(?:,\d+)*) (\S+ \* \S+)$/;
/** These divide an hour or a day, so they follow the clock. Other intervals count from the first save. */
const ALIGNED = '1m 2m 3m 4m 5m 6m 10m 12m 15m 20m 30m 1h 2h 3h 4h 6h 8h 12h'.split(' ');

function writeInterval(every: string): string {
  const everyMs = parseDuration(every) ?? 0;
  if (!ALIGNED.some((one) => parseDuration(one) === everyMs)) return `@every ${every}`;
  const step = (unitMs: number): string => (everyMs === unitMs ? '*' : `*/${everyMs / unitMs}`);
  return everyMs < HOUR_MS ? `${step(MINUTE_MS)} * * * *` : `0 ${step(HOUR_MS)} * * *`;
}

/** Times with different minutes need a line each. */
function writeTimes(times: readonly string[], day: string): string | undefined {
  if (times.includes('')) return undefined;
  const hoursByMinute = new Map<number, readonly number[]>();
  for (const time of new Set(times)) {
    const [hour = 0, minute = 0] = time.split(':').map(Number);
    hoursByMinute.set(minute, [...(hoursByMinute.get(minute) ?? []), hour]);
  }
  return [...hoursByMinute].map(([minute, hours]) => `${minute} ${hours.join()} ${day}`).join('\n');
}

function readDays(field: string): readonly number[] | undefined {
  if (field === '*') return EVERY_DAY;
  if (!/^[0-7](-[0-7])?(,[0-7](-[0-7])?)*$/.test(field)) return undefined;
  const ranges = field.split(',').map((range) => range.split('-').map(Number));
  if (ranges.some(([first = 0, last = first]) => last < first)) return undefined;
  const has = (day: number): boolean => ranges.some(([first = 0, last = first]) => first <= day && day <= last);
  return EVERY_DAY.filter((day) => has(day) || has(day % 7));
}

function ordinal(day: number): string {
  return day + ((day > 10 && day < 20 ? undefined : ['th', 'st', 'nd', 'rd'][day % 10]) ?? 'th');
}
