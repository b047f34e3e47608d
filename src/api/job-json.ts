/** Serialises jobs for clients: Dkron's fields, with Go's zero values, plus Carillon's own. */

import { formatCaller } from '../jobs/caller.ts';
import { OLD_DEFAULTS } from '../jobs/fields/defaults-field.ts';
import type { Field } from '../jobs/fields/field.ts';
import { fullJob } from '../jobs/job.ts';
import { fieldsUpTo, JOB_FIELDS } from '../jobs/job-fields.ts';
import { keptValuesOf } from '../jobs/kept-values.ts';
import { hasPauseEnded, type Pause } from '../jobs/pause.ts';
import { writeInstant } from '../jobs/schedule/time/instant.ts';
import { legacyZoneWarning } from '../jobs/schedule/time/zone-names.ts';
import { restoreOfPause } from '../jobs/stored-wording.ts';
import { WRITTEN_INPUT } from '../jobs/values/raw-input.ts';
import { NEVER_MS } from '../scheduler/state/model/rows.ts';
import type { Acknowledgement, Quarantine } from '../scheduler/state/model/status-row.ts';
import type { JobView, MissView, PauseView } from '../scheduler/state/model/views.ts';
import type { JsonOut } from './json.ts';
import { writeOptions } from './raw-options.ts';
import { type ApiContext, type ApiResponse, warningHeader } from './request.ts';
import { writeArrival, writeInstantOrNull, writeInstantOrZero } from './view-json.ts';

type JobJson = Readonly<Record<string, JsonOut>>;

/** A single-job response, with an ETag for `If-Match`. */
export function jobResponse(view: JobView, body: JobJson, headers: ApiResponse['headers'] = {}): ApiResponse {
  return { status: 200, headers: { ETag: `"${view.modifiedIndex}"`, ...headers }, body, isPlain: isPlainJob(view) };
}

/** Whether `JSON.stringify` can serialise the result of `writeJob` correctly. */
export function isPlainJob({ job }: JobView): boolean {
  return job.executorConfig?.[WRITTEN_INPUT] === undefined;
}

/** Server-generated fields. Dkron clients send whole jobs back, so these are accepted and ignored. */
export const READ_ONLY_FIELDS: readonly string[] = [
  'id',
  'success_count',
  'error_count',
  'last_success',
  'last_error',
  'dependent_jobs',
  'status',
  'next',
  'run',
  'uid',
  'zone',
  'created_at',
  'modified_index',
  'missed',
  'paused',
  'parent_status',
  'arrived',
  'warnings',
  'by',
  'taken',
  'quarantine',
  'waiting_since',
  'webhook',
  'cancelled_runs',
  'deleted_failures',
  'queue_schedules',
];

const FIELDS = Object.entries(JOB_FIELDS) as [keyof typeof JOB_FIELDS, Field<unknown>][];

/** These fields are always included. Later ones are omitted while they have their default value. */
const ALWAYS_SHOWN = fieldsUpTo('limits');

/**
 * `BLANK` (below) has all keys in order and is copied for each job. Adding this many keys one by one would put the
 * object into V8's dictionary mode, which is many times slower to build and serialise.
 */
const SHOWN = FIELDS.flatMap(([key, field]) => (ALWAYS_SHOWN.has(key) ? [field.json] : []));
const NAMES = new Set(['id', ...SHOWN, ...READ_ONLY_FIELDS]);
for (const name of [
  'run',
  'warnings',
  'taken',
  'quarantine',
  'by',
  'waiting_since',
  'arrived',
  'webhook',
  'cancelled_runs',
  'deleted_failures',
  'queue_schedules',
])
  NAMES.delete(name);
const BLANK = JSON.parse(`{${[...NAMES].map((name) => `"${name}":null`).join()}}`) as JobJson;

