import { CodedError, noSuch, type ValidationError } from '../../base/errors.ts';
import { formatCaller } from '../../jobs/caller.ts';
import { RECORD_NAME_PATTERN, RECORD_NAME_SYNTAX } from '../../jobs/names.ts';
import { CALENDAR_BYTES_MAX, CLOSURE_SYNTAX, CLOSURES_MAX, readCalendar } from '../../jobs/schedule/calendar.ts';
import { calendarEnd, endWarnings } from '../../jobs/schedule/calendar-end.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { RecordRow } from '../../scheduler/state/model/record-rows.ts';
import { parseJson, shorten } from '../json.ts';
import { invalid } from '../problem.ts';
import { readJobsQuery } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader } from '../request.ts';
import { expectResult, submit } from '../submit.ts';
import type { CalendarAnswer } from './schemas.ts';
import { prepareSkipWarnings } from './skip-warnings.ts';

export const CALENDAR_HANDLERS = {
  calendars: listCalendars,
  calendar: showCalendar,
  'calendar-put': putCalendar,
  'calendar-delete': deleteCalendar,
};

const NAME = new RegExp(`^${RECORD_NAME_PATTERN}$`);
const NAMES_MAX = 5;

async function listCalendars({ backend, clock }: ApiContext): Promise<ApiResponse> {
  const calendars = (await backend.calendars.list()).map(writeCalendar);
  const warnings = calendars.flatMap(({ name, ends_on: end = null }) => endWarnings(name, end, clock.now()));
  const more = warnings.length > NAMES_MAX ? [`and ${warnings.length - NAMES_MAX} more`] : [];
  return ok(calendars, [...warnings.slice(0, NAMES_MAX), ...more]);
}

async function showCalendar({ backend, clock }: ApiContext, { name }: ApiRequest): Promise<ApiResponse> {
  const calendar = writeCalendar(await find(backend, name));
  return ok(calendar, endWarnings(name, calendar.ends_on ?? null, clock.now()));
}

async function putCalendar(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = request;
  const closed = readClosed(request);
  const skipWarnings = await prepareSkipWarnings(context, name);
  const intent = { type: 'set-record', kind: 'calendar', name, value: { closed } } as const;
  expectResult(await submit(context, request, intent, { body: JSON.stringify(closed) }), 'record');
  const calendar = writeCalendar(await find(context.backend, name));
  return ok(calendar, [...endWarnings(name, calendar.ends_on ?? null, context.clock.now()), ...skipWarnings()]);
}

/** Refuses while jobs use the calendar: they would start running on closed days. */
async function deleteCalendar(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  // Such a job may have just been saved through another server.
  await backend.catchUp();
  const found = await find(backend, request.name);
  const { filter } = readJobsQuery({}, context.clock.now());
  const { items } = await backend.jobs.list({ ...filter, end: NAMES_MAX, calendar: request.name });
  if (items.length > 0) {
    const names = items.map(({ job }) => job.name).join(', ');
    throw new CodedError(
      'conflict',
      `calendar '${request.name}' is used by jobs such as ${names}: remove it from those jobs first`,
    );
  }
  expectResult(
    await submit(context, request, { type: 'set-record', kind: 'calendar', name: request.name, value: null }),
    'record',
  );
  return ok(writeCalendar(found));
}

function ok(body: ApiResponse['body'], warnings: readonly string[] = []): ApiResponse {
  return { status: 200, headers: warningHeader(warnings), body };
}

async function find(backend: ApiContext['backend'], name: string): Promise<RecordRow<'calendar'>> {
  const found = (await backend.calendars.list()).find((row) => row.name === name);
  if (found === undefined) throw new CodedError('not-found', noSuch('calendar', name));
  return found;
}

/** Accepts a list, or a string with one closure per line. */
function readClosed({ name, body }: ApiRequest): readonly string[] {
  const sent = Object(body.byteLength === 0 ? {} : parseJson(body)) as { readonly closed?: unknown };
  const given = typeof sent.closed === 'string' ? sent.closed.split('\n') : sent.closed;
  const isList = Array.isArray(given) && given.every((one) => typeof one === 'string');
  const closed = isList ? given.map((text: string) => text.trim()).filter((text) => text !== '') : [];
  const faults: ValidationError[] = [];
  const most = `a list of at most ${CLOSURES_MAX} strings, ${CALENDAR_BYTES_MAX} bytes in total, ${CLOSURE_SYNTAX}`;
  if (!NAME.test(name))
    faults.push({
      field: 'name',
      value: shorten(name, 80),
      allowed: RECORD_NAME_SYNTAX,
      message: 'is not a valid name',
    });
  if (!isList)
    faults.push({ field: 'closed', value: null, allowed: most, message: 'is missing or not a list of strings' });
  else if (closed.length > CLOSURES_MAX || Buffer.byteLength(closed.join()) > CALENDAR_BYTES_MAX)
    faults.push({ field: 'closed', value: closed.length, allowed: most, message: 'is too long' });
  else readCalendar(closed, faults);
  if (faults.length > 0) throw invalid('the calendar', faults);
  return closed;
}

function writeCalendar({ name, value, createdMs, modifiedMs, by }: RecordRow<'calendar'>): CalendarAnswer {
  const end = calendarEnd(value.closed);
  return {
    name,
    closed: value.closed,
    ...(end === null ? {} : { ends_on: end }),
    created_at: writeInstant(createdMs),
    modified_at: writeInstant(modifiedMs),
    ...(by === undefined ? {} : { by: formatCaller(by) }),
  };
}
