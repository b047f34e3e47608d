/** Handlers that purge a job's backlog and report the progress. */
import { CodedError } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import { withNearestName } from '../../base/text/nearest-name.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { parseJson, shorten } from '../json.ts';
import { COMMON_QUERY } from '../operation-table.ts';
import { unknownJob } from '../problem.ts';
import { invalidField, readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, requireFeatureLevel, withWarnings } from '../request.ts';
import { expectResult, submit } from '../submit.ts';
import { PURGE_OPERATIONS, type Purge } from './purge-definitions.ts';

export const PURGE_HANDLERS = { 'queue-purge': purgeQueue, 'queue-purge-get': getPurge };

const QUERY = PURGE_OPERATIONS['queue-purge'].query;
const KEPT_PAYLOADS =
  'disk space is low, and cancelled runs keep their payloads: lower keep_runs to free them. A purge with --delete-payloads (delete_payloads=true) deletes them instead';

async function purgeQueue(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  rejectIgnoredFilters(request);
  const { only = null, delete_payloads } = readFields(QUERY, request.query);
  const evictsPayloads = delete_payloads === 'true';
  if (evictsPayloads) await requireFeatureLevel(context, 'delete_payloads', levelOf('freeing-space'));
  const intent = { type: 'purge-queue', name: request.name, only, ...(evictsPayloads && { evictsPayloads }) } as const;
  const body = `${only ?? ''}${evictsPayloads ? ' payloads' : ''}`;
  const { job } = expectResult(await submit(context, request, intent, { body }), 'job');
  const warnings = job.purge?.wasDiskLow && !evictsPayloads ? [KEPT_PAYLOADS] : [];
  return withWarnings({ status: 202, headers: {}, body: writePurge(job) }, warnings);
}

async function getPurge({ backend }: ApiContext, { name }: ApiRequest): Promise<ApiResponse> {
  const found = await backend.jobs.get(name);
  if (found === undefined) throw unknownJob(name);
  return { status: 200, headers: {}, body: writePurge(found.job) };
}

/** A filter that is ignored would cancel more runs than intended. */
function rejectIgnoredFilters({ query, body }: ApiRequest): void {
  const known = Object.keys({ ...QUERY, ...COMMON_QUERY });
  const unknown = Object.keys(query).find((field) => !known.includes(field));
  if (unknown !== undefined)
    throw new CodedError('invalid', `unknown field: ${withNearestName(shorten(unknown, 60), known)}`);
  if (query['only'] === '') throw invalidField('only', '', QUERY.only.allowed, 'is empty');
  // Over NATS, the body holds the name and the query fields.
  const sent = body.byteLength === 0 ? {} : parseJson(body);
  if (!isJsonMap(sent) || Object.keys(sent).some((field) => field !== 'name' && !Object.hasOwn(query, field)))
    throw new CodedError(
      'invalid',
      'the request has a body: the filter belongs in the query string, as in ?only=delayed',
    );
}

function writePurge({ job: { name }, purge }: JobView): Purge {
  if (purge === undefined) throw new CodedError('not-found', `job '${name}' has never been purged`);
  const { only, runs, cancelled, sinceMs, cursor, evictsPayloads } = purge;
  const done = cursor === null;
  return {
    name,
    only,
    runs,
    remaining: done ? 0 : Math.max(0, runs - cancelled),
    done,
    started_at: writeInstant(sinceMs),
    ...(evictsPayloads && { deletes_payloads: true }),
  };
}
