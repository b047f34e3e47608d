/** The typed options of jobs and runs, and their conversion to the API's form, in which a duration needs a unit. */
import type { JobDocument } from '../api/job-schemas.ts';
import type { ON_SAME_KEY } from '../jobs/runs/enqueue-options.ts';
import type { RetryPolicy } from '../jobs/runs/retry.ts';
import type { WithAttributes } from '../jobs/runs/run-attributes.ts';
import { parseDuration } from '../jobs/schedule/time/duration.ts';
import type { BodyOf } from './typed-call.ts';

/** Milliseconds, or a text with units, such as `30s`, `1h30m` or `3d`. */
export type Duration = number | string;

type Labels = Readonly<Record<string, string>>;

/** The options that every run can have, also in `enqueueMany`. */
export interface RunOptions extends WithAttributes {
  /** How long to delay the run. Cannot be combined with `at`. */
  readonly delay?: Duration | undefined;
  /** The start time: a date, or a text such as `Monday 06:00` in the job's time zone. */
  readonly at?: Date | string | undefined;
  /** From 0 to 9; higher goes first. */
  readonly priority?: number | undefined;
  /** Deduplication key: a job has at most one active run per key and type. */
  readonly key?: string | undefined;
  /** Conflict policy if an active run has the same key. Default: `keep`. */
  readonly on_same_key?: (typeof ON_SAME_KEY)[number] | undefined;
  /** The minimum time for which the key stays reserved, even after its run has finished. */
  readonly key_for?: Duration | undefined;
  /** Runs with the same concurrency key start in order (FIFO). */
  readonly concurrency_key?: string | undefined;
  /** Values for the `inputs` of the job. */
  readonly inputs?: Labels;
  /** Time limit for each attempt, in place of the job's `timeout`. A longer one needs the role `operator`. */
  readonly attempt_timeout?: Duration | undefined;
  /** Replaces the job's `retries`. */
  readonly retries?: number | undefined;
  /** Each part replaces that part of the job's `retry`. A delay above the job's `max_delay` needs the role `operator`. */
  readonly retry?: RetryOptions | undefined;
  /** The run expires if its first attempt has not started this long after it fell due. */
  readonly start_within?: Duration | undefined;
  /** No attempt starts later than this after the run fell due, not even a retry. */
  readonly expires_in?: Duration | undefined;
  /** Metadata for the handler, such as a tenant or trace ID. */
  readonly headers?: Labels;
  /** The type of work, such as `thumbnail`. A worker that declares types gets only runs of those types. */
  readonly type?: string | undefined;
}

/** One run for `enqueueMany`. */
export interface QueueRun<Payload = unknown> extends RunOptions {
  readonly payload: Payload;
}

export interface CallOptions {
  /** Ends the call: with `deadline` for `AbortSignal.timeout(…)`, and otherwise `stopped`. It may have taken effect. */
  readonly signal?: AbortSignal | undefined;
}

/** `list.map(connection.start.bind(connection, 'job'))` passes an index in place of the options. It is ignored. */
export type OrIndex<Options> = Options | (number & Options);

export interface RequestOptions extends CallOptions {
  /** Idempotency key: repeating the call returns the same run, until ten minutes after it finishes. Default: random. */
  readonly requestId?: string | undefined;
}

/** `tags`, `command` and `env` need the role `operator`. */
export interface EnqueueOptions extends RunOptions, RequestOptions {
  /** Replaces the job's tags, which select workers. */
  readonly tags?: Labels;
  /** The name of the node or worker to run on. */
  readonly node?: string | undefined;
  /** For a `shell` job. */
  readonly command?: string | undefined;
  /** For a `shell` job. */
  readonly env?: Labels;
  /** A past scheduled time to backfill. */
  readonly scheduled_at?: Date | string | undefined;
}

export interface RetryOptions {
  /** The delay before the first retry. */
  readonly delay?: Duration | null | undefined;
  /** Each further delay is this many times longer. */
  readonly factor?: number | null | undefined;
  readonly max_delay?: Duration | null | undefined;
  /** The outcomes that are retried. */
  readonly on?: RetryPolicy['on'] | null | undefined;
  /** Node selection for a retry. */
  readonly node?: RetryPolicy['node'] | null | undefined;
  /** From 0 to 1: each delay is shortened at random by up to this fraction, so that retries are spread out. */
  readonly jitter?: number | null | undefined;
}

/** The fields of jobs and runs that can be durations. A test compares them with the server's tables. */
const DURATIONS = [
  'after_timeout',
  'after_window',
  'approve_within',
  'catch_up_within',
  'delay',
  'gather',
  'grace',
  'jitter',
  'keep_failures_for',
  'keep_results_for',
  'keep_runs_for',
  'key_for',
  'lease',
  'must_start_within',
  'must_succeed_by',
  'start_within',
  'timeout',
] as const;
const NESTED_DURATIONS = { retry: ['delay', 'max_delay'], notify: ['slower_than'] } as const;

type DurationField = (typeof DURATIONS)[number];

/** A job document, in which durations can be milliseconds. */
export type JobOptions = {
  readonly [Name in keyof BodyOf<'put'>]: BodyOf<'put'>[Name] | (Name extends DurationField ? number : never);
};

type MapField = 'tags' | 'metadata' | 'limits' | 'env';
type QueueField<Name extends keyof JobOptions> = Name extends 'retry'
  ? RetryOptions
  : Name extends MapField
    ? Readonly<Record<string, NonNullable<JobDocument[Name]>[string] | null>>
    : JobOptions[Name];

/** Job fields, such as `retries` or `limits`. Null resets a field, or removes an entry of a map. */
export type QueueOptions = {
  readonly [Name in Exclude<keyof JobOptions, 'name'>]?: QueueField<Name> | null | undefined;
};

type Fields = Readonly<Record<string, unknown>>;

function durationText(duration: Duration): string {
  return typeof duration === 'number' ? `${Math.ceil(duration)}ms` : duration;
}

/** Reads the option `timeout` of a method. Default: no limit. */
export function timeoutMsOf(method: string, timeout: Duration = Number.POSITIVE_INFINITY): number {
  const timeoutMs = typeof timeout === 'number' ? timeout : (parseDuration(timeout) ?? Number.NaN);
  if (!(timeoutMs >= 0)) throw new TypeError(`${method}(): timeout must be a duration such as 30s, not ${timeout}`);
  return timeoutMs;
}

const RUN_DURATIONS = ['delay', 'key_for', 'attempt_timeout', 'start_within', 'expires_in'];

export function serializeRun(run: BodyOf<'run'>): BodyOf<'run'> {
  const fields = withUnits(run, RUN_DURATIONS);
  const retry = fields?.['retry'] as Fields | undefined;
  return retry ? ({ ...fields, retry: withUnits(retry, NESTED_DURATIONS.retry) } as Fields) : fields;
}

export function serializeJob(job: Fields): Fields {
  let fields = withUnits(job, DURATIONS);
  for (const [name, parts] of Object.entries(NESTED_DURATIONS))
    if (fields?.[name]) fields = { ...fields, [name]: withUnits(fields[name] as Fields, parts) };
  return fields;
}

/** Copies `fields` only if necessary, and leaves a value that is not an object for the server to reject. */
export function withUnits(fields: Fields, names: readonly string[]): Fields {
  let converted = fields;
  for (const name of names) {
    const value = fields?.[name];
    if (typeof value === 'number') converted = { ...converted, [name]: durationText(value) };
  }
  return converted;
}
