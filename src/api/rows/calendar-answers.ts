import { listOf, object, optional, text, time, type ValueOf } from '../../base/shape.ts';

export const CALENDAR = object(
  {
    name: text('as jobs have it in `calendars`'),
    closed: listOf(text('such as `2026-12-25`, `12-25`, `sat` or `mon-fri 18:00-24:00`')),
    created_at: time('when it was put first'),
    modified_at: time('when it was put last'),
    by: optional(text('who has put it last')),
  },
  'Calendar',
);
export type CalendarAnswer = ValueOf<typeof CALENDAR>;
