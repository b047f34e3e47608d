/** The times of day that a phrase specifies, as seconds since midnight, and their cron fields. */
import { DAY_SECONDS } from '../time/civil-date.ts';
import { parseDuration } from '../time/duration.ts';
import { type Clauses, TWO_SCHEDULES } from './clauses.ts';
import { itemsOf, UnclearPhrase, writeField } from './vocabulary.ts';

const HOUR_SECONDS = 3_600;
const NOON = 12 * HOUR_SECONDS;
export const WORKING_HOURS = 'every 15 minutes from 9am to 5pm on weekdays';

/** Unless `isEveryDay`, a time after midnight could belong to either of two days. */
export function readTimes(clauses: Clauses, isEveryDay: boolean): readonly number[] {
  const { interval, minutes, times, dayPart, from, firstTime } = clauses;
  if (interval !== undefined || minutes !== undefined) return repeatedTimes(clauses, isEveryDay);
  if (from !== undefined || firstTime !== undefined) throw new UnclearPhrase('how often in that time?', WORKING_HOURS);
  if (times === undefined) {
    if (dayPart !== undefined) throw new UnclearPhrase(`at what time of the ${dayPart}?`, 'every day at 22:00');
    return [0];
  }
  if (dayPart === undefined) return readClockTimes(itemsOf(times));
  const seconds = itemsOf(times).map((word) => timeInDayPart(word, dayPart));
  if (dayPart === 'night' && !isEveryDay && seconds.some((second) => second < NOON))
    throw new UnclearPhrase('does that mean the start of that day, or of the next?', 'Saturdays at 2am');
  return seconds;
}

/** Returns 0 unless the interval is a whole number of seconds. */
export function intervalSeconds(interval: string): number {
  const seconds = (parseDuration(withAmount(interval)) ?? 0) / 1_000;
  return Number.isInteger(seconds) ? seconds : 0;
}

export function withAmount(interval: string): string {
  return /^\d/.test(interval) ? interval : `1 ${interval}`;
}

/** Whether the step is whole minutes that divide an hour, or whole hours that divide a day. */
export function followsClock(step: number): boolean {
  if (step < HOUR_SECONDS) return step % 60 === 0 && HOUR_SECONDS % step === 0;
  return step < DAY_SECONDS && step % HOUR_SECONDS === 0 && DAY_SECONDS % step === 0;
}

function repeatedTimes(clauses: Clauses, isEveryDay: boolean): readonly number[] {
  const { interval = 'hour', minutes, from, to, firstTime } = clauses;
  const step = intervalSeconds(interval);
  if (step === 0) throw new UnclearPhrase('the interval must be whole seconds');
  if (step % DAY_SECONDS === 0)
    throw new UnclearPhrase('is that a number of days, at a local time?', 'every 2 days at 9am');
  if (step > DAY_SECONDS) throw new UnclearPhrase('when is the first run?', `every ${interval} from 2030-01-08T09:00`);
  if (clauses.times !== undefined) throw new UnclearPhrase('has an interval and a time: which applies?', TWO_SCHEDULES);
  if (clauses.dayPart !== undefined || (from === undefined && DAY_SECONDS % step !== 0))
    throw new UnclearPhrase(
      'from when to when on each day?',
      step % 60 === 0 ? `every ${interval} from 9am to 5pm` : WORKING_HOURS,
    );

  const [first = 0, last = DAY_SECONDS - 1] = readClockTimes([from ?? firstTime, to].flatMap((word) => word ?? []));
  if (firstTime !== undefined && (first >= step || (from ?? minutes) !== undefined))
    throw new UnclearPhrase('from when to when on each day?', WORKING_HOURS);
  if (last <= first && lacksHalf(to ?? '')) throw whichHalf(to ?? '');
  if (last === first || (last < first && !isEveryDay))
    throw new UnclearPhrase('on which days do the hours from midnight apply?', 'hourly from 18:00 to 23:00 on Fridays');
  const length = (last - first + DAY_SECONDS) % DAY_SECONDS;
  const start = minutes === undefined ? first : first - (first % HOUR_SECONDS);
  if (minutes !== undefined && step % HOUR_SECONDS !== 0)
    throw new UnclearPhrase('at which minutes of the hour?', 'hourly at :15 and :45');
  const offsets = itemsOf(minutes ?? '0').map((word) => 60 * Number(word.replace(':', '')));
  const times: number[] = [];
  for (let time = start; time <= first + length; time += step)
    for (const offset of offsets)
      if (time + offset >= first && time + offset <= first + length) times.push((time + offset) % DAY_SECONDS);
  if (times.length === 0) throw new UnclearPhrase('has no time in that range', WORKING_HOURS);
  return times;
}

