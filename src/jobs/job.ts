/**
 * The domain model: jobs, runs, attempts, schedules, placement and retries. Apart from the time zone adapters, this
 * layer is pure: no clock, I/O, randomness or `await`. Storage, consensus and execution belong to the layers above.
 *
 *   job ──schedule──► scheduled time ──► fire (exactly one outcome) ──► run ──placement──► attempts
 *
 *   fields/, values/            job field definitions, and their value types
 *   schedule/                   schedules, calendars and catch-up; cron/ has the cron engine, time/ the time zones
 *   executor-kinds/, options/   executor descriptions, and the parsers for their options
 *   placement/                  node selection, concurrency limits and rate limits
 *   runs/                       enqueue options, retries, progress, and descriptions of outcomes
 *   secrets/                    secret references, and detection of plaintext secrets
 */
import { withDefaults, withoutDefaults } from '../base/json/defaults.ts';
import { FIRST_RELEASE_FIELDS, JOB_DEFAULTS, JOB_FIELDS, type Job } from './job-fields.ts';
import { hasEventTriggers, type TriggerFields } from './triggers.ts';

export type { Json } from './values/field-types.ts';
export type { Job };

/** The result of the last finished run, or '' if there is none. */
export type JobStatus = '' | 'success' | 'failed' | 'partially_failed';

type ConcurrencyFields = Pick<Job, 'concurrency'> & TriggerFields;

/** Whether scheduled runs must not overlap with active runs. False if the job's runs are queued instead. */
export function forbidsOverlap(job: ConcurrencyFields): boolean {
  return job.concurrency !== 'allow' && job.concurrency !== '' && !queuesAllRuns(job);
}

/**
 * Whether all of the job's runs are queued and run one at a time (`serial-queues.ts`). This includes `queue` on a job
 * that events trigger: events are not resent, so none of them may be skipped.
 */
export function queuesAllRuns(job: ConcurrencyFields): boolean {
  return job.concurrency === 'queue-all' || (job.concurrency === 'queue' && hasEventTriggers(job));
}

/** Whether the job is defined as a queue. Other jobs are listed as queues while they have a backlog or failures. */
export function isQueue({ executor, onPause }: Job): boolean {
  return executor === 'worker' || onPause === 'hold';
}

/** Whether people know it as a scheduled job, even if `on_pause: hold` makes it a queue too. */
export function isScheduledJob({ executor, schedule }: Readonly<Record<'executor' | 'schedule', string>>): boolean {
  return executor !== 'worker' && schedule !== '@manually';
}

/** The compact form in which a job is sent and stored: fields with default values may be omitted. */
export type ShortJob = Partial<Job> & Pick<Job, 'name'>;

export function shortJob(job: Job): ShortJob {
  // The name is always present, because its default is not a valid name.
  return withoutDefaults(job, JOB_DEFAULTS) as ShortJob;
}

export function fullJob(job: ShortJob): Job {
  return withDefaults(job, JOB_DEFAULTS);
}

/** Drops the fields that servers at this feature level do not know. */
export function jobAtLevel(job: ShortJob, featureLevel: number): ShortJob {
  const isKnown = ([key]: [string, unknown]) => (JOB_FIELDS[key as keyof Job]?.level ?? 1) <= featureLevel;
  return Object.fromEntries(Object.entries(job).filter(isKnown)) as ShortJob;
}

/** Omits appended fields that have their default value, so that a new field does not change the stored bytes. */
export function jobOfAllLevels(job: Job): Job {
  const isWritten = ([key, value]: [string, unknown]) =>
    FIRST_RELEASE_FIELDS.has(key) || value !== JOB_DEFAULTS[key as keyof Job];
  return Object.fromEntries(Object.entries(job).filter(isWritten)) as unknown as Job;
}
