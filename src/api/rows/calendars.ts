/** Operation definitions and the response schema for calendars. */

import { listOf, object, optional, text, time, type ValueOf } from '../../base/shape.ts';
import { plain } from '../query-kinds.ts';
import { type OperationRow, param } from './row.ts';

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

export const CALENDAR_OPERATIONS = {
  calendars: {
    does: 'lists the calendars',
    role: 'viewer',
    http: ['GET /v1/calendars'],
    nats: 'calendar.list',
    answer: listOf(CALENDAR),
    level: 9,
    isRead: true,
  },
  calendar: {
    does: 'gives a calendar',
    role: 'viewer',
    http: ['GET /v1/calendars/:calendar'],
    nats: 'calendar.get',
    answer: CALENDAR,
    level: 9,
    isRead: true,
  },
  'calendar-put': {
    does: 'makes a calendar, or replaces it; jobs that name it go by it within seconds',
    role: 'operator',
    http: ['PUT /v1/calendars/:calendar'],
    nats: 'calendar.put',
    fields: {
      closed: param(
        { ...plain, schema: { type: 'array', items: { type: 'string' } } },
        'its closed days and hours, a list: such as `["sat-sun", "12-25", "2026-12-24 14:00-24:00"]`',
      ),
    },
    answer: CALENDAR,
    changes: 'cluster',
    level: 9,
  },
  'calendar-delete': {
    does: 'deletes a calendar that no job names',
    role: 'operator',
    http: ['DELETE /v1/calendars/:calendar'],
    nats: 'calendar.delete',
    answer: CALENDAR,
    changes: 'cluster',
    level: 9,
  },
} as const satisfies Record<string, OperationRow>;
