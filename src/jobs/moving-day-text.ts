/** Quartz's syntax for relative days. Weekdays are numbered as in cron: 5 is Friday. */
import type { MovingDay } from './month-days.ts';

/** Parses Quartz's `L`, `L-3`, `LW`, `L-3W` and `15W`. Returns undefined for any other item or an impossible day. */
export function readMovingDay(item: string): MovingDay | undefined {
  const [found, before = '0', day, nearest = ''] = /^(?:L(?:-(\d{1,2}))?|(\d{1,2})(?=W))(W?)$/i.exec(item) ?? [];
  const nth = day === undefined ? -1 - Number(before) : Number(day);
  if (found === undefined || nth === 0 || Math.abs(nth) > 31) return undefined;
  return { nth, weekday: null, isNearest: nearest !== '' };
}

/** Parses `5L`, `fri#L` and `5#3`. Weekdays are numbered as in cron, not as in Quartz: 5 is Friday. */
export function readMovingWeekday(item: string, read: (day: string) => number | undefined): MovingDay | undefined {
  const [, day = '', nth = 'L'] = /^(\w+?)(?:#([1-5L])|L)$/i.exec(item) ?? [];
  const weekday = read(day);
  if (weekday === undefined) return undefined;
  return { nth: /L/i.test(nth) ? -1 : Number(nth), weekday: weekday % 7, isNearest: false };
}

export function textOfMovingDay({ nth, weekday, isNearest }: MovingDay): string {
  if (weekday !== null) return nth > 0 ? `${weekday}#${nth}` : `${weekday}L`;
  const day = nth > 0 ? `${nth}` : nth === -1 ? 'L' : `L-${-1 - nth}`;
  return `${day}${isNearest ? 'W' : ''}`;
}

/** Removes duplicates and sorts, so that equivalent lists have the same canonical form. */
export function distinctDays(days: readonly MovingDay[]): readonly MovingDay[] {
  const ordered: MovingDay[] = [];
  for (const day of days) {
    const text = textOfMovingDay(day);
    const place = ordered.findIndex((other) => textOfMovingDay(other) >= text);
    const next = ordered[place];
    if (next === undefined) ordered.push(day);
    else if (textOfMovingDay(next) !== text) ordered.splice(place, 0, day);
  }
  return ordered;
}