/** Omits a pause that has expired by `nowMs`. */
export function writeJob(view: JobView, nowMs: number): JobJson {
  const job = fullJob(view.job);
  const shown = { ...BLANK } as Record<string, JsonOut>;
  shown['id'] = job.name;
  for (const [key, field] of FIELDS) {
    const value = job[key];
    if (value !== null && (value !== field.standard || ALWAYS_SHOWN.has(key)))
      shown[field.json] = field.kind.write(value);
  }
  if (job.executorConfig !== null) shown['executor_config'] = writeOptions(job.executorConfig);
  if (job.defaults !== OLD_DEFAULTS) Object.assign(shown, keptValuesOf(job));
  shown['processors'] = job.processors ?? {};
  shown['success_count'] = view.successCount;
  shown['error_count'] = view.errorCount;
  shown['last_success'] = writeInstantOrNull(view.lastSuccessMs);
  shown['last_error'] = writeInstantOrNull(view.lastErrorMs);
  shown['dependent_jobs'] = view.dependentJobs.length === 0 ? null : view.dependentJobs;
  shown['status'] = view.status;
  shown['next'] = writeInstantOrZero(view.nextMs);
  shown['uid'] = view.uid;
  shown['zone'] = view.zone;
  shown['created_at'] = writeInstant(view.createdMs);
  shown['modified_index'] = view.modifiedIndex;
  shown['missed'] = view.missed && writeMiss(view.missed);
  shown['paused'] = writeJobPause(view, nowMs);
  shown['parent_status'] = view.parentStatus ?? null;
  if (view.arrived !== undefined) shown['arrived'] = view.arrived.map(writeArrival);
  if (view.by !== undefined) shown['by'] = formatCaller(view.by);
  if (view.taken !== undefined && view.taken.untilMs > nowMs) shown['taken'] = writeAcknowledgement(view.taken);
  if (view.quarantine !== undefined) shown['quarantine'] = writeQuarantine(view.quarantine);
  if (view.waitingSinceMs !== undefined) shown['waiting_since'] = writeInstantOrNull(view.waitingSinceMs);
  if (job.webhookSecret !== '') shown['webhook'] = `/v1/hooks/${encodeURIComponent(job.name)}`;
  return shown;
}

/** Only on request, because `queue_schedules` is not a field of a job document. */
export function writeJobWithSchedules(view: JobView, nowMs: number): JobJson {
  if (view.queueSchedules === undefined) return writeJob(view, nowMs);
  const { count, nextMs } = view.queueSchedules;
  return { ...writeJob(view, nowMs), queue_schedules: { count, next: writeInstantOrNull(nextMs) } };
}

/** For the CLI of 0.17, which refuses the field. If it saves or copies the job, `errexit: false` is kept although it is omitted. */
export function writeJobWithoutErrexit(view: JobView, nowMs: number): JobJson {
  const { errexit, ...known } = writeJob(view, nowMs);
  return errexit === true ? { ...known, errexit } : known;
}

export function writeAcknowledgement({ sinceMs, untilMs, isMaintenance, by }: Acknowledgement): JobJson {
  return {
    since: writeInstant(sinceMs),
    until: writeInstant(untilMs),
    ...(untilMs === NEVER_MS && { is_indefinite: true }),
    ...(isMaintenance && { is_maintenance: true }),
    ...(by === undefined ? {} : { by: formatCaller(by) }),
  };
}

function writeQuarantine({ sinceMs, index, commands }: Quarantine): JobJson {
  return { since: writeInstant(sinceMs), index, commands };
}

/** The longest pause, which may be a shared one that outlasts the job's own hold. */
function writeJobPause({ paused, hold }: JobView, nowMs: number): JobJson | null {
  if (!paused || hasPauseEnded(paused, nowMs)) return null;
  const isOutlasted = hold !== undefined && paused.label !== undefined && !hasPauseEnded(hold, nowMs);
  return { ...writePause(paused), ...(isOutlasted && { hold_until: writeInstantOrNull(hold.untilMs) }) };
}

/** `label` is null for a pause of all jobs, and absent for a pause of one job. */
export function writePause(pause: PauseView): JobJson {
  const { reason, sinceMs, untilMs, label, isHolding, by } = pause;
  const restore = restoreOfPause(pause);
  return {
    reason,
    since: writeInstant(sinceMs),
    until: writeInstantOrNull(untilMs),
    ...(isHolding && { hold: true }),
    ...(restore && { restore: { earlier_reason: restore.earlierReason } }),
    ...(label === undefined ? {} : { label: label?.join('=') ?? null }),
    ...(by === undefined ? {} : { by: formatCaller(by) }),
  };
}

export function writePausedType(pause: Pause): JobJson {
  return { type: pause.runType ?? null, pause: writePause(pause) };
}

function writeMiss({ firstMs, lastMs, count, reason }: MissView): JobJson {
  return { first: writeInstant(firstMs), last: writeInstant(lastMs), count, reason };
}

export function jobPath(name: string): string {
  return `/v1/jobs/${encodeURIComponent(name)}`;
}

/** Warns about stored time zones that are no longer accepted, naming the first job that uses each. */
export function zoneWarning({ zones }: ApiContext, jobs: readonly JobView[]): Record<string, string> {
  const named = new Map(jobs.toReversed().map(({ zone, job }) => [zone, job.name]));
  const warnings = [...named].flatMap(([zone, name]) => {
    const warning = legacyZoneWarning(zones, zone);
    return warning === undefined ? [] : [`job ${name}: ${warning}`];
  });
  return warningHeader(warnings);
}
