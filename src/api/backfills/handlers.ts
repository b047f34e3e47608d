/** Handlers that start, list, show and cancel backfills. */
import { pauseOn } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { backfillWarnings } from '../../jobs/field-warnings.ts';
import { fullJob } from '../../jobs/job.ts';
import { KEPT_BACKFILLS_MAX } from '../../jobs/runs/backfill.ts';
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
import { expectResult, submit } from '../submit.ts';
import { stateOfBackfill, writeBackfill, writeBackfillTime } from './backfill-json.ts';
import { BACKFILL_OPERATIONS } from './definitions.ts';
import { readBackfillRequest } from './read-request.ts';
import type { BackfillReads } from './reads.ts';

export const BACKFILL_HANDLERS = {
  'backfill-start': startBackfill,
  backfills: listBackfills,
  backfill: getBackfill,
  'backfill-cancel': cancelBackfill,
};

const PAGE_DEFAULT = 100;
const POLL_MS = 100;

type Found = NonNullable<Awaited<ReturnType<BackfillReads['get']>>>;

async function startBackfill(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const sent = request.body.byteLength === 0 ? {} : parseJson(request.body);
  await context.backend.catchUp();
  const view = (await context.backend.jobs.get(request.name))?.job;
  if (view === undefined) throw unknownJob(request.name);
  const intent = { type: 'start-backfill', ...readBackfillRequest(context, view, sent) } as const;
  // The fields as sent: by the time of a retry, `24h` means other times.
  const body = JSON.stringify(
    Object.keys(BACKFILL_OPERATIONS['backfill-start'].fields).map((field) => (sent as Query)[field]),
  );
  const result = await submit(context, request, intent, { body, callerKey: request.requestId });
  const { backfill } = expectResult(result, 'backfill');
  const warnings = backfillWarnings(fullJob(view.job), Math.min(intent.parallel, intent.times.length));
  return withWarnings(await changed(context, backfill, 202), warnings);
}

async function cancelBackfill(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  await context.backend.catchUp();
  const { id } = (await readBackfill(context, request.id)).row;
  expectResult(await submit(context, request, { type: 'cancel-backfill', backfill: id }), 'backfill');
  return changed(context, id, 200);
}

async function changed(context: ApiContext, id: string, status: number): Promise<ApiResponse> {
  return { status, headers: {}, body: writeBackfill(await readAfterWrite(readBackfill(context, id))) as JsonOut };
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
