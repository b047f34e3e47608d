/** A job as clients see it: Dkron's fields with its zero values, and ours beside them. */
import { callerText } from '../jobs/caller.ts';
import type { Field } from '../jobs/field.ts';
import { writeInstant } from '../jobs/instant.ts';
import { fullJob } from '../jobs/job.ts';
import { JOB_FIELDS } from '../jobs/job-fields.ts';
import { isOver } from '../jobs/pause.ts';
import { WRITTEN_INPUT } from '../jobs/written-input.ts';
import type { Quarantine, Taken } from '../scheduler/state/status-row.ts';
import type { JobView, MissView, PauseView } from '../scheduler/state/views.ts';
import type { Answer } from './call.ts';
import type { JsonOut } from './json-text.ts';
import { writeArrival, writeInstantOrNull, writeInstantOrZero } from './views-json.ts';
import { writeOptions } from './written-options.ts';

type JobJson = Readonly<Record<string, JsonOut>>;

/** The job alone, with its version for `If-Match`. */
export function jobAnswer(view: JobView, body: JobJson, headers: Answer['headers'] = {}): Answer {
  return { status: 200, headers: { ETag: `"${view.modifiedIndex}"`, ...headers }, body, isPlain: isPlainJob(view) };
}

/** Whether JSON.stringify writes the job as `writeJob` means it. */
export function isPlainJob({ job }: JobView): boolean {
  return job.executorConfig?.[WRITTEN_INPUT] === undefined;
}

/** What only the server may say, as answers show it. Clients of Dkron send a whole job back: taken and ignored. */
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
];

const FIELDS = Object.entries(JOB_FIELDS) as [keyof typeof JOB_FIELDS, Field<unknown>][];

/**
 * Answers have each field that is as old as this feature level. Of later ones they have those that say something: a program that puts
 * what it gets knows no others.
 */
const ALWAYS_SHOWN_LEVEL = 6;
const isAlwaysShown = ({ level = 1 }: Field<unknown>): boolean => level <= ALWAYS_SHOWN_LEVEL;

/**
 * All names in their order. It is copied for each job: an object that gets so many names one after another is a hash table, and
 * many times as slow to make and to write.
 */
const SHOWN = FIELDS.flatMap(([, field]) => (isAlwaysShown(field) ? [field.json] : []));
const NAMES = new Set(['id', ...SHOWN, ...READ_ONLY_FIELDS]);
for (const name of ['run', 'warnings', 'taken', 'quarantine', 'by', 'waiting_since', 'arrived', 'webhook'])
  NAMES.delete(name);
const BLANK = JSON.parse(`{${[...NAMES].map((name) => `"${name}":null`).join()}}`) as JobJson;

/** `nowMs`: a pause that is over by then is none. */
export function writeJob(view: JobView, nowMs: number): JobJson {
  // A server of an earlier build may have answered, which does not know every field.
  const job = fullJob(view.job);
  const shown = { ...BLANK } as Record<string, JsonOut>;
  shown['id'] = job.name;
  for (const [key, field] of FIELDS) {
    const value = job[key];
    if (value !== null && (value !== field.standard || isAlwaysShown(field)))
      shown[field.json] = field.kind.write(value);
  }
  if (job.executorConfig !== null) shown['executor_config'] = writeOptions(job.executorConfig);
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
  shown['paused'] = view.paused && !isOver(view.paused, nowMs) ? writePause(view.paused) : null;
  shown['parent_status'] = view.parentStatus ?? null;
  if (view.arrived !== undefined) shown['arrived'] = view.arrived.map(writeArrival);
  if (view.by !== undefined) shown['by'] = callerText(view.by);
  if (view.taken !== undefined && view.taken.untilMs > nowMs) shown['taken'] = writeTaken(view.taken);
  if (view.quarantine !== undefined) shown['quarantine'] = writeQuarantine(view.quarantine);
  if (view.waitingSinceMs !== undefined) shown['waiting_since'] = writeInstantOrNull(view.waitingSinceMs);
  if (job.webhookSecret !== '') shown['webhook'] = `/v1/hooks/${encodeURIComponent(job.name)}`;
  return shown;
}

function writeTaken({ sinceMs, untilMs, by }: Taken): JobJson {
  return {
    since: writeInstant(sinceMs),
    until: writeInstant(untilMs),
    ...(by === undefined ? {} : { by: callerText(by) }),
  };
}

function writeQuarantine({ sinceMs, index, commands }: Quarantine): JobJson {
  return { since: writeInstant(sinceMs), index, commands };
}

/** What came after the first release, and says nothing with this value. */
const LATER: ReadonlyMap<string, JsonOut> = new Map([
  ...FIELDS.filter(([, { level = 1 }]) => level > 1).map(
    ([, { json, kind, standard }]) => [json, standard === null ? null : kind.write(standard)] as const,
  ),
  ['paused', null] as const,
  ['parent_status', null] as const,
  ['waiting_since', null] as const,
]);

/**
 * For the command line, which prints what it is sent: that of the first release puts no document with fields that it does not know.
 */
export function writeBriefJob(view: JobView, nowMs: number): JobJson {
  const { by: _by, ...known } = view;
  const fields = Object.entries(writeJob(known, nowMs));
  return Object.fromEntries(fields.filter(([name, value]) => !LATER.has(name) || LATER.get(name) !== value));
}

/** `label`: null for one of all jobs; a job's own has none. */
export function writePause({ reason, sinceMs, untilMs, label, by }: PauseView): JobJson {
  return {
    reason,
    since: writeInstant(sinceMs),
    until: writeInstantOrNull(untilMs),
    ...(label === undefined ? {} : { label: label?.join('=') ?? null }),
    ...(by === undefined ? {} : { by: callerText(by) }),
  };
}

function writeMiss({ firstMs, lastMs, count, reason }: MissView): JobJson {
  return { first: writeInstant(firstMs), last: writeInstant(lastMs), count, reason };
}
