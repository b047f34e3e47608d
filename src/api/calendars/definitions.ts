import { listOf } from '../../base/json/shape.ts';
import { type OperationDefinition, param } from '../operation-definition.ts';
import { plain } from '../query-parsers.ts';
import { CALENDAR } from './schemas.ts';

export const CALENDAR_OPERATIONS = {
  calendars: {
    does: 'lists the calendars',
    role: 'viewer',
    http: ['GET /v1/calendars'],
    nats: 'calendar.list',
    answer: listOf(CALENDAR),
    isRead: true,
  },
  calendar: {
    does: 'shows a calendar',
    role: 'viewer',
    http: ['GET /v1/calendars/:calendar'],
    nats: 'calendar.get',
    answer: CALENDAR,
    isRead: true,
  },
  'calendar-put': {
    does: 'creates or replaces a calendar; jobs that use it pick up the change within seconds',
    role: 'operator',
    http: ['PUT /v1/calendars/:calendar'],
    nats: 'calendar.put',
    fields: {
      closed: param(
        { ...plain, schema: { type: 'array', items: { type: 'string' } } },
        'a list of closed days and hours, such as `["sat-sun", "12-25", "2026-12-24 14:00-24:00"]`',
      ),
    },
    answer: CALENDAR,
    changes: 'cluster',
  },
  'calendar-delete': {
    does: 'deletes a calendar that no job uses',
    role: 'operator',
    http: ['DELETE /v1/calendars/:calendar'],
    nats: 'calendar.delete',
    answer: CALENDAR,
    changes: 'cluster',
  },
} as const satisfies Record<string, OperationDefinition>;
