/** Handlers that create or replace one job (`put`), or validate it without saving (`check`). */

import { sha256Hex } from '../../base/hash.ts';
import { unknownLimit } from '../../jobs/placement/concurrency-limit.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import { warningLists } from '../../jobs/warning.ts';
import type { JobRemains } from '../../scheduler/state/model/audit-rows.ts';
import { jobPath, jobResponse, writeJob } from '../job-json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, clusterNow, warningHeader } from '../request.ts';
import { expectResult, requestIdOf, submit } from '../submit.ts';
import { retryOnStaleDefaults } from './choose-defaults.ts';
import { effectsOf } from './job-effects.ts';
import type { SaveRequest } from './mistakes.ts';
import { readExpected, withStoredJob } from './preconditions.ts';
import {
  desiredJob,
  jobError,
  type PreparedJob,
  plannedWarnings,
  putError,
  readPreparedJob,
  warningsOf,
} from './prepare-job.ts';
import { writePreview } from './preview-schedule.ts';
import { restoredPosition } from './restored-position.ts';

export function putJob(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  return saveJob(context, request);
}

/** Restores a version of a job. */
export function putWithRemains(
  context: ApiContext,
  request: ApiRequest,
  remains: JobRemains | undefined,
): Promise<ApiResponse> {
  return saveJob(context, { ...request, isRestore: true }, remains);
}

function saveJob(context: ApiContext, request: SaveRequest, remains?: JobRemains): Promise<ApiResponse> {
  let requestId: string | undefined;
  return retryOnStaleDefaults(context, async () => {
    const read = await readPreparedJob(context, request);
    const restored = remains ?? (await restoredPosition(context, request, read.full));
    const prepared = { ...read, ...(restored && { remains: restored }) };
    requestId ??= requestIdOf(context, request);
    return withStoredJob(context, prepared.full.name, () => putPrepared(context, { ...request, requestId }, prepared));
  });
}

async function putPrepared(context: ApiContext, request: ApiRequest, read: PreparedJob): Promise<ApiResponse> {
  const expected = await readExpected(context, request, read.full.name, { mayBeNew: true });
  const prepared = { ...read, ...expected };
  // A retry must have the same options, so they are part of the body hash.
  const asked = [
    ...(prepared.runOnCreate ? ['run on create'] : []),
    ...Object.values(expected).map((index) => `of ${index}`),
  ];
  const body = asked.length === 0 ? request.body : `${asked.join(' ')} ${sha256Hex(request.body)}`;
  const { job, isNew } = await putSingle(context, request, prepared, body);
  const warnings = warningsOf(context, prepared, job);
  const headers = {
    Location: jobPath(job.job.name),
    // The status is 201 either way, as in Dkron.
    ...(isNew ? {} : { 'Carillon-Replaced': 'true' }),
    ...warningHeader(warnings),
  };
  // Repeat the warnings in the body, for clients that do not show headers.
  const stored = {
    ...writeJob(job, clusterNow(context)),
    ...(warnings.length === 0 ? {} : { warnings: warningLists(warnings).warnings }),
  };
  return { ...jobResponse(job, stored, headers), status: 201 };
}

export async function putSingle(
  context: ApiContext,
  request: ApiRequest,
  prepared: PreparedJob,
  body: Uint8Array | string,
) {
  const result = await submit(context, request, { type: 'put-job', ...desiredJob(prepared) }, { body });
  if (result.type === 'refused') throw await putError(context, prepared, result);
  return expectResult(result, 'job');
}

const CHECKED_TIMES = 5;

/** The `check` operation: a dry run of a put, which fails with the same validation errors. */
export async function checkDocument(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend, clock } = context;
  const prepared = await readPreparedJob(context, request);
  const { full: job } = prepared;
  await context.mayPut?.(prepared);
  const stored = await backend.jobs.get(job.name);
  for (const parent of triggersOf(job).parents)
    if ((await backend.jobs.get(parent)) === undefined)
      throw jobError(prepared, { code: 'invalid', message: 'is not there' }, [parent]);
  const missingLimit = job.limits && unknownLimit((await backend.cluster.limits()).limits, job.limits);
  if (missingLimit) throw jobError(prepared, { code: 'invalid', message: missingLimit, field: 'limits' });
  const calendar = backend.schedules.lackOf(job);
  if (calendar) throw jobError(prepared, { code: 'invalid', message: calendar, field: 'calendars' });
  const nowMs = clock.now();
  const { defaultZone } = backend.cluster.facts();
  const source = backend.schedules.preview(job, {
    nowMs,
    defaultZone,
    anchorMs: stored?.job.anchorMs,
    before: stored?.job,
  });
  const warnings = await plannedWarnings(context, prepared, stored?.job);
  const hasEffects = readFields(OPERATIONS.check.query, request.query).effects === 'true';
  const effects = hasEffects && { effects: await effectsOf(context, job) };
  const preview = writePreview(job, source, defaultZone, CHECKED_TIMES, hasEffects ? stored?.job.paused : null);
  return {
    status: 200,
    headers: {},
    body: { name: job.name, exists: stored !== undefined, warnings, ...preview, ...effects },
  };
}
