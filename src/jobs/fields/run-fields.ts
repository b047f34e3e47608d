/** Carillon's own job fields that control a run: placement, retries, limits, retention and notifications. */

import { levelOf } from '../../base/features.ts';
import * as shapes from '../../base/json/shape.ts';
import { KEEP_RUNS_MAX } from '../runs/history-limit.ts';
import { retryPolicy } from '../runs/retry.ts';
import {
  choice,
  count,
  countOr,
  duration,
  type FieldType,
  flag,
  mapOf,
  orNumericString,
  size,
  texts,
} from '../values/field-types.ts';
import { field } from './field.ts';
import { notify } from './notify.ts';

/** Milliseconds after the scheduled time, or a time of day such as `06:30` (its next occurrence in the job's zone). */
type SucceedBy = number | string;

const DEADLINE_MS_MAX = 31 * 86_400_000;

const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)$/;
const durations = duration(DEADLINE_MS_MAX);

export const succeedBy: FieldType<SucceedBy, string> = {
  type: 'duration or time of day',
  shape: shapes.text(),
  placeholder: '<time>',
  read(value, field, errors) {
    if (typeof value !== 'string' || !value.includes(':')) return durations.read(value, field, errors);
    const [, hour, minute] = TIME_OF_DAY.exec(value.trim()) ?? [];
    if (hour !== undefined && minute !== undefined) return `${hour.padStart(2, '0')}:${minute}`;
    errors.push({
      field,
      value,
      allowed: 'a duration such as 2h, or a time of day such as 06:30',
      message: 'is not a time',
    });
    return undefined;
  },
  write: (value) => (typeof value === 'string' ? value : durations.write(value)),
};

export function dailyCronAt(timeOfDay: string): string {
  const [hour, minute] = timeOfDay.split(':').map(Number);
  return `${minute} ${hour} * * *`;
}

const TARGETS_MAX = 1_000;
export const KEEP_OUTPUT_MAX = 64_000_000;
/** The longest `grace` that a job may set. A graceful shutdown of a node may have to wait this long. */
const GRACE_MS_MAX = 3_600_000;
/**
 * The smallest `start_within`. A child run or a retry gets its node in a later log entry, and must not expire before
 * then. A smaller value in a stored job is raised to this one.
 */
export const START_WITHIN_MS_MIN = 1_000;
const FAILURES_MAX = 1_000;
export const UNITS_MAX = 10_000;
const PROCESSES_MAX = 100_000;

