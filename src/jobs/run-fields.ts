/** Carillon's own job fields that control a run: placement, retries, limits, retention and notifications. */
import { field } from './field.ts';
import { choice, count, countOr, duration, flag, mapOf, orText, size, texts } from './field-kinds.ts';
import { notify } from './notify.ts';
import { PROMISE_MS_MAX, succeedBy } from './promise.ts';
import { retryPolicy } from './retry.ts';

const TARGETS_MAX = 1_000;
const KEEP_RUNS_MAX = 100_000;
export const KEEP_OUTPUT_MAX = 64_000_000;
/** A graceful shutdown may have to wait this long. */
const GRACE_MS_MAX = 3_600_000;
/**
 * A child run or a retry is placed by a separate log entry and must not expire before that. Smaller values stored by
 * earlier versions are raised to this one.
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
    standardText: "the cluster's, `all`",
    meaning:
      'on how many of the matching nodes. Where `all` are more than 5,000 the job does not run: its times are `missed: no-target`',
  }),
  onLost: field({
    json: 'on_lost',
    kind: choice('fail', 'retry'),
    standard: 'fail',
    meaning: 'whether an attempt whose node died, and that may have run, is tried again; that uses up one of `retries`',
  }),
  startWithinMs: field({
    json: 'start_within',
    kind: duration(Number.MAX_SAFE_INTEGER, '1s'),
    standard: null,
    standardText: 'until the next nominal time; a run without one waits until it has begun or is stopped',
    meaning:
      'how long a run may wait for a free slot, a second at least; then it is missed. Time in which nobody leads does not count',
  }),
  keepRuns: field({
    json: 'keep_runs',
    kind: count(1, KEEP_RUNS_MAX),
    standard: 100,
    meaning:
      'how many finished runs are kept; as many older ones that failed are kept beside them. Their outputs may take 10 MB in all; of older ones the last 4 KiB stay',
  }),
  graceMs: field({
    json: 'grace',
    kind: duration(GRACE_MS_MAX),
    standard: 10_000,
    meaning: 'how long an attempt that is ended before its time has between TERM and KILL, at most `1h`',
    level: 2,
  }),
  keepRunsForMs: field({
    json: 'keep_runs_for',
    kind: duration(),
    standard: null,
    standardText: 'as long as `keep_runs` allows',
    meaning: 'how long finished runs are kept; older ones go when the next run ends',
    level: 3,
  }),
  catchUp: field({
    json: 'catch_up',
    kind: choice('newest', 'none', 'all'),
    standard: 'newest',
    meaning:
      'which nominal times still run after a downtime, of those older than a minute: the newest where none is younger, none, or all (at most the newest 1,000)',
    level: 4,
  }),
  catchUpWithinMs: field({
    json: 'catch_up_within',
    kind: duration(),
    standard: null,
    standardText: 'no matter how old',
    meaning: 'how old the times may be that `catch_up: all` runs',
    level: 4,
  }),
  retry: field({
    json: 'retry',
    kind: retryPolicy,
    standard: null,
    standardText: 'see retries',
    meaning:
      'when and where the `retries` are made, and after which outcomes. `max_delay` is `delay` if that is longer. If the `same` node drains or has gone, another one takes over, except in runs on all nodes',
    level: 4,
  }),
  pauseAfter: field({
    json: 'pause_after',
    kind: count(1, FAILURES_MAX),
    standard: null,
    standardText: 'never',
    meaning: 'after so many failed runs in a row the job is paused',
    level: 4,
  }),
  timeoutMs: field({
    json: 'timeout',
    kind: duration(),
    standard: null,
    meaning: "how long an attempt may take. Beside the executor's own `timeout` the shorter one counts",
    level: 4,
  }),
  memoryBytes: field({
    json: 'memory',
    kind: size,
    standard: null,
    meaning:
      "how much memory an attempt of `shell` or `function` may use. Beside the executor's own `mem_limit` the smaller one counts",
    level: 4,
  }),
  keepOutputBytes: field({
    json: 'keep_output',
    kind: count(0, KEEP_OUTPUT_MAX),
    standard: 256_000,
    meaning:
      'how many bytes of what an attempt prints are kept, from its end; what goes beyond 256,000, of `shell` jobs only, lies on its node. A node keeps 1 GB and 10,000 outputs there, for a week',
    level: 4,
  }),
  streams: field({
    json: 'streams',
    kind: choice('both', 'split'),
    standard: 'both',
    meaning: '`split`: live output of a `shell` job says what came from stdout and what from stderr',
    level: 4,
  }),
  limits: field({
    json: 'limits',
    kind: mapOf(orText(count(1, UNITS_MAX)), {
      type: 'object of numbers',
      allowed: 'an object whose values are numbers',
    }),
    standard: null,
    meaning:
      'how much of each shared limit a run takes while it goes on, such as `{"db-prod": 1}`. Free units are kept for the run that has waited longest and lacks nothing else',
    option: 'limit',
    level: 4,
  }),
  env: field({
    json: 'env',
    kind: texts,
    standard: null,
    meaning: "variables of a `shell` job, beside those in the executor's own `env`; their values may hold commas",
    level: 7,
  }),
  pipefail: field({
    json: 'pipefail',
    kind: flag,
    standard: false,
    meaning:
      'whether a `shell` job fails when any part of a pipe fails, and not only the last one; also by SIGPIPE, as in `yes | head -1`',
    level: 7,
  }),
  processes: field({
    json: 'processes',
    kind: count(1, PROCESSES_MAX),
    standard: 1_024,
    meaning: 'how many processes an attempt of a `shell` job may have at once',
    level: 7,
  }),
  notify: field({
    json: 'notify',
    kind: notify,
    standard: null,
    standardText: 'none but the rules of the servers',
    meaning:
      'whom to tell of the job, and of what: `to` (receivers and mail addresses; default: `owner_email`), `on` (happenings; default: all problems and their end), `after` so many failures in a row, and `slower_than`, from which on a run is `slow`',
    level: 7,
  }),
  mustStartWithinMs: field({
    json: 'must_start_within',
    kind: duration(PROMISE_MS_MAX),
    standard: null,
    standardText: 'no promise',
    meaning: 'if no run has begun so long after a nominal time, that is told as `not-started`',
    level: 7,
  }),
  mustSucceedBy: field({
    json: 'must_succeed_by',
    kind: succeedBy,
    standard: null,
    standardText: 'no promise',
    meaning:
      "if no run has succeeded by then, that is told as `not-succeeded`: a duration after each nominal time, such as `2h`, or the next `06:30` on the clock of the job's zone",
    level: 7,
  }),
  background: field({
    json: 'background',
    kind: choice('leave', 'end', 'wait'),
    standard: 'leave',
    meaning:
      'what happens to processes that a `shell` job or a program leaves running when its first process exits. `leave`: they live on, and their later output is lost. `end`: they are terminated. `wait`: the run continues until no process holds its output open',
    level: 9,
    valueLevels: { wait: 10 },
  }),
} as const;
