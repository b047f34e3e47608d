/** Handlers that purge a job's backlog and report the progress. */

import { CodedError } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import { PURGED_KINDS, type PurgedKind, sizeOfBacklog } from '../../jobs/runs/queue-purge.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { JobView, ListedRun } from '../../scheduler/state/model/views.ts';
import { unknownJob } from '../problem.ts';
import { readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, requireFeatureLevel, withWarnings } from '../request.ts';
import { requireJob } from '../require-job.ts';
import { writeListedRuns } from '../runs/listed-json.ts';
import { visibilityFor } from '../runs/visibility.ts';
import { SAMPLE_MAX } from '../selection/actions/handlers.ts';
import { listedMatch } from '../selection/handlers.ts';
import { scanRuns } from '../selection/scan.ts';
import { expectResult, submit } from '../submit.ts';
import { PURGE_OPERATIONS, type Purge } from './purge-definitions.ts';

export const PURGE_HANDLERS = { 'queue-purge': purgeQueue, 'queue-purge-get': getPurge };

const QUERY = PURGE_OPERATIONS['queue-purge'].query;
/** A preview's sample is shorter, and the count of a type is partial, if the search takes longer. */
const SAMPLE_MS = 2_000;
const KEPT_PAYLOADS =
  'disk space is low, and cancelled runs keep their payloads: set a short keep_runs_for to free them. A purge with --delete-payloads (delete_payloads=true) deletes them instead';

async function purgeQueue(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { only = null, type, delete_payloads, preview } = readFields(QUERY, request.query);
  if (preview === 'true') return previewPurge(context, request, only, type);
  const evictsPayloads = delete_payloads === 'true';
  const body = `${only ?? ''}${evictsPayloads ? ' payloads' : ''}${type === undefined ? '' : ` type ${type}`}`;
  if (type !== undefined) await requireFeatureLevel(context, 'type', levelOf('type-controls'));
  await context.compression?.order.wait(request.name);
  const ofType = type !== undefined && {
    ofType: { runType: type, runs: (await findRuns(context, request, only, type)).runs },
  };
  const intent = {
    type: 'purge-queue',
    name: request.name,
    only,
    ...ofType,
    ...(evictsPayloads && { evictsPayloads }),
  } as const;
  const { job } = expectResult(await submit(context, request, intent, { body }), 'job');
  const warnings = job.purge?.wasDiskLow && !evictsPayloads ? [KEPT_PAYLOADS] : [];
  return withWarnings({ status: 202, headers: {}, body: writePurge(job) }, warnings);
}

async function getPurge(context: ApiContext, { name }: ApiRequest): Promise<ApiResponse> {
  const found = await requireJob(context, name);
  return { status: 200, headers: {}, body: writePurge(found.job) };
}

async function previewPurge(
  context: ApiContext,
  request: ApiRequest,
  only: PurgedKind | null,
  type: string | undefined,
): Promise<ApiResponse> {
  const { name } = request;
  const found = await findRuns(context, request, only, type);
  const counts = await context.backend.jobs.contents(name);
  if (counts === undefined) throw unknownJob(name);
  const sample = await writeListedRuns(context, request, found.sample);
  const size =
    type === undefined
      ? { runs: sizeOfBacklog(counts.backlog, only) }
      : { runs: found.runs, ...(found.isPartial && { at_least: true }) };
  return { status: 200, headers: {}, body: { name, ...size, sample } };
}

/** Without a type it stops after the sample, because the job's counters have the number of runs. */
async function findRuns(
  context: ApiContext,
  request: ApiRequest,
  only: PurgedKind | null,
  type: string | undefined,
): Promise<{ readonly runs: number; readonly isPartial: boolean; readonly sample: readonly ListedRun[] }> {
  await context.backend.catchUp();
  await requireJob(context, request.name);
  const nowMs = context.clock.now();
  const sample: ListedRun[] = [];
  let runs = 0;
  const { next } = await scanRuns(context, {
    selector: { job: request.name, phases: only === null ? PURGED_KINDS : [only], ...(type && { type: [type] }) },
    ...{ visible: visibilityFor(request), cursor: null, nowMs, timeoutMs: SAMPLE_MS },
    visit: (match) => {
      if (++runs <= SAMPLE_MAX) sample.push(listedMatch(match, nowMs));
      return type !== undefined || runs < SAMPLE_MAX;
    },
  });
  return { runs, isPartial: next !== null, sample };
}

function writePurge({ job: { name }, purge }: JobView): Purge {
  if (purge === undefined) throw new CodedError('not-found', `job '${name}' has never been purged`);
  const { only, runType, cancelled, sinceMs, endedMs, cursor, evictsPayloads, earlierPayloads } = purge;
  const done = cursor === null;
  const runs = runType === undefined ? purge.runs : Math.max(done ? 0 : purge.runs, cancelled);
  return {
    name,
    only,
    ...(runType !== undefined && { type: runType }),
    runs,
    remaining: done ? 0 : Math.max(0, runs - cancelled),
    done,
    started_at: writeInstant(sinceMs),
    ...(endedMs !== undefined && { finished_at: writeInstant(endedMs) }),
    ...(evictsPayloads && { deletes_payloads: true }),
    ...(earlierPayloads !== undefined && { earlier_payloads: earlierPayloads }),
  };
}
