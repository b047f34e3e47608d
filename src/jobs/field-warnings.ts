/** Warns about job fields that are set but have no effect, according to `FIELD_SOURCES`. Defaults cause no warning. */
import { effectOn, FIELD_SOURCES, RUN_SOURCES, type RunSource, SOURCE_NAMES, scopeOf } from './field-sources.ts';
import { isQueue, type Job } from './job.ts';
import { JOB_DEFAULTS, JOB_FIELDS } from './job-fields.ts';
import { isInheritable } from './schedule/inheritance.ts';
import { hasScheduledTimes, isManualOnly, triggersOf } from './triggers.ts';

/** For a job that is being saved: the fields that lack a prerequisite, or that all of its sources ignore. */
export function fieldWarnings(job: Job): readonly string[] {
  const sources = sourcesOf(job);
  return KEYS.filter((key) => isSet(job, key)).flatMap(
    (key) => FIELD_SOURCES[key].prerequisite?.(job, JOB_FIELDS[key].json) || warningIfIgnored(job, key, sources),
  );
}

/** The `fieldWarnings` that do not apply if all of the job's queue schedules have `inherit`. */
export function inheritableWarnings(job: Job): readonly string[] {
  const sources = sourcesOf(job);
  return KEYS.filter((key) => isInheritable(job, key)).flatMap((key) => warningIfIgnored(job, key, sources));
}

/**
 * For queue schedules that are being saved. Users expect them to behave like the job's own schedule, and like enqueued
 * runs. `schedules` are as in the request, and `ownFields` are the JSON names of the job fields that they can set.
 */
export function queueScheduleWarnings(
  queue: Job,
  schedules: readonly Readonly<Record<string, unknown>>[],
  ownFields: readonly string[],
): readonly string[] {
  const skipsOverdue =
    queue.concurrency === 'forbid' &&
    schedules.some((one) => one['inherit'] === true && (one['catch_up'] ?? queue.catchUp) === 'all');
  const ignored = KEYS.flatMap((key) => {
    const { appliesTo } = scopeOf(queue, key);
    if (!appliesTo.includes('schedule') && !appliesTo.includes('enqueue')) return [];
    if (isInheritable(queue, key)) return [];
    const own = key === 'concurrency' ? 'concurrency_key' : ownFields.find((name) => name === JOB_FIELDS[key].json);
    if (own !== undefined && schedules.every((one) => one[own] !== undefined)) return [];
    const advice = own && `set ${own} in each schedule`;
    return warningIfIgnored(queue, key, ['queue-schedule'], advice).map((warning) => `the queue's ${warning}`);
  });
  return skipsOverdue ? [...ignored, SKIPS_OVERDUE] : ignored;
}

const SKIPS_OVERDUE =
  'catch_up: all with concurrency: forbid skips most overdue runs: to run them in order, use concurrency_key instead';

/** For a backfill that is being started. Nobody expects the other fields that it ignores to apply to past times. */
export function backfillWarnings(job: Job, runsAtOnce: number): readonly string[] {
  return runsAtOnce > 1 ? warningIfIgnored(job, 'concurrency', ['backfill'], 'set parallel to 1') : [];
}

const KEYS = Object.keys(FIELD_SOURCES) as readonly (keyof Job)[];

/** The sources that the job is defined for. Any job can be run manually, but its fields are meant for its triggers. */
function sourcesOf(job: Job): readonly RunSource[] {
  const { isScheduled, isOnBoot, subjects, webhookSecret } = triggersOf(job);
  const has: Record<RunSource, boolean> = {
    schedule: hasScheduledTimes(job),
    'queue-schedule': isQueue(job),
    enqueue: isQueue(job) || isManualOnly(job),
    parent: !isScheduled,
    backfill: false,
    nats: subjects.length > 0,
    stream: job.natsStream !== '',
    webhook: webhookSecret !== '',
    boot: isOnBoot,
  };
  return SOURCE_NAMES.filter((source) => has[source]);
}

/** Dkron clients send an empty `concurrency` for the default. */
function isSet(job: Job, key: keyof Job): boolean {
  return job[key] !== JOB_DEFAULTS[key] && job[key] !== '';
}

function warningIfIgnored(
  job: Job,
  key: keyof Job,
  sources: readonly RunSource[],
  advice = FIELD_SOURCES[key].advice,
): readonly string[] {
  const { isTrigger, isSilent } = FIELD_SOURCES[key];
  if (isTrigger || isSilent || !isSet(job, key)) return [];
  const scope = scopeOf(job, key);
  if (sources.some((source) => effectOn(scope, source) !== 'ignored')) return [];
  const others = sources.filter((source) => source !== 'queue-schedule');
  if (isQueue(job) && sources.length > 1 && isInheritable(job, key)) {
    const ignoring = `${describe(others)}, or on queue schedules without inherit`;
    return [`${JOB_FIELDS[key].json} has no effect on ${ignoring}${advice === undefined ? '' : `: ${advice}`}`];
  }
  const end = advice ?? `it applies only to ${describe(scope.appliesTo)}`;
  return [`${JOB_FIELDS[key].json} has no effect on ${describe(sources)}: ${end}`];
}

function describe(sources: readonly RunSource[]): string {
  return sources
    .map((source) => RUN_SOURCES[source].runs)
    .join(', ')
    .replace(/, (?=[^,]*$)/, ' and ');
}
