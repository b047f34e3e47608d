/** Response schemas of the calendar operations. The web UI imports their types, so this file must not import Node code. */
import { listOf, object, optional, text, time, type ValueOf } from '../../base/json/shape.ts';

export const CALENDAR = object(
  {
    name: text('the name that jobs use in `calendars`'),
    closed: listOf(text('such as `2026-12-25`, `12-25`, `sat` or `mon-fri 18:00-24:00`')),
    ends_on: optional(
      text(
        'its last day, such as `2027-12-26`: the last date with a year, or that of a line `# ends: DATE`. Absent if it never ends',
      ),
    ),
    created_at: time('creation time'),
    modified_at: time('last update time'),
    by: optional(text('who last updated it')),
  },
  'Calendar',
);
export type CalendarAnswer = ValueOf<typeof CALENDAR>;
