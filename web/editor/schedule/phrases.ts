/** Schedules in English, such as "weekdays at 9:00". A phrase is understood as a whole or not at all. */
import { toGoDuration } from '../../../src/jobs/schedule/time/duration.ts';
import { type Format, LINE } from '../../format/field-formats.ts';
import { durationInWords } from '../controls/quantities.ts';
import { clockTime, DAY_NAMES, EVERY_DAY, MONTH_DAYS, type Pattern, readPattern, writePattern } from './pattern.ts';

/** Accepts a phrase or an expression, and shows a phrase wherever one means exactly the same. */
export const SCHEDULE: Format = {
  read(text) {
    const pattern = readPhrase(text);
    return (pattern && writePattern(pattern)) ?? text.trim();
  },
  write(value) {
    const schedule = LINE.write(value);
    const pattern = readPattern(schedule);
    return pattern && SCHEDULE.read(writePhrase(pattern)) === schedule ? writePhrase(pattern) : schedule;
  },
  explain: (text) =>
    /^[^@*=?#]*[a-z]{2}[^*=?]*$/i.test(text)
      ? { message: 'is not a complete schedule', allowed: `${EXAMPLES}, or a cron expression` }
      : undefined,
};

const EXAMPLES = '“weekdays at 9:00”, “every 15 minutes”, “monthly on the last day at 6pm”';

const DAY_GROUPS: ReadonlyMap<string, readonly number[]> = new Map([
  ['every day', EVERY_DAY],
  ['weekdays', [1, 2, 3, 4, 5]],
  ['weekends', [6, 7]],
]);

export function writePhrase(pattern: Pattern): string {
  switch (pattern.type) {
    case 'interval':
      return `every ${durationInWords(pattern.every).replace(/^1 (?!day)/, '')}`;
    case 'days': {
      const group = [...DAY_GROUPS].find(([, days]) => days.join() === pattern.days.join())?.[0];
      const names = pattern.days.map((day) => `${DAY_NAMES[day - 1]}s`).join(', ');
      return `${group ?? (names || 'no day')} at ${writeTimes(pattern.times)}`;
    }
    case 'monthly':
      return `monthly on the ${MONTH_DAYS.get(pattern.day)} at ${writeTimes(pattern.times)}`;
    case 'once':
      return `once on ${pattern.at.replace('T', ' at ')}`;
    case 'manual':
      return 'on demand';
  }
}

function writeTimes(times: readonly string[]): string {
  return times.map((time) => time || '--:--').join(' and ');
}

const TIME = String.raw`(?:\d\d?(?::\d\d)?(?: ?[ap]m)?|noon|midnight)`;
const AND = /,? and |, ?/;
/** A bare number is a time only after "at". */
const TIMES = new RegExp(
  String.raw`(?:^| )(?:at |(?=\d\d?(?::| ?[ap]m)))(${TIME}(?:(?:${AND.source})${TIME})*)(?= |$)`,
);

function readPhrase(phrase: string): Pattern | undefined {
  const text = phrase.trim().toLowerCase().replace(/\s+/g, ' ');
  if (/^(on demand|manual(ly)?|never)$/.test(text)) return { type: 'manual' };
  const interval = /^every (.+)$/.exec(text === 'hourly' ? 'every hour' : text)?.[1] ?? '';
  const every = toGoDuration(interval.replace(/^(second|minute|hour)$/, '1 $1'));
  if (every !== undefined) return { type: 'interval', every };

  const words = (TIMES.exec(text)?.[1] ?? 'midnight').split(AND);
  // In "2 and 5pm", the 2 could be am or pm.
  if (words.some((word) => /[ap]m$/.test(word)) && words.some((word) => /^([1-9]|1[01])(:\d\d)?$/.test(word)))
    return undefined;
  const times = words.map(readTime);
  const day = text.replace(TIMES, '').trim();
  const date = /^(?:once )?(?:on )?(\d{4}-\d\d-\d\d)$/.exec(day)?.[1];
  if (date !== undefined)
    return times.length === 1 && times[0] ? { type: 'once', at: `${date}T${times[0]}` } : undefined;
  const monthDay = readMonthDay(day);
  if (monthDay !== undefined) return { type: 'monthly', day: monthDay, times };
  const days = readDays(day.replace(/^(every week on|weekly on|every|each|on) /, ''));
  return days && { type: 'days', days, times };
}

function readTime(text: string): string {
  if (text === 'noon' || text === 'midnight') return text === 'noon' ? '12:00' : '00:00';
  const [, hour, minute = 0, half] = /^(\d+)(?::(\d+))? ?([ap]m)?$/.exec(text) ?? [];
  if (half === undefined) return clockTime(Number(hour), Number(minute));
  return Number(hour) > 12 ? '' : clockTime((Number(hour) % 12) + (half === 'pm' ? 12 : 0), Number(minute));
}

function readMonthDay(text: string): string | undefined {
  const match =
    /^(?:monthly|(?:every|each) month)(?: on (?:the )?(.+))?$/.exec(text) ??
    /^(?:on |every )?(?:the )?(.+) of (?:the |every |each )?month$/.exec(text);
  const wanted = match && (match[1] ?? '1st').replace(/^first( day)?$/, '1st');
  return [...MONTH_DAYS].find(([, name]) => name.toLowerCase() === wanted)?.[0];
}

function readDays(text: string): readonly number[] | undefined {
  if (/^(day|daily|everyday)$/.test(text)) return EVERY_DAY;
  const group = DAY_GROUPS.get(text.replace(/s?$/, 's'));
  if (group !== undefined) return group;
  const ranges = text.split(AND).map((range) => range.split(/ ?- ?| to | through /).map(dayNumber));
  if (ranges.some((range) => range.length > 2 || range.includes(0))) return undefined;
  // A range may wrap, as from Sunday to Thursday.
  return EVERY_DAY.filter((day) =>
    ranges.some(([first = 0, last = first]) => (day - first + 7) % 7 <= (last - first + 7) % 7),
  );
}

/** Returns 0 if the word is not a day. */
function dayNumber(word: string): number {
  return DAY_NAMES.findIndex((name) => word.length >= 3 && `${name.toLowerCase()}s`.startsWith(word)) + 1;
}
