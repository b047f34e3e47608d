/** Saves the schedules of a request, in as many log entries as they need. */
import { definedFields } from '../../base/defined-fields.ts';
import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { isJsonMap, type JsonMap } from '../../jobs/values/field-types.ts';
import {
  type QueueSchedule,
  SCHEDULES_PER_ENTRY,
  type ScheduleOutcome,
} from '../../scheduler/state/model/schedule-rows.ts';
import { anchorOfNext } from '../jobs/keep-next.ts';
import { parseJson, shorten } from '../json.ts';
import { afterWrite } from '../partial-write.ts';
import { invalid, quotedName, unknownJob } from '../problem.ts';
import { invalidField } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader } from '../request.ts';
import { requireJob } from '../require-job.ts';
import { expectResult, requestIdOf, submit } from '../submit.ts';
import { readSchedules } from './read-request.ts';

const PART_BYTES_MAX = 256 * 1024;

export async function putSchedules(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const sent = parseJson(request.body);
  if (!isJsonMap(sent))
    throw new CodedError('invalid', 'the body is not a JSON object: send {"schedules": [{"key": …, "schedule": …}]}');
  // Over NATS, the name is a field of the body.
  const { name = request.name } = sent;
  if (typeof name !== 'string' || name === '') throw invalidField('name', name, 'the name of a queue', 'is required');
  if (request.name !== '' && name !== request.name)
    throw invalidField('name', name, shorten(request.name, 60), 'differs from the name in the URL');
  await context.backend.catchUp();
  const { job: queue } = await requireJob(context, name);
  const reads = await context.backend.queueSchedules.of(name);
  if (reads === undefined) throw unknownJob(name);
  const saving = { ...reads, keepsCycles: sent['keep_next'] === true };
  const { schedules, warnings } = readSchedules(context, request, queue, sent['schedules'], saving);
  await requireCalendars(context, schedules);
  const anchored = withAnchors(schedules, sent, context.clock.now());
  const outcomes = await submitAll(context, { ...request, name }, anchored);
  const body = { schedules: schedules.map(({ key }, at) => ({ key, outcome: outcomes[at] })) };
  return { status: 200, headers: warningHeader(warnings), body };
}

function withAnchors(schedules: readonly QueueSchedule[], sent: JsonMap, nowMs: number): readonly QueueSchedule[] {
  const keepsNext = sent['keep_next'] ?? false;
  if (typeof keepsNext !== 'boolean') throw invalidField('keep_next', keepsNext, 'true or false', 'is not a boolean');
  if (!keepsNext) return schedules;
  const items = sent['schedules'] as readonly JsonMap[];
  return schedules.map((one, at) => ({
    ...one,
    ...definedFields({ anchorMs: anchorOfNext(one.timing.schedule, items[at]?.['next'], nowMs) }),
  }));
}

/** The state machine checks this too, but only after it has saved the earlier parts. */
async function requireCalendars({ backend }: ApiContext, schedules: readonly QueueSchedule[]): Promise<void> {
  if (!schedules.some(({ timing }) => timing.calendars)) return;
  const known = new Set((await backend.calendars.list()).map(({ name }) => name));
  for (const { key, timing } of schedules) {
    const value = timing.calendars?.find((name) => !known.has(name));
    if (value === undefined) continue;
    const fault = { field: 'calendars', value, allowed: 'existing calendars', message: 'there is no such calendar' };
    throw invalid(`schedule ${quotedName(key)}`, [fault]);
  }
}

/** The leader may take only the start of a part. A repeated request gets the same answers, and so makes the same parts. */
async function submitAll(
  context: ApiContext,
  request: ApiRequest,
  schedules: readonly QueueSchedule[],
): Promise<readonly ScheduleOutcome[]> {
  const firstId = requestIdOf(context, request);
  const body = sha256Hex(request.body);
  const outcomes: ScheduleOutcome[] = [];
  while (outcomes.length < schedules.length) {
    const saved = outcomes.length;
    const requestId = saved === 0 ? firstId : sha256Hex(`${firstId} schedules ${saved}`);
    const intent = { type: 'put-schedules', name: request.name, schedules: partFrom(schedules, saved) } as const;
    try {
      outcomes.push(
        ...expectResult(await submit(context, { ...request, requestId }, intent, { body }), 'schedules').outcomes,
      );
    } catch (error) {
      throw saved === 0 ? error : afterWrite(error, `the first ${saved} of ${schedules.length} schedules were saved`);
    }
  }
  return outcomes;
}

function partFrom(schedules: readonly QueueSchedule[], start: number): readonly QueueSchedule[] {
  let bytes = 0;
  return schedules.slice(start, start + SCHEDULES_PER_ENTRY).filter((schedule, at) => {
    bytes += Buffer.byteLength(JSON.stringify(schedule));
    return at === 0 || bytes <= PART_BYTES_MAX;
  });
}
