/** Handlers for calendars, which list the days and hours when jobs that use them do not run. */
import { CodedError, type Fault, noSuch } from '../base/errors.ts';
import { CALENDAR_BYTES_MAX, CLOSURE, CLOSURES_MAX, readCalendar } from '../jobs/calendar.ts';
import { callerText } from '../jobs/caller.ts';
import { writeInstant } from '../jobs/instant.ts';
import { RECORD_NAME, RECORD_NAME_PATTERN } from '../jobs/letters.ts';
import type { RecordRow } from '../scheduler/state/record-rows.ts';
import type { Answer, ApiContext, Call } from './call.ts';
import { parseJson, shorten } from './json-text.ts';
import { invalid } from './problem.ts';
import { readJobsQuery } from './query.ts';
import type { CalendarAnswer } from './rows/calendar-answers.ts';
import { done, submit } from './submit.ts';

export const CALENDARS = {
  calendars: async ({ backend }: ApiContext) => answer((await backend.calendars()).map(writeCalendar)),
  calendar: async ({ backend }: ApiContext, { name }: Call) => answer(writeCalendar(await find(backend, name))),
  'calendar-put': putCalendar,
  'calendar-delete': deleteCalendar,
};

const NAME = new RegExp(`^${RECORD_NAME_PATTERN}$`);
const NAMES_MAX = 5;

async function putCalendar(context: ApiContext, call: Call): Promise<Answer> {
  const { name } = call;
  const closed = readClosed(call);
  const intent = { type: 'set-record', kind: 'calendar', name, value: { closed } } as const;
  done(await submit(context, call, intent, { body: JSON.stringify(closed) }), 'record');
  return answer(writeCalendar(await find(context.backend, name)));
}

/** Refuses while jobs use the calendar: they would start running on closed days. */
async function deleteCalendar(context: ApiContext, call: Call): Promise<Answer> {
  const { backend } = context;
  // Such a job may have just been saved through another server.
  await backend.catchUp();
  const found = await find(backend, call.name);
  const { filter } = readJobsQuery({}, context.clock.now());
  const { items } = await backend.jobs({ ...filter, end: NAMES_MAX, calendar: call.name });
  if (items.length > 0) {
    const names = items.map(({ job }) => job.name).join(', ');
    throw new CodedError('conflict', `jobs name calendar '${call.name}', such as ${names}: change these first`);
  }
  done(await submit(context, call, { type: 'set-record', kind: 'calendar', name: call.name, value: null }), 'record');
  return answer(writeCalendar(found));
}

function answer(body: Answer['body']): Answer {
  return { status: 200, headers: {}, body };
}

async function find(backend: ApiContext['backend'], name: string): Promise<RecordRow<'calendar'>> {
  const found = (await backend.calendars()).find((row) => row.name === name);
  if (found === undefined) throw new CodedError('not-found', noSuch('calendar', name));
  return found;
}

/** Accepts a list, or a string with one closure per line. */
function readClosed({ name, body }: Call): readonly string[] {
  const sent = Object(body.byteLength === 0 ? {} : parseJson(body)) as { readonly closed?: unknown };
  const given = typeof sent.closed === 'string' ? sent.closed.split('\n') : sent.closed;
  const isList = Array.isArray(given) && given.every((one) => typeof one === 'string');
  const closed = isList ? given.map((text: string) => text.trim()).filter((text) => text !== '') : [];
  const faults: Fault[] = [];
  const most = `a list of at most ${CLOSURES_MAX} strings, ${CALENDAR_BYTES_MAX} bytes in total, ${CLOSURE}`;
  if (!NAME.test(name))
    faults.push({ field: 'name', value: shorten(name, 80), allowed: RECORD_NAME, message: 'is not a valid name' });
  if (!isList)
    faults.push({ field: 'closed', value: null, allowed: most, message: 'is missing or not a list of strings' });
  else if (closed.length > CLOSURES_MAX || Buffer.byteLength(closed.join()) > CALENDAR_BYTES_MAX)
    faults.push({ field: 'closed', value: closed.length, allowed: most, message: 'is too long' });
  else readCalendar(closed, faults);
  if (faults.length > 0) throw invalid('the calendar', faults);
  return closed;
}

function writeCalendar({ name, value, createdMs, modifiedMs, by }: RecordRow<'calendar'>): CalendarAnswer {
  return {
    name,
    closed: value.closed,
    created_at: writeInstant(createdMs),
    modified_at: writeInstant(modifiedMs),
    ...(by === undefined ? {} : { by: callerText(by) }),
  };
}
