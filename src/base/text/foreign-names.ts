/**
 * Our equivalents of the option names of BullMQ, pg-boss, Celery and other schedulers. They appear in hints, and are never
 * accepted as aliases. `npm run reference` copies the table into the Python and Go libraries.
 */
import { normalizeName } from './nearest-name.ts';

export type OptionOwner = 'job' | 'run' | 'schedule' | 'worker';

/** Our field's name, optionally followed by advice, and the foreign names for it. */
type Equivalents = Readonly<Record<string, readonly string[]>>;

const RETRIES: Equivalents = {
  retries: ['max_retries', 'retryLimit'],
  'retries, which excludes the first attempt': ['attempts', 'max_attempts'],
};
const TIMING: Equivalents = {
  schedule: ['cron', 'crontab', 'pattern', 'repeat', 'every', 'interval'],
  timezone: ['tz', 'zone'],
  starts_at: ['startDate'],
  expires_at: ['endDate'],
};
const DELAY = ['countdown', 'startAfter'];
const TIME_LIMIT = ['time_limit', 'soft_time_limit', 'expireInSeconds'];
const BACKOFF = ['backoff', 'retry_backoff', 'retry_backoff_max', 'retryDelay', 'default_retry_delay'];
const QUEUE_ONLY: Equivalents = {
  keep_results: ['removeOnComplete'],
  keep_results_for: ['result_expires'],
  keep_failures: ['removeOnFail'],
  limits: ['limiter', 'rate_limit'],
  lease: ['lockDuration', 'visibility_timeout'],
};
const ON_THE_QUEUE: Equivalents = Object.fromEntries(
  Object.entries(QUEUE_ONLY).map(([field, names]) => [`${field} on the queue`, names]),
);
const PER_RUN: Equivalents = {
  ...RETRIES,
  ...ON_THE_QUEUE,
  'retry, with delay, factor and max_delay': BACKOFF,
  'retry, with jitter from 0 to 1': ['retry_jitter'],
  payload: ['data', 'args', 'kwargs'],
  type: ['name', 'jobName', 'task', 'task_name', 'kind'],
  attempt_timeout: TIME_LIMIT,
};

/** The keys are normalised foreign names. */
export const EQUIVALENTS: Readonly<Record<OptionOwner, ReadonlyMap<string, string>>> = {
  job: byForeignName({
    ...RETRIES,
    ...TIMING,
    ...QUEUE_ONLY,
    'retry, with delay, factor and max_delay': BACKOFF,
    'retry, with jitter from 0 to 1': ['retry_jitter'],
    delay: DELAY,
    timeout: TIME_LIMIT,
    command: ['script'],
    env: ['environment'],
    metadata: ['labels'],
    after: ['depends_on'],
  }),
  run: byForeignName({
    ...PER_RUN,
    delay: DELAY,
    at: ['eta', 'runAt'],
    expires_in: ['expires'],
    key: ['jobId', 'task_id', 'singletonKey', 'deduplication'],
    concurrency_key: ['group'],
  }),
  schedule: byForeignName({
    ...PER_RUN,
    ...TIMING,
    'expires_in for each run, or expires_at for the schedule': ['expires'],
  }),
  worker: byForeignName({
    ...ON_THE_QUEUE,
    'retry on the queue or the run': BACKOFF,
    slots: ['concurrency'],
    'retries on the queue or the run': ['retries', 'attempts'],
  }),
};

export function equivalentOf(owner: OptionOwner, name: string): string | undefined {
  return EQUIVALENTS[owner].get(normalizeName(name));
}

/** Returns the name followed by a hint, or undefined if it has no equivalent. */
export function withEquivalent(owner: OptionOwner, name: string): string | undefined {
  const ours = equivalentOf(owner, name);
  return ours && `${name} (${ours.includes(' ') ? `use ${ours}` : `did you mean ${ours}?`})`;
}

function byForeignName(equivalents: Equivalents): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(equivalents).flatMap(([ours, names]) => names.map((name) => [normalizeName(name), ours])),
  );
}