/** "9:00" is on the 24-hour clock unless another time has am or pm. A bare "9" needs a 24-hour time next to it. */
function readClockTimes(words: readonly string[]): readonly number[] {
  const has12Hours = words.some((word) => /[a-z]/.test(word));
  const has24Hours = words.some((word) => /^(?:0|1[3-9]|2\d)/.test(word));
  const unclear = words.find((word) => lacksHalf(word) && (has12Hours || !(has24Hours || word.includes(':'))));
  if (unclear !== undefined) throw whichHalf(unclear);
  return words.map(readTime);
}

function lacksHalf(word: string): boolean {
  return /^(?:(?:[1-9]|1[01])(?::\d\d)*|12)$/.test(word);
}

function whichHalf(word: string): UnclearPhrase {
  return new UnclearPhrase(`does ${word} mean ${word}am or ${word}pm?`);
}

/** The first hour of each part of the day, and its length in hours. */
const DAY_PARTS: Readonly<Record<string, readonly [number, number]>> = {
  morning: [0, 12],
  afternoon: [12, 7],
  evening: [16, 8],
  night: [19, 11],
};

function timeInDayPart(word: string, dayPart: string): number {
  const [firstHour, hours] = DAY_PARTS[dayPart] ?? [0, 0];
  const readings = /^(?:[1-9]|1[0-2])(?::\d\d)*$/.test(word) ? [`${word}am`, `${word}pm`] : [word];
  const time = readings.map(readTime).find((second) => (second / HOUR_SECONDS - firstHour + 24) % 24 < hours);
  if (time === undefined) throw new UnclearPhrase(`is ${word} in the ${dayPart}?`, 'every day at 18:00');
  return time;
}

function readTime(word: string): number {
  if (word === 'noon' || word === 'midnight') return word === 'noon' ? NOON : 0;
  const [hour = 0, minute = 0, second = 0] = word.split(':').map((part) => Number.parseInt(part, 10));
  const hasHalf = word.endsWith('m');
  if ((hasHalf ? hour < 1 || hour > 12 : hour > 23) || minute > 59 || second > 59)
    throw new UnclearPhrase(`${word} is not a time of day`);
  return (hasHalf ? hour % 12 : hour) * HOUR_SECONDS + (word.endsWith('pm') ? NOON : 0) + minute * 60 + second;
}

/** Returns the second, minute and hour fields of as many cron expressions as the times need. */
export function writeTimes(times: readonly number[]): readonly string[] {
  const byMinute = group([...new Set(times)].map((time) => [Math.floor(time / 60), time % 60]));
  const bySeconds = group([...byMinute].map(([minute, seconds]) => [writeSteps(seconds, 60), minute]));
  return [...bySeconds].flatMap(([seconds, minutesOfDay]) => {
    const byHour = group(minutesOfDay.map((minute) => [Math.floor(minute / 60), minute % 60]));
    const byMinutes = group([...byHour].map(([hour, minutes]) => [writeSteps(minutes, 60), hour]));
    return [...byMinutes].map(([minutes, hours]) => `${seconds} ${minutes} ${writeSteps(hours, 24)}`);
  });
}

/** For a few listed times: one expression per minute, in the given order, which the editor's controls can show. */
export function writeListedTimes(times: readonly number[]): readonly string[] {
  const byOffset = group([...new Set(times)].map((time) => [time % HOUR_SECONDS, Math.floor(time / HOUR_SECONDS)]));
  return [...byOffset].map(([offset, hours]) => `${offset % 60} ${Math.floor(offset / 60)} ${hours.join()}`);
}

function writeSteps(values: readonly number[], size: number): string {
  const sorted = values.toSorted((left, right) => left - right);
  const step = size / sorted.length;
  const isStep = step > 1 && step < size && sorted.every((value, index) => value === index * step);
  return isStep ? `*/${step}` : writeField(sorted, size);
}

function group<Key>(pairs: readonly (readonly [Key, number])[]): ReadonlyMap<Key, readonly number[]> {
  const groups = new Map<Key, number[]>();
  for (const [key, value] of pairs) {
    const values = groups.get(key);
    if (values === undefined) groups.set(key, [value]);
    else values.push(value);
  }
  return groups;
}
