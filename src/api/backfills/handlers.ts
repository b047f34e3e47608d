/** Handlers that check, start, list, show, cancel and resume backfills. */

import { pauseOn } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { fullJob } from '../../jobs/job.ts';
import { KEPT_BACKFILLS_MAX } from '../../jobs/runs/backfill.ts';
import { backfillRefusal } from '../../jobs/runs/backfill-rules.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { type Warning, warningLists } from '../../jobs/warning.ts';
import { expiredWrite, wasAccepted } from '../expired-write.ts';
import { type JsonOut, parseJson } from '../json.ts';
import { readAfterWrite } from '../partial-write.ts';
import { quotedName, unknownJob } from '../problem.ts';
import { readFields } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  indexHeader,
  type Query,
  whileWaiting,
  withWarnings,
} from '../request.ts';
import { requireJob } from '../require-job.ts';
import { expectResult, submit } from '../submit.ts';
import { stateOfBackfill, writeBackfill, writeBackfillTime } from './backfill-json.ts';
import { BACKFILL_OPERATIONS } from './definitions.ts';
import { type BackfillPlan, readBackfillRequest } from './read-request.ts';
import type { BackfillReads } from './reads.ts';
import { overlapWarning, planWarnings, raceWarnings, rerunWarnings } from './warnings.ts';

export const BACKFILL_HANDLERS = {
  'backfill-start': startBackfill,
  backfills: listBackfills,
  backfill: getBackfill,
  'backfill-cancel': cancelBackfill,
  'backfill-resume': resumeBackfill,
  'backfill-check': checkBackfill,
};

const PAGE_DEFAULT = 100;
const POLL_MS = 100;

type Found = NonNullable<Awaited<ReturnType<BackfillReads['get']>>>;

async function readPlan(context: ApiContext, request: ApiRequest): Promise<BackfillPlan & { readonly sent: Query }> {
  const sent = request.body.byteLength === 0 ? {} : parseJson(request.body);
  await context.backend.catchUp();
  const { job: view } = await requireJob(context, request.name);
  return { ...readBackfillRequest(context, request, view, sent), sent: sent as Query };
}

async function checkBackfill(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const plan = await readPlan(context, request);
  const overlaps = await context.backend.backfills.overlaps(plan.wanted);
  const warnings = [...(await planWarnings(context, plan)), ...overlaps.map(overlapWarning)];
  const refusal = backfillRefusal(fullJob(plan.view.job), plan.wanted.change)?.message ?? null;
  return { status: 200, headers: {}, body: { total: plan.wanted.times.length, ...warningLists(warnings), refusal } };
}

async function startBackfill(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const plan = await readPlan(context, request);
  const { wanted, period, omissions, sent } = plan;
  if (period !== undefined && wanted.times.length === 0) {
    const none = `job '${wanted.name}' has no scheduled time from ${writeInstant(period.fromMs)} to ${writeInstant(period.toMs)}`;
    throw new CodedError('invalid', [none, ...omissions].join('; '));
  }
  const reruns = await context.backend.backfills.reruns(wanted);
  const { count, doneTimes } = reruns;
  const warnings = await planWarnings(context, plan, reruns);
  // The fields as sent: by the time of a retry, `24h` means other times. Stored hashes have no entry for absent inputs.
  const fields = Object.keys(BACKFILL_OPERATIONS['backfill-start'].fields).filter(
    (field) => (field !== 'inputs' || wanted.change !== undefined) && field !== 'missing',
  );
  const body = JSON.stringify(fields.map((field) => sent[field]));
  const result = await submit(
    context,
    request,
    { type: 'start-backfill', ...wanted, ...(wanted.isMissingOnly && doneTimes.length > 0 && { doneTimes }) },
    { body, callerKey: request.requestId },
  );
  const { backfill } = expectResult(result, 'backfill');
  // A backfill that was deleted with its job may never have run.
  const isOfSameJob = backfill.startsWith(`${plan.view.uid}-`);
  if (isOfSameJob && (await readAfterWrite(context.backend.backfills.get(backfill))) === undefined)
    throw expiredWrite(backfill);
  // Read after the write, so that one of two simultaneous requests sees the other.
  const overlaps = (await readAfterWrite(context.backend.backfills.overlaps(wanted))).filter(
    ({ id }) => id !== backfill,
  );
  const raced = count + overlaps.length > 0 ? [] : await readAfterWrite(raceWarnings(context, backfill));
  return changed(context, backfill, 202, [...warnings, ...raced, ...overlaps.map(overlapWarning)]);
}

