/** Handlers that purge a job's backlog and report the progress. */
import { CodedError } from '../../base/errors.ts';
import { PURGED_KINDS, type PurgedKind, sizeOfBacklog } from '../../jobs/runs/queue-purge.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { JobView, ListedRun } from '../../scheduler/state/model/views.ts';
import { unknownJob } from '../problem.ts';
import { readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, withWarnings } from '../request.ts';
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
/** A preview's sample is shorter if the search for it takes longer. */
const SAMPLE_MS = 2_000;
const KEPT_PAYLOADS =
  'disk space is low, and cancelled runs keep their payloads: set a short keep_runs_for to free them. A purge with --delete-payloads (delete_payloads=true) deletes them instead';

async function purgeQueue(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { only = null, delete_payloads, preview } = readFields(QUERY, request.query);
  if (preview === 'true') return previewPurge(context, request, only);
  const evictsPayloads = delete_payloads === 'true';
  const intent = { type: 'purge-queue', name: request.name, only, ...(evictsPayloads && { evictsPayloads }) } as const;
  const body = `${only ?? ''}${evictsPayloads ? ' payloads' : ''}`;
  await context.compression?.order.wait(request.name);
  const { job } = expectResult(await submit(context, request, intent, { body }), 'job');
  const warnings = job.purge?.wasDiskLow && !evictsPayloads ? [KEPT_PAYLOADS] : [];
  return withWarnings({ status: 202, headers: {}, body: writePurge(job) }, warnings);
}

async function getPurge(context: ApiContext, { name }: ApiRequest): Promise<ApiResponse> {
  const found = await requireJob(context, name);
  return { status: 200, headers: {}, body: writePurge(found.job) };
}

async function previewPurge(context: ApiContext, request: ApiRequest, only: PurgedKind | null): Promise<ApiResponse> {
  const { name } = request;
  await context.backend.catchUp();
  const counts = await context.backend.jobs.contents(name);
  if (counts === undefined) throw unknownJob(name);
  const nowMs = context.clock.now();
  const found: ListedRun[] = [];
  await scanRuns(context, {
    selector: { job: name, phases: only === null ? PURGED_KINDS : [only] },
    ...{ visible: visibilityFor(request), cursor: null, nowMs, timeoutMs: SAMPLE_MS },
    visit: (match) => found.push(listedMatch(match, nowMs)) < SAMPLE_MAX,
  });
  const sample = await writeListedRuns(context, request, found);
  return { status: 200, headers: {}, body: { name, runs: sizeOfBacklog(counts.backlog, only), sample } };
}

function writePurge({ job: { name }, purge }: JobView): Purge {
  if (purge === undefined) throw new CodedError('not-found', `job '${name}' has never been purged`);
  const { only, runs, cancelled, sinceMs, endedMs, cursor, evictsPayloads, earlierPayloads } = purge;
  const done = cursor === null;
  return {
    name,
    only,
    runs,
    remaining: done ? 0 : Math.max(0, runs - cancelled),
    done,
    started_at: writeInstant(sinceMs),
    ...(endedMs !== undefined && { finished_at: writeInstant(endedMs) }),
    ...(evictsPayloads && { deletes_payloads: true }),
    ...(earlierPayloads !== undefined && { earlier_payloads: earlierPayloads }),
  };
}
