/** Evaluates a calendar for each day of a month. */

import { type Calendar, closedHoursOn, type Hours, readCalendar } from '../../src/jobs/schedule/calendar.ts';
import { DAY_SECONDS, dayNumberOf, daysInMonth, weekdayOf } from '../../src/jobs/schedule/time/civil-date.ts';

export interface Month {
  readonly year: number;
  /** 1 to 12. */
  readonly month: number;
}

export interface Day {
  readonly day: number;
  /** 0 is Monday. */
  readonly weekday: number;
  readonly state: 'open' | 'closed' | 'partly';
  /** Closed hours and comments, such as `18:00–24:00, staff party`. Empty if there are none. */
  readonly note: string;
}

export function daysOf(lines: readonly string[], { year, month }: Month): readonly Day[] {
  // Hours with a UTC offset are shown as written, not converted.
  const closed = lines.map((line) => line.replace(/(:\d\d)\s+(?:Z|[+-]\d\d:\d\d)(?=[\s.#]|$)/gi, '$1'));
  const calendar = readCalendar(closed);
  const remarked = closed.flatMap((text) => {
    const [, remark] = /\S.*?\s#\s*(.*\S)/.exec(text) ?? [];
    return remark === undefined ? [] : [{ remark, own: readCalendar([text]) }];
  });
  const first = dayNumberOf(year, month);
  return Array.from({ length: daysInMonth(year, month) }, (_, at) => {
    const day = first + at;
    const hours = mergeRanges(closedHoursOn(calendar, day));
    const isWhole = hours.some(([from, to]) => from === 0 && to === DAY_SECONDS);
    const remarks =
      hours.length === 0 ? [] : remarked.filter(({ own }) => closes(own, day)).map(({ remark }) => remark);
    return {
      day: at + 1,
      weekday: (weekdayOf(day) + 6) % 7,
      state: hours.length === 0 ? 'open' : isWhole ? 'closed' : 'partly',
      note: [...(isWhole ? [] : hours.map((each) => each.map(timeOf).join('–'))), ...remarks].join(', '),
    };
  });
}

/** Sorts the ranges and merges those that touch or overlap. */
function mergeRanges(hours: readonly Hours[]): readonly Hours[] {
  const all: Hours[] = [];
  for (const [from, to] of hours.toSorted(([one], [other]) => one - other)) {
    const [lastFrom, lastTo] = all.at(-1) ?? [from, from - 1];
    if (from > lastTo) all.push([from, to]);
    else all.splice(-1, 1, [lastFrom, Math.max(lastTo, to)]);
  }
  return all;
}

function closes(calendar: Calendar, day: number): boolean {
  return closedHoursOn(calendar, day).length > 0;
}

function timeOf(second: number): string {
  return [second / 3_600, (second / 60) % 60].map((part) => String(Math.floor(part)).padStart(2, '0')).join(':');
}

/** Groups days by note, as ranges such as `1–4, 7–11`. */
export function notedDays(days: readonly Day[]): readonly (readonly [days: string, note: string])[] {
  const spans = new Map<string, [first: number, last: number][]>();
  for (const { day, note } of days) {
    if (note === '') continue;
    const before = spans.get(note) ?? [];
    const last = before.at(-1);
    if (last?.[1] === day - 1) last[1] = day;
    else spans.set(note, [...before, [day, day]]);
  }
  return [...spans].map(([note, own]) => [own.map((span) => [...new Set(span)].join('–')).join(', '), note]);
}

/** `steps` is a number of months and may be negative. */
export function monthAfter({ year, month }: Month, steps: number): Month {
  const months = year * 12 + month - 1 + steps;
  return { year: Math.floor(months / 12), month: (months % 12) + 1 };
}
