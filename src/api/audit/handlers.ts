/** Handlers for the audit log, and for listing, comparing and restoring earlier versions of a job. */

import { CodedError } from '../../base/errors.ts';
import { type Attributed, formatCaller } from '../../jobs/caller.ts';
import type { Job } from '../../jobs/job.ts';
import { migratedJob } from '../../jobs/migration.ts';
import { formatDuration } from '../../jobs/schedule/time/duration.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { AuditedFields } from '../../scheduler/state/model/audit-rows.ts';
import { BULK_ACTIONS } from '../../scheduler/state/model/bulk-action.ts';
import { writePause, writePausedType } from '../job-json.ts';
import { restoreWarnings } from '../jobs/deletion-gap.ts';
import { type ChangeJson, jobChanges, nameOfField, shownFields, writeDocument } from '../jobs/job-diff.ts';
import { putWithRemains } from '../jobs/put-job.ts';
import { restartWarnings } from '../jobs/restarted-schedule.ts';
import { type JsonOut, shorten, writeJson } from '../json.ts';
import { OPERATION_ENTRIES, OPERATIONS } from '../operation-table.ts';
import { unknownJob } from '../problem.ts';
import { readFields } from '../query.ts';
import { writeAuditCursor } from '../query-parsers.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  indexHeader,
  wallClockIn,
  withWarnings,
} from '../request.ts';
import type { VersionView } from '../state/job-versions.ts';
import { lostStream, remainsOf, remainsWarnings } from './job-remains.ts';
import type { AuditView } from './list-audit.ts';

export const AUDIT_HANDLERS = {
  audit: listAudit,
  'deleted-jobs': listDeletedJobs,
  versions: listVersions,
  version: getVersion,
  'version-restore': restoreVersion,
};

const LIMIT = 100;

async function listAudit(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const query = readFields(OPERATIONS.audit.query, request.query);
  const { job, by = '', refused, limit = LIMIT, cursor = null, after = null } = query;
  const clock = wallClockIn(context);
  const operations = query.operation?.split(',').map((name) => name.trim());
  const page = await context.backend.audit.list({
    sinceMs: query.since?.(clock) ?? null,
    untilMs: query.until?.(clock) ?? null,
    isWanted: (row, list) =>
      (refused === undefined || (refused === 'true') === (list === 'refusal')) &&
      (operations === undefined || operations.includes(row.operation)) &&
      (job === undefined || (row.about === job && JOB_OPERATION_NAMES.has(row.operation))),
    by,
    limit,
    cursor,
    after,
  });
  const next = page.next === null ? null : writeAuditCursor(page.next);
  const body = { items: page.items.map(writeAuditEntry), next, newest: writeAuditCursor(page.newest) };
  return { status: 200, headers: indexHeader(page.index), body };
}

/** Operations whose audit entries refer to a job. */
const JOB_OPERATION_NAMES: ReadonlySet<string> = new Set([
  ...OPERATION_ENTRIES.flatMap(([name, { http }]) => (http.some((route) => route.includes('/:job')) ? [name] : [])),
  'run-now',
  'run-retry',
  ...BULK_ACTIONS.map((action) => `runs-${action}`),
  'backfill-cancel',
  'backfill-resume',
  'run-stop',
  'workflow-cancel',
  'workflow-retry',
  'workflow-mark',
  'note-results',
]);

function writeAuditEntry(view: AuditView) {
  const { id, atMs, operation, about, run, list, count } = view;
  const changes = changesOf(view);
  return {
    id,
    at: writeInstant(atMs),
    by: writeBy(view),
    operation,
    about,
    ...(run === undefined ? {} : { run }),
    ...(changes.length === 0 ? {} : { changes }),
    ...(list === 'refusal' ? { refused: true } : {}),
    ...(count === undefined ? {} : { count }),
  };
}

function changesOf({ versions, fields, before, after }: AuditView): readonly ChangeJson[] {
  if (versions !== undefined) return jobChanges(versions[0].job, versions[1].job);
  // The versions have been pruned; only the names of the changed fields remain.
  if (fields !== undefined)
    return shownFields(fields).map((field) => ({ field: nameOfField(field), before: null, after: null }));
  const names = new Set([...Object.keys(before ?? {}), ...Object.keys(after ?? {})]);
  return [...names].map((name) => ({
    field: NAMES.get(name) ?? name,
    before: writeAuditValue(before, name),
    after: writeAuditValue(after, name),
  }));
}

/** API names of the stored fields that are spelled differently. */
const NAMES: ReadonlyMap<string, string> = new Map([
  ['isDrained', 'drained'],
  ['untilMs', 'until'],
  ['successCount', 'success_count'],
  ['errorCount', 'error_count'],
  ['expiresMs', 'expires_at'],
  ['defaultZone', 'default_zone'],
  ['defaultTargets', 'default_targets'],
  ['isAllExplicit', 'default_targets_explicit'],
  ['keepFiresMs', 'keep_fires'],
  ['keepAuditMs', 'keep_audit'],
  ['pendingRunsMax', 'pending_runs'],
]);