export const RUN_FIELDS = {
  targets: field({
    json: 'targets',
    kind: countOr('all', 1, TARGETS_MAX),
    standard: null,
    standardText: '1, or the count in its tags, or the cluster setting `default-targets`',
    meaning:
      'how many of the matching nodes run the job. If `all` matches more than 5,000 nodes, the job does not run and its times are `missed: no-target`',
  }),
  onLost: field({
    json: 'on_lost',
    kind: choice('fail', 'retry'),
    standard: 'fail',
    meaning:
      'whether to retry an attempt that was lost with its node and may already have run; such a retry counts against `retries`',
  }),
  startWithinMs: field({
    json: 'start_within',
    kind: duration(Number.MAX_SAFE_INTEGER, '1s'),
    standard: null,
    standardText: 'until the next scheduled time; other runs wait until they start or are cancelled',
    meaning:
      'how long a run may wait for a free slot before it is missed; at least `1s`. Time without a leader does not count',
  }),
  keepRuns: field({
    json: 'keep_runs',
    kind: count(1, KEEP_RUNS_MAX),
    standard: 100,
    meaning:
      'how many finished runs to keep; the same number of older failed runs is kept too. Their output is limited to 10 MB in total, beyond which older runs keep only their last 4 KiB',
  }),
  graceMs: field({
    json: 'grace',
    kind: duration(GRACE_MS_MAX),
    standard: 10_000,
    meaning: 'grace period between SIGTERM and SIGKILL when an attempt is terminated; at most `1h`',
  }),
  keepRunsForMs: field({
    json: 'keep_runs_for',
    kind: duration(),
    standard: null,
    standardText: 'as long as `keep_runs` allows',
    meaning:
      'how long finished runs are kept: up to 100,000 of them, unless `keep_runs` differs from its default. Older runs are deleted, except the newest',
  }),
  catchUp: field({
    json: 'catch_up',
    kind: choice('newest', 'none', 'all'),
    standard: 'newest',
    meaning:
      'misfire policy: which scheduled times more than a minute overdue still run after downtime. `newest`: the most recent one, unless a time in the last minute runs. `none`: none. `all`: the most recent 1,000',
  }),
  catchUpWithinMs: field({
    json: 'catch_up_within',
    kind: duration(),
    standard: null,
    standardText: 'no limit',
    meaning: 'maximum age of the scheduled times that `catch_up: all` runs',
  }),
  retry: field({
    json: 'retry',
    kind: retryPolicy,
    standard: null,
    standardText: 'see retries',
    meaning:
      'retry policy: the exponential backoff, the node, and the outcomes that `retries` applies to. The default `max_delay` is raised to `delay` if that is longer. `jitter`, from 0 to 1, shortens each delay by a random fraction up to that value. If the `same` node is draining or gone, another node takes over, except in runs on all nodes',
  }),
  pauseAfter: field({
    json: 'pause_after',
    kind: count(1, FAILURES_MAX),
    standard: null,
    standardText: 'never',
    meaning: 'pause the job after this many consecutive failed runs',
  }),
  timeoutMs: field({
    json: 'timeout',
    kind: duration(),
    standard: null,
    meaning: 'time limit for each attempt. If the executor also sets `timeout`, the shorter one applies',
  }),
  memoryBytes: field({
    json: 'memory',
    kind: size,
    standard: null,
    meaning:
      'memory limit for each attempt of a `shell` or `function` job. If the executor also sets `mem_limit`, the smaller one applies',
  }),
  keepOutputBytes: field({
    json: 'keep_output',
    kind: count(0, KEEP_OUTPUT_MAX),
    standard: 256_000,
    meaning:
      "how many bytes to keep from the end of an attempt's output. Only `shell` jobs can keep more than 256,000, and the excess stays on the node, which keeps up to 1 GB and 10,000 outputs for a week",
  }),
  streams: field({
    json: 'streams',
    kind: choice('both', 'split'),
    standard: 'both',
    meaning: '`split` keeps stdout and stderr apart in the live output of a `shell` job',
  }),
  limits: field({
    json: 'limits',
    kind: mapOf(orNumericString(count(1, UNITS_MAX)), {
      type: 'object of numbers',
      allowed: 'an object whose values are numbers',
    }),
    standard: null,
    meaning:
      'how many units of each concurrency limit a run holds while it is running, such as `{"db-prod": 1}`. Jobs take turns for free units, which are reserved for the next run that needs nothing else',
    option: 'limit',
  }),
  env: field({
    json: 'env',
    kind: texts,
    standard: null,
    meaning: "environment variables of a `shell` job, in addition to the executor's `env`; values may contain commas",
  }),
  pipefail: field({
    json: 'pipefail',
    kind: flag,
    standard: false,
    standardText: 'true for a new command with a pipeline',
    meaning: 'fail a `shell` job if any command in a pipeline fails, not only the last one',
  }),
  errexit: field({
    json: 'errexit',
    kind: flag,
    standard: false,
    standardText: 'true for a new script of several commands',
    meaning: 'stop a `shell` job at the first command that fails, as `sh -e` does; not for a script with a `#!` line',
    level: levelOf('corrected-defaults'),
  }),
  processes: field({
    json: 'processes',
    kind: count(1, PROCESSES_MAX),
    standard: 1_024,
    meaning: 'maximum number of concurrent processes for an attempt of a `shell` job',
  }),
  notify: field({
    json: 'notify',
    kind: notify,
    standard: null,
    standardText: "only the servers' rules",
    meaning:
      'notification settings: `to` (receivers and email addresses; default: `owner_email`), `on` (event types or `all-problems`; default: failed, missed and late runs and recoveries, or incidents or all problems for a receiver that gets them), `after` (consecutive failures before notifying), and `slower_than` (the duration after which a run is `slow`)',
  }),
  mustStartWithinMs: field({
    json: 'must_start_within',
    kind: duration(DEADLINE_MS_MAX),
    standard: null,
    standardText: 'no deadline',
    meaning: 'SLA: report `not-started` if no run has started this long after a scheduled time',
  }),
  mustSucceedBy: field({
    json: 'must_succeed_by',
    kind: succeedBy,
    standard: null,
    standardText: 'no deadline',
    meaning:
      "SLA: report `not-succeeded` if no run has succeeded by this deadline, which is a duration after each scheduled time (`2h`) or the next time of day in the job's time zone (`06:30`)",
  }),
  background: field({
    json: 'background',
    kind: choice('leave', 'end', 'wait'),
    standard: 'leave',
    meaning:
      'what happens to processes that a `shell` job or a program leaves running when its first process exits. `leave`: they live on, and their later output is lost. `end`: they are terminated. `wait`: the run continues until no process holds its output open',
  }),
} as const;
