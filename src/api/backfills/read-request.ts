/** Reads a request for a backfill, and expands its period into times. */
import { CodedError } from '../../base/errors.ts';
import { fullJob, type Json } from '../../jobs/job.ts';
import { BACKFILL_TIMES_MAX } from '../../jobs/runs/backfill.ts';
import { PeriodTimes } from '../../jobs/runs/backfill-rules.ts';
import { nextDue } from '../../jobs/schedule/catch-up.ts';
import { readInstantIn, type WallClock, writeInstant } from '../../jobs/schedule/time/instant.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import type { BackfillRequest } from '../../scheduler/state/model/intent.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { invalidField, readFields } from '../query.ts';
import { type ApiContext, wallClockIn } from '../request.ts';
import { BACKFILL_OPERATIONS } from './definitions.ts';

const { times: TIMES, ...OTHER_FIELDS } = BACKFILL_OPERATIONS['backfill-start'].fields;

export function readBackfillRequest(context: ApiContext, view: JobView, sent: Json): BackfillRequest {
  if (!isJsonMap(sent)) throw new CodedError('invalid', 'the body is not a JSON object such as {"from": "72h"}');
  const { from, to, parallel = 1, wait_workflow: waits } = readFields(OTHER_FIELDS, sent);
  const { times: listed = null } = sent;
  if (listed === null ? from === undefined : (from ?? to) !== undefined)
    throw new CodedError('invalid', 'specify either from, optionally with to, or times');
  const clock = wallClockIn(context, view.zone);
  const toMs = Math.min(to?.(clock) ?? clock.nowMs, clock.nowMs);
  const times = from === undefined ? listedTimes(listed, clock) : scheduledTimes(context, view, from(clock), toMs);
  return { name: view.job.name, times, parallel, waitsForWorkflows: waits === 'true' };
}

function listedTimes(listed: Json, { nowMs, zone }: WallClock): readonly number[] {
  if (!Array.isArray(listed)) throw invalidField('times', listed, TIMES.allowed, 'is not a list');
  if (listed.length === 0 || listed.length > BACKFILL_TIMES_MAX)
    throw invalidField('times', null, TIMES.allowed, `has ${listed.length} items`);
  const times = listed.map((text: Json, position) => {
    const atMs = typeof text === 'string' ? readInstantIn(text, zone) : undefined;
    if (typeof atMs === 'number' && atMs >= 0 && atMs <= nowMs) return atMs;
    throw invalidField(`times.${position}`, text, 'a past time such as 2026-12-01T03:00:00Z', 'is not allowed');
  });
  return [...new Set(times)].sort((left, right) => left - right);
}

function scheduledTimes(
  { backend, clock }: ApiContext,
  view: JobView,
  fromMs: number,
  toMs: number,
): readonly number[] {
  if (fromMs < 0 || fromMs > toMs)
    throw new CodedError('invalid', "'from' must be a past time, and not later than 'to'");
  const origin = { defaultZone: view.zone, nowMs: clock.now(), anchorMs: view.anchorMs, before: view };
  const source = { ...backend.schedules.preview(fullJob(view.job), origin, fromMs - 1), disabled: false };
  const found = new PeriodTimes({ fromMs, toMs });
  while (found.add([nextDue({ ...source, cursorMs: found.cursorMs }) ?? []].flat()));
  const { times } = found;
  if (times.length > 0) return times;
  throw new CodedError(
    'invalid',
    `job '${view.job.name}' has no scheduled time from ${writeInstant(fromMs)} to ${writeInstant(toMs)}`,
  );
}