function writeAuditValue(standing: AuditedFields | undefined, name: string): JsonOut {
  const value = new Map(Object.entries(standing ?? {})).get(name) ?? null;
  if (typeof value !== 'number' || !name.endsWith('Ms')) return value;
  return name.startsWith('keep') ? formatDuration(value) : writeInstant(value);
}

async function listDeletedJobs({ backend }: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { find = '', limit = LIMIT, cursor = null } = readFields(OPERATIONS['deleted-jobs'].query, request.query);
  const page = await backend.audit.deletedJobs({ find, limit, cursor });
  const items = page.items.map(({ name, version, deleted }) => ({
    name,
    version,
    deleted_at: writeInstant(deleted.atMs),
    deleted_by: writeBy(deleted),
  }));
  return { status: 200, headers: indexHeader(page.index), body: { items, next: page.next?.toString() ?? null } };
}

async function listVersions(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { versions, index } = await versionsOf(context, request);
  const body = versions.map((version, position) => writeVersion(version, versions[position + 1]));
  return { status: 200, headers: indexHeader(index), body };
}

async function getVersion(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { from } = readFields(OPERATIONS.version.query, request.query);
  const { versions, index } = await versionsOf(context, request);
  const version = find(versions, request.id, request.name);
  const other =
    from === undefined ? versions[versions.indexOf(version) + 1] : find(versions, String(from), request.name);
  const body = {
    ...writeVersion(version, other),
    compared_with: other?.index ?? null,
    job: writeDocument(version.job),
  };
  return { status: 200, headers: indexHeader(index), body };
}

/** Goes through an ordinary put, so that the old version is validated like any job. */
async function restoreVersion(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  // The version may have just been written through another server.
  await context.backend.catchUp();
  const { versions } = await versionsOf(context, request);
  const version = find(versions, request.id, request.name);
  const { job, deleted } = version;
  const live = (await context.backend.jobs.get(request.name))?.job;
  const document = writeDocument(migratedJob(job, context.backend.cluster.facts()));
  const startedMs = context.clock.now();
  const response = await putWithRemains(
    context,
    { ...request, query: {}, body: Buffer.from(writeJson(document)) },
    remainsOf(context, { versions, version, live }),
  );
  if (response.status !== 201) return response;
  const undoesDeletion = (deleted ?? versions[0]?.deleted) !== undefined;
  return withWarnings(response, [
    ...disabledWarnings(versions[0]?.job, job),
    ...remainsWarnings(context, { versions, version, live }),
    ...(versions[0]?.deleted === undefined ? [] : restartWarnings(job, versions[0].deleted.atMs, startedMs)),
    ...(undoesDeletion ? await restoreWarnings(context, request.name) : []),
  ]);
}

/** Disabling a job creates a version too, so undoing an edit can stop or restart the job. */
function disabledWarnings(before: Job | undefined, { name, disabled }: Job): readonly string[] {
  if (before === undefined || before.disabled === disabled) return [];
  const [state, undo] = disabled ? ['disabled', 'enable'] : ['enabled', 'disable'];
  return [`job ${name} is now ${state}, as it was in this version; to ${undo} it again: carillon job ${undo} ${name}`];
}

async function versionsOf({ backend }: ApiContext, { name }: ApiRequest) {
  const found = await backend.audit.versions(name);
  if (found.versions.length === 0) throw unknownJob(name);
  return found;
}

function find(versions: readonly VersionView[], id: string, name: string): VersionView {
  const found = versions.find(({ index }) => String(index) === id);
  if (found !== undefined) return found;
  const known = versions.slice(0, SHOWN_MAX).map(({ index }) => index);
  const more = versions.length > SHOWN_MAX ? ' and earlier ones' : '';
  throw new CodedError(
    'not-found',
    `job '${name}' has no version '${shorten(id, 60)}'; there are: ${known.join(', ')}${more}`,
  );
}

const SHOWN_MAX = 10;

function writeVersion(version: VersionView, other: VersionView | undefined) {
  const { index, atMs, job, isCurrent, deleted } = version;
  return {
    version: index,
    at: writeInstant(atMs),
    by: writeBy(version),
    current: isCurrent,
    changes: other === undefined ? [] : jobChanges(other.job, job),
    ...(deleted === undefined ? {} : { deleted_at: writeInstant(deleted.atMs), deleted_by: writeBy(deleted) }),
    ...(deleted?.pause && { paused: writePause(deleted.pause) }),
    ...(deleted?.typePauses && { paused_types: deleted.typePauses.map(writePausedType) }),
    ...(lostStream(version) && { rereads_stream: job.natsStream }),
  };
}

function writeBy({ by }: Attributed): string | null {
  return by === undefined ? null : formatCaller(by);
}
