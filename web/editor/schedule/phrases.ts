/** Shows the editor's schedule in English, such as "weekdays at 9:00", and reads it as the server does. */
import { toExpression, wordsError } from '../../../src/jobs/schedule/schedule-words.ts';
import { type Format, LINE } from '../../format/field-formats.ts';
import { durationInWords } from '../controls/quantities.ts';
import { DAY_NAMES, EVERY_DAY, MONTH_DAYS, type Pattern, readPattern } from './pattern.ts';

/** Accepts a phrase or an expression, and shows a phrase wherever one means exactly the same. */
export const SCHEDULE: Format = {
  read: (text) => toExpression(text.trim(), ZONES),
  write(value) {
    const schedule = LINE.write(value);
    const pattern = readPattern(schedule);
    return pattern && SCHEDULE.read(writePhrase(pattern)) === schedule ? writePhrase(pattern) : schedule;
  },
  explain: (text) => wordsError(text, ZONES),
};

const ZONES = { names: Intl.supportedValuesOf('timeZone') };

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
