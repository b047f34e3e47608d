/**
 * Creates a queue, or changes the given fields of an existing one. Producers and workers call this each time they start,
 * so a request that changes nothing writes nothing, and needs no permission to edit jobs.
 */

import { CodedError } from '../../base/errors.ts';
import { decodeText } from '../../base/text/decode.ts';
import { withoutImplied } from '../../jobs/defaults.ts';
import { OLD_DEFAULTS } from '../../jobs/fields/defaults-field.ts';
import { fullJob, isQueue, type Job } from '../../jobs/job.ts';
import { isAtLeast } from '../../jobs/role.ts';
import { isJsonMap, type Json, type JsonMap } from '../../jobs/values/field-types.ts';
import type { Warning } from '../../jobs/warning.ts';
import { insufficientRole } from '../access/authorize.ts';
import type { CallerPermissions } from '../access/credentials.ts';
import { plannedChanges, writeDocument } from '../jobs/job-diff.ts';
import { readPreparedJob, warningsOf } from '../jobs/prepare-job.ts';
import { putSingle } from '../jobs/put-job.ts';
import { unknownFieldsError, withFieldNames } from '../jobs/unknown-fields.ts';
import { parseJson, shorten, shortenValue, writeJson } from '../json.ts';
import { invalid } from '../problem.ts';
import { withRawOptions, writeOptions } from '../raw-options.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader } from '../request.ts';
import { type Fields, mergeFields, QUEUE_DEFAULTS } from './queue-document.ts';
import type { SavedQueue } from './schemas.ts';

/** How often to start over if another request changes the job first. */
const TRIES_MAX = 5;

export async function putQueue(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name, given } = readQueue(request);
  for (let tries = 1; ; tries += 1) {
    try {
      return await saveQueue(context, { ...request, name }, given);
    } catch (error) {
      if (tries === TRIES_MAX || !(error instanceof CodedError && error.code === 'changed')) throw error;
    }
  }
}

/** Over NATS, the name is a field of the body. */
function readQueue(request: ApiRequest): { readonly name: string; readonly given: Fields } {
  const { body } = request;
  const value = body.byteLength === 0 ? {} : withRawOptions(parseJson(body), () => decodeText(body, 'the body'));
  if (!isJsonMap(value)) throw invalidQueue('', value, 'a JSON object with job fields', 'is not an object');
  const { name = request.name, ...given } = withFieldNames(value);
  if (typeof name !== 'string' || name === '') throw invalidQueue('name', name, 'the name of a job', 'is required');
  if (request.name !== '' && name !== request.name)
    throw invalidQueue('name', name, shorten(request.name, 60), 'differs from the name in the URL');
  const unknown = unknownFieldsError(given, `queue ${shorten(name, 60)}`);
  if (unknown !== undefined) throw unknown;
  const config = given['executor_config'];
  return { name, given: isJsonMap(config) ? { ...given, executor_config: writeOptions(config) } : given };
}

function invalidQueue(field: string, value: Json, allowed: string, message: string): CodedError {
  return invalid('the queue', [{ field, value: shortenValue(value), allowed, message }]);
}

async function saveQueue(context: ApiContext, request: ApiRequest, given: Fields): Promise<ApiResponse> {
  const { name, rights } = request;
  await context.backend.catchUp();
  const stored = (await context.backend.jobs.get(name))?.job;
  const before = stored && fullJob(stored.job);
  if (before !== undefined && Object.keys(given).length === 0) return unchanged(before);
  const body = writeJson({
    ...mergeFields(before === undefined ? QUEUE_DEFAULTS : ownFields(before), given),
    name,
  });
  const mayEdit = rights === undefined || isAtLeast(rights.role, 'operator');
  const prepared = await readPreparedJob(context, {
    ...request,
    query: {},
    body: Buffer.from(body),
    awaitsWorkers: true,
  }).catch((error: unknown) => {
    // A validation error quotes values, which may be stored secrets.
    const isInvalid = error instanceof CodedError && error.code === 'invalid';
    throw isInvalid && !mayEdit && before !== undefined
      ? denial(context, request, rights, `changing queue ${name}`)
      : error;
  });
  // As in `plan`, a caller who cannot see secrets must not be able to confirm a guess.
  const changes = plannedChanges(before, prepared.full).filter(({ secret }) => mayEdit || secret !== true);
  const changed = before === undefined ? [] : changes.map(({ field }) => field);
  if (before !== undefined && changed.length === 0) return unchanged(before);
  if (!mayEdit) {
    const what = before === undefined ? `creating queue ${name}` : `changing ${changed.join(', ')} of queue ${name}`;
    throw denial(context, request, rights, what);
  }
  // Repeating this operation is harmless. Under the caller's request ID, a second try would get the first one's refusal.
  const own = { ...request, requestId: undefined };
  // The expected version covers the kept values too, and its refusal makes `putQueue` start over.
  const { assumesDefaults: _set, assumesKept: _kept, ...wanted } = prepared;
  const { job } = await putSingle(context, own, { ...wanted, expectedIndex: stored?.modifiedIndex ?? null }, body);
  const warnings = warningsOf(context, prepared, job);
  return saved({ name, outcome: before === undefined ? 'created' : 'updated', changed }, warnings);
}

/** A queue keeps its one target whatever the cluster's `default-targets`. */
function ownFields(queue: Job): Fields {
  const document = writeDocument(queue) as JsonMap;
  return { ...(queue.defaults === OLD_DEFAULTS ? document : withoutImplied(document)), targets: queue.targets };
}

function denial(context: ApiContext, { by, name }: ApiRequest, rights: CallerPermissions, what: string): CodedError {
  if (rights.hasToken === true && by !== undefined) context.refused({ by, operation: 'queue-put', about: name });
  return insufficientRole(rights, what, 'operator');
}

function unchanged(job: Job): ApiResponse {
  const { name } = job;
  const warnings = isQueue(job) ? [] : [`job ${name} was not created as a queue, and keeps its own settings`];
  return saved({ name, outcome: 'unchanged', changed: [] }, warnings);
}

function saved(body: SavedQueue, warnings: readonly Warning[]): ApiResponse {
  return { status: 200, headers: warningHeader(warnings), body };
}
