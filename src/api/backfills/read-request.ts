/** Reads a request for a backfill, and expands its period into times. */
import { CodedError } from '../../base/errors.ts';
import { fullJob, type Json } from '../../jobs/job.ts';
import { BACKFILL_TIMES_MAX } from '../../jobs/runs/backfill.ts';
import { type Period, PeriodTimes } from '../../jobs/runs/backfill-rules.ts';
import { type FireSource, nextDue } from '../../jobs/schedule/catch-up.ts';
import { nextInstant } from '../../jobs/schedule/next.ts';
import { readInstantIn, type WallClock, writeInstant } from '../../jobs/schedule/time/instant.ts';
import { isJsonMap, type JsonMap } from '../../jobs/values/field-types.ts';
import type { BackfillRequest } from '../../scheduler/state/model/intent.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { invalidField, readBodyFields } from '../query.ts';
import { type ApiContext, type ApiRequest, wallClockIn } from '../request.ts';
import { bodySource, prepareRun } from '../runs/prepare-run.ts';
import { BACKFILL_OPERATIONS } from './definitions.ts';

const { times: TIMES, ...OTHER_FIELDS } = BACKFILL_OPERATIONS['backfill-start'].fields;

export interface BackfillPlan {
  readonly view: JobView;
  /** Its `times` can be empty. */
  readonly wanted: BackfillRequest;
  /** Absent if the request lists its times. */
  readonly period?: Period;
  /** One warning for each setting of the job that removes times from the period. */
  readonly omissions: readonly string[];
}

export function readBackfillRequest(context: ApiContext, request: ApiRequest, view: JobView, sent: Json): BackfillPlan {
  if (!isJsonMap(sent)) throw new CodedError('invalid', 'the body is not a JSON object such as {"from": "72h"}');
  const { from, to, parallel = 1, wait_workflow: waits, missing } = readBodyFields(OTHER_FIELDS, sent);
  const { times: listed = null } = sent;
  if (listed === null ? from === undefined : (from ?? to) !== undefined)
    throw new CodedError('invalid', 'specify either from, optionally with to, or times');
  const clock = wallClockIn(context, view.zone);
  const toMs = Math.min(to?.(clock) ?? clock.nowMs, clock.nowMs);
  const options = {
    name: view.job.name,
    parallel,
    waitsForWorkflows: waits === 'true',
    ...(missing === 'true' && { isMissingOnly: true as const }),
    ...readInputs(request, view, sent),
  };
  if (from === undefined) return { view, wanted: { ...options, times: listedTimes(listed, clock) }, omissions: [] };
  const period = { fromMs: from(clock), toMs };
  const { times, omissions } = scheduledTimes(context, view, period);
  return { view, wanted: { ...options, times }, period, omissions };
}

function readInputs(request: ApiRequest, view: JobView, { inputs = null }: JsonMap): Pick<BackfillRequest, 'change'> {
  if (inputs === null) return {};
  const job = fullJob(view.job);
  const { change: overrides } = prepareRun(job, { fields: { inputs }, source: bodySource(request) });
  return overrides.inputValues === undefined ? {} : { change: overrides };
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
  { fromMs, toMs }: Period,
): { readonly times: readonly number[]; readonly omissions: readonly string[] } {
  if (fromMs < 0 || fromMs > toMs)
    throw new CodedError('invalid', "'from' must be a past time, and not later than 'to'");
  const origin = { defaultZone: view.zone, nowMs: clock.now(), anchorMs: view.anchorMs, before: view };
  const source = { ...backend.schedules.preview(fullJob(view.job), origin, fromMs - 1), disabled: false };
  const found = new PeriodTimes({ fromMs, toMs });
  while (found.add([nextDue({ ...source, cursorMs: found.cursorMs }) ?? []].flat()));
  return { times: found.times, omissions: omissionsOf(source, toMs, found.times.length) };
}

/** Looks for a time of the bare schedule before the job's start, after its end, and in a blackout. */
function omissionsOf(source: FireSource, toMs: number, kept: number): readonly string[] {
  const { schedule, context, cursorMs, startsAtMs, expiresAtMs, closures } = source;
  const after = (atMs: number): number =>
    nextInstant(schedule, context, Math.max(atMs, cursorMs)) ?? Number.POSITIVE_INFINITY;
  const omissions: string[] = [];
  if (startsAtMs !== null && after(cursorMs) <= Math.min(toMs, startsAtMs - 1))
    omissions.push(`the job's starts_at omits the times before ${writeInstant(startsAtMs)}`);
  if (expiresAtMs !== null && after(expiresAtMs) <= toMs)
    omissions.push(`the job's expires_at omits the times after ${writeInstant(expiresAtMs)}`);
  if (closures === undefined) return omissions;
  let surplusMs = after((startsAtMs ?? 0) - 1);
  for (let count = 0; count < kept; count += 1) surplusMs = after(surplusMs);
  if (surplusMs <= Math.min(toMs, expiresAtMs ?? toMs))
    omissions.push("the job's blackout or calendars omit some times of the period");
  return omissions;
}