async function resumeBackfill(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  await context.backend.catchUp();
  if (await isExpiredRepeat(context, request, 'resume-backfill')) throw expiredWrite(request.id);
  const { row } = await readBackfill(context, request.id);
  const { id, cancelled } = row;
  const warnings: Warning[] =
    cancelled === undefined ? [] : (await context.backend.backfills.overlaps(row)).map(overlapWarning);
  if (cancelled !== undefined && warnings.length === 0) warnings.push(...(await rerunWarnings(context, row)));
  const { times } = expectResult(await submit(context, request, { type: 'resume-backfill', backfill: id }), 'backfill');
  if (times > 0 && warnings.length === 0) {
    const overlaps = (await readAfterWrite(context.backend.backfills.overlaps(row))).filter((one) => one.id !== id);
    warnings.push(...overlaps.map(overlapWarning), ...(await readAfterWrite(raceWarnings(context, id))));
  }
  if (cancelled?.isRestored) warnings.push('the cluster that made the backup may have run the remaining times');
  return changed(
    context,
    id,
    200,
    times === 0 ? [`backfill ${id} is not cancelled, so nothing has changed`] : warnings,
  );
}

async function cancelBackfill(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  await context.backend.catchUp();
  if (await isExpiredRepeat(context, request, 'cancel-backfill')) throw expiredWrite(request.id);
  const { id } = (await readBackfill(context, request.id)).row;
  expectResult(await submit(context, request, { type: 'cancel-backfill', backfill: id }), 'backfill');
  return changed(context, id, 200);
}

async function isExpiredRepeat(
  context: ApiContext,
  request: ApiRequest,
  type: 'resume-backfill' | 'cancel-backfill',
): Promise<boolean> {
  const isMissing = (await context.backend.backfills.get(request.id)) === undefined;
  return isMissing && wasAccepted(context, request, { type, backfill: request.id });
}

async function changed(
  context: ApiContext,
  id: string,
  status: number,
  warnings: readonly Warning[] = [],
): Promise<ApiResponse> {
  const body = {
    ...writeBackfill(await readAfterWrite(readBackfill(context, id))),
    ...(warnings.length > 0 && { warnings: warningLists(warnings).warnings }),
  };
  return withWarnings({ status, headers: {}, body: body as JsonOut }, warnings);
}

async function listBackfills({ backend }: ApiContext, { query }: ApiRequest): Promise<ApiResponse> {
  const {
    job = null,
    active,
    limit = PAGE_DEFAULT,
    cursor = null,
  } = readFields(BACKFILL_OPERATIONS.backfills.query, query);
  const page = await backend.backfills.list({ job, isActiveOnly: active === 'true', limit, cursor });
  if (page === undefined) throw unknownJob(job ?? '');
  const body = { items: page.items.map(writeBackfill), next: page.next };
  return { status: 200, headers: indexHeader(page.index), body: body as JsonOut };
}

async function getBackfill(context: ApiContext, { id, query }: ApiRequest): Promise<ApiResponse> {
  const { skip = 0, wait } = readFields(BACKFILL_OPERATIONS.backfill.query, query);
  const read = (): Promise<Found> => readBackfill(context, id, skip);
  const found = await (wait === undefined ? read() : whileWaiting(context, () => untilChanged(context, read, wait)));
  const times = { active: found.row.active.map(writeBackfillTime), results: found.results.map(writeBackfillTime) };
  return { status: 200, headers: indexHeader(found.index), body: { ...writeBackfill(found), ...times } as JsonOut };
}

async function untilChanged({ clock }: ApiContext, read: () => Promise<Found>, waitMs: number): Promise<Found> {
  const untilMs = clock.monotonic() + waitMs;
  let found = await read();
  const state = stateOfBackfill(found.row);
  const isSame = ({ row, results }: Found): boolean =>
    results.length === 0 && row.endedMs === null && stateOfBackfill(row) === state;
  while (isSame(found) && clock.monotonic() < untilMs) {
    await pauseOn(clock, Math.min(POLL_MS, untilMs - clock.monotonic()));
    found = await read();
  }
  return found;
}

async function readBackfill({ backend }: ApiContext, id: string, skip?: number): Promise<Found> {
  const found = await backend.backfills.get(id, skip);
  if (found !== undefined) return found;
  const hint = `a job keeps its last ${KEPT_BACKFILLS_MAX}, until it is deleted`;
  throw new CodedError('not-found', `there is no backfill ${quotedName(id)}: ${hint}`);
}
