import {
  anything,
  as,
  bool,
  integer,
  listOf,
  mapOf,
  object,
  oneOf,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';
import { ATTEMPT_OUTCOMES, REASON_CODES } from '../../jobs/execution.ts';
import { CAUSE_NAMES, RUN_PHASES, RUN_STATE_NAMES, type RunState } from '../../jobs/run.ts';
import { BLOCKERS } from '../../jobs/runs/blockers.ts';
import { mapAttributes } from '../../jobs/runs/run-attributes.ts';
import { WORK_STATES } from '../../jobs/runs/work-state.ts';
import { PAUSE, QUARANTINE, TAKEN } from '../common-schemas.ts';
import { RESOLVED_UNTIL } from '../resolved-ends.ts';
import { keptOptionFields } from './inherited-options.ts';

export const RUN_STATES: readonly RunState[] = RUN_STATE_NAMES;

export const ARRIVAL = object(
  {
    job: text('the parent job'),
    run: text('its run'),
    state: word(RUN_STATES, 'the final state of that run'),
    at: time('when it finished'),
  },
  'ParentRun',
);

const PHASE = optional(word(RUN_PHASES, 'what the run is doing, or its final state'));

export const REPAIR = object(
  {
    state: word(WORK_STATES, '`owed`: an open failure; `dismissed`: discarded or cancelled'),
    run: optional(text('the latest retry or backfill run for the same work')),
    backfill: optional(text('the backfill that has yet to start that run')),
  },
  'Repair',
);

const RUN_FIELDS = {
  id: text('the run ID'),
  job: text('the name of its job'),
  ...mapAttributes((_, name) => optional(text(`the \`${name}\` that it was enqueued with`))),
  cause: word(CAUSE_NAMES, 'what triggered the run'),
  state: word(RUN_STATES, 'the state of the run'),
  phase: PHASE,
  reason: text('why the run is waiting or how it ended; may be empty'),
  scheduled_at: orNull(time('the scheduled time of the run')),
  created_at: time('when the run was created'),
  finished_at: orNull(time('when the run finished')),
  group: integer('the Dkron-compatible run number, which exceeds 2^53'),
  targets: integer('the number of nodes that it runs on'),
  waiting_since: orNull(time('when the run, or part of it, started waiting for a slot, a node or a shared limit')),
  left_out: optional(
    as(
      object({ nodes: listOf(text()), count: integer(), reason: word(['overlap']) }),
      'for a job on all nodes, the nodes skipped because an earlier run was still active: their count and the first names',
    ),
  ),
  parents: optional(listOf(ARRIVAL, 'the parent runs that triggered it or that it waited for')),
  workflow: optional(text('the workflow run that it belongs to')),
  logical_time: optional(time('the logical time of that workflow run')),
  begins_at: optional(time('the start time of a delayed run')),
  expires_at: optional(time('with `expires_in`: the time from which no attempt starts')),
  key: optional(text('its deduplication key')),
  schedule: optional(text('the key of the queue schedule that enqueued it')),
  concurrency_key: optional(
    text('runs of the job with the same concurrency key start in order, within the limits per key'),
  ),
  priority: optional(integer('higher values go first among the waiting runs of the job')),
  by: optional(text('who started the run manually, if known')),
  repair: optional(as(REPAIR, 'when an unsuccessful run is listed or read: what has become of its work')),
  retried_as: optional(text('the run that retries it')),
  discarded: optional(bool('`true`: its failure was discarded')),
  stopped_by: optional(text('who cancelled it')),
  updated_by: optional(text('who last updated or postponed it by its key')),
};
const AWAITED_LIMIT = object(
  {
    name: text('the name of the shared limit'),
    rate: optional(text('its rate limit, such as `100/minute`, if the run waits for that rather than for units')),
    holders: listOf(
      object({ run: text(), job: text() }),
      'up to three of the runs that hold its units, among those that the caller may see',
    ),
    other_holders: integer('the number of further holders that the caller may see'),
  },
  'AwaitedLimit',
);
export type AwaitedLimit = ValueOf<typeof AWAITED_LIMIT>;
const EXPLANATION = {
  why: optional(text('a human-readable reason why the run is waiting, failed or never started')),
  wait_phrase: optional(text('for a pending or delayed run: `why` as a phrase to follow "waiting"')),
  blocked_by: optional(word(BLOCKERS, 'what keeps the run from starting, or from its next attempt')),
  awaited_limits: optional(listOf(AWAITED_LIMIT, 'the shared limits that a pending run is waiting for')),
};
export const RUN = object(RUN_FIELDS, 'Run');
export type Run = ValueOf<typeof RUN>;

export const PROGRESS = object({
  percent: orNull(integer('0 to 100; null if unknown')),
  text: text('a status message; may be empty'),
});

const REASON_CODE = optional(
  word(REASON_CODES, 'classifies `reason`, unless that is empty. Later releases may add codes'),
);

export const EXECUTION = object(
  {
    id: text('the execution ID of the attempt'),
    job_name: text('the name of the job'),
    started_at: time('when the attempt started, or else when it was assigned to a node'),
    finished_at: time('when it finished; `0001-01-01T00:00:00Z` while it is running'),
    success: bool('whether it succeeded'),
    output: optional(text('the tail of its output; absent if empty')),
    node_name: text('the name of the node'),
    group: integer('the Dkron-compatible run number, which exceeds 2^53'),
    attempt: integer('the attempt number, from 1 on each node'),
    output_truncated: optional(bool('whether the start of `output` was cut off')),
    scheduled_at: orNull(time('the scheduled time of the run')),
    outcome: orNull(word(ATTEMPT_OUTCOMES, 'the outcome; null while it is running')),
    reason: text('the reason for the outcome; may be empty'),
    reason_code: REASON_CODE,
    exit_code: orNull(integer('the exit code of its process, or the HTTP response status')),
    signal: orNull(text('the signal that terminated its process')),
    run: text('the run that it belongs to'),
    result: anything('the returned result, or null'),
    result_omitted: optional(bool('`true`: `result` is null because it was too large, or not JSON; `reason` says why')),
    node: text('the id of the node'),
    output_bytes: integer('the total output size in bytes'),
    waits_for: optional(
      as(
        object({ name: text(), pid: orNull(integer()) }),
        'the process that keeps the output open after the job has exited; `pid` is null if it cannot be found',
      ),
    ),
    progress: optional(as(PROGRESS, 'the last progress that it reported, unless it has succeeded')),
  },
  'Execution',
);
export type Execution = ValueOf<typeof EXECUTION>;

const STORED_PAYLOAD = object({ bytes: integer(), events: optional(integer()) });

export const WHOLE_RUN = object(
  {
    ...RUN_FIELDS,
    ...EXPLANATION,
    payload: optional(anything('the payload that it was enqueued with')),
    event: optional(text('the name of the webhook event that triggered it')),
    stored_payload: optional(
      as(
        STORED_PAYLOAD,
        'in place of `payload`, if that is large or gathered: its size as JSON, and the number of events in the array',
      ),
    ),
    ...keptOptionFields(({ json }) => `the \`${json}\` that it was enqueued with`),
    given: optional(mapOf(anything(), 'the per-run overrides')),
    checkpoint: optional(
      anything('what its handler has saved for the next attempt; absent for a run on several workers'),
    ),
    next_try_at: orNull(time('when the next attempt starts, if the run is waiting to retry')),
    executions: listOf(EXECUTION, 'its attempts'),
  },
  'WholeRun',
);
export type WholeRun = ValueOf<typeof WHOLE_RUN>;

const ERROR_LINE = optional(text('the line of output that explains the failure, or else the last line'));

export const LISTED_RUN = object(
  {
    ...RUN_FIELDS,
    ...EXPLANATION,
    nodes: listOf(text(), 'the names of the nodes that it was assigned to'),
    started_at: orNull(time('when its first attempt started')),
    retry_obstacle: optional(
      text('with `check_retry`: why a bulk retry would skip it, such as `already-done` or `conflict`'),
    ),
    took_ms: orNull(integer('milliseconds from then to the end of its last attempt')),
    next_try_at: optional(time('when the next attempt starts, if the run is waiting to retry')),
    last_line: optional(text('if it failed: the last line of output')),
    exception: optional(text('the message of the stack trace that ends the output')),
    error_line: ERROR_LINE,
    last_error: optional(
      as(
        object({ why: text('how the attempt ended'), error_line: ERROR_LINE }),
        'if the run is waiting to retry: the error of its last attempt',
      ),
    ),
    payload_preview: optional(text('its payload as JSON text, cut after 200 characters')),
    headers: optional(mapOf(text(), 'with `payloads`: its headers')),
    payload: optional(anything('with `payloads`: its whole payload, unless that has been deleted or is withheld')),
    stored_payload: optional(as(STORED_PAYLOAD, 'with `payloads`: the size of a large, gathered or deleted payload')),
    result: optional(anything('with `payloads`: the result of a successful run, if it has one')),
    result_omitted: optional(
      bool('with `payloads`: true if the result exceeds 64 KiB or was not stored; see `run-get`'),
    ),
    output: optional(
      text('with `payloads`, if it has finished without success: the last 4 KiB of output, such as a stack trace'),
    ),
    payload_withheld: optional(
      bool(
        'with `payloads`: true if the payload is large or gathered and the caller is below the `operator` role, or if a numbered page already has 2 MiB of payloads',
      ),
    ),
  },
  'ListedRun',
);
export type ListedRun = ValueOf<typeof LISTED_RUN>;

/** Includes the executions only if the run has finished. */
export const STARTED_RUN = object({
  id: text('the run ID'),
  state: word(RUN_STATES, 'its current status'),
  phase: PHASE,
  workflow: optional(text('the workflow run that it belongs to')),
  begins_at: optional(time('the start time, if the run is delayed')),
  reason: optional(text('the reason for the outcome; may be empty')),
  executions: optional(listOf(EXECUTION, 'its attempts, once it has finished')),
});
export type StartedRun = ValueOf<typeof STARTED_RUN>;

export const WEBHOOK_RESULT = object(
  {
    job: text('the name of the job'),
    run: object({ id: text('the run ID'), state: word(RUN_STATES, 'its current status') }),
    repeated: optional(bool('`true`: an earlier delivery of the same event started the run')),
  },
  'Hooked',
);

export const IGNORED_DELIVERY = object({
  job: text('the name of the job'),
  ignored: text('why the delivery starts no run'),
  run: optional(object({ id: text('for a duplicate, the ID of the original run') })),
  repeated: optional(bool('`true`: the delivery is a duplicate')),
});

const ENQUEUED_RUN = {
  id: optional(text('the run ID')),
  state: optional(word(RUN_STATES, 'its current status; absent if the run is no longer retained')),
  repeated: optional(bool('`true`: an existing run has the same key')),
  problem: optional(anything('why no run was created')),
};

const OUTCOMES = {
  runs: listOf(object(ENQUEUED_RUN), 'in request order'),
  refused: optional(integer('how many of them have a `problem` and will not run')),
};

export const ENQUEUED_RUNS = object(OUTCOMES, 'EnqueuedRuns');

export const MANY_RUNS = object(
  {
    batch: text('the batch ID of the new runs'),
    follow_up: optional(text('the job in `then`')),
    ...OUTCOMES,
  },
  'ManyRuns',
);

const REPEATED_RUN = object(
  { of: text('the original run'), job: text('the name of its job'), ...ENQUEUED_RUN },
  'RepeatedRun',
);

export const DROPPED_FAILURES = optional(
  listOf(
    object({
      job: text('the name of the job'),
      count: integer('how many it has dropped in total'),
      until: time('when the newest of them failed'),
    }),
    'jobs whose `keep_failures` has dropped failed runs of the period before they were retried',
  ),
);

export const REPEATED_RUNS = object({
  items: listOf(REPEATED_RUN),
  next: orNull(text('the `cursor` for the next page; null on the last page')),
  dropped: DROPPED_FAILURES,
  ...RESOLVED_UNTIL,
});
export type RepeatedRuns = ValueOf<typeof REPEATED_RUNS>;

export const FAILURES = object(
  {
    since: time('the start of the reporting period'),
    items: listOf(
      object(
        {
          job: text('the name of the job'),
          displayname: text('its display name'),
          zone: text('its time zone'),
          failed: integer('runs that failed'),
          missed: integer('missed scheduled times'),
          repaired: optional(
            integer('how many of the counted runs are no longer open: retried, backfilled or discarded'),
          ),
          is_lasting: bool('whether the job is enabled and its latest run failed or its latest time was missed'),
          last_at: time('the time of the latest failure'),
          reason: text('a human-readable reason'),
          last_line: text('the last line of output'),
          exception: optional(text('the message of the stack trace that ends the output')),
          error_line: ERROR_LINE,
          run: orNull(text('the latest failed run')),
          node_name: orNull(text('where it ran')),
          outcome: word(RUN_STATES, 'how it ended'),
          counted_from: orNull(time('the start of the retained run history, if later than `since`')),
          interval_ms: integer('the approximate interval between its runs'),
          next: orNull(time('its next scheduled time')),
          paused: orNull(PAUSE),
          taken: optional(as(TAKEN, 'who has acknowledged the failure, if anyone')),
          quarantine: optional(as(QUARANTINE, 'present while the job is quarantined after an internal error')),
          disabled: bool('whether the job is disabled'),
        },
        'Failure',
      ),
      'one item per job, infrequent jobs first',
    ),
    is_cut: bool('whether there may be more jobs'),
  },
  'Failures',
);
export type Failures = ValueOf<typeof FAILURES>;

const ATTEMPT_FIELDS = {
  execution: text('the execution ID of the attempt'),
  node_name: text('the name of its node'),
  attempt: integer('the attempt number, from 1 on each node'),
};

export const LOG_EVENT = oneOf(
  object({ type: word(['run', 'end'], 'the first and last events'), run: as(RUN, 'the run at that time') }),
  object({
    type: word(['output']),
    stream: word(['both', 'out', 'err'], '`out` or `err` for a job with `streams: split`'),
    offset: integer('the byte offset within the output of the attempt'),
    text: text('the output text'),
    ...ATTEMPT_FIELDS,
  }),
  object({
    type: word(['gap'], 'a part of the output is missing'),
    offset: integer('the byte offset of the gap'),
    bytes: integer('the length of the gap'),
    ...ATTEMPT_FIELDS,
  }),
  object({
    type: word(['execution-ended']),
    outcome: text('how the attempt ended'),
    reason: text('the reason; may be empty'),
    reason_code: REASON_CODE,
    exit_code: orNull(integer('the exit code of its process')),
    signal: orNull(text('the signal that terminated it')),
    result: anything('the returned result'),
    ...ATTEMPT_FIELDS,
  }),
  object({
    type: word(['progress'], 'sent about once a second while progress changes'),
    percent: orNull(integer('0 to 100; null if unknown')),
    text: text('a status message; may be empty'),
    ...ATTEMPT_FIELDS,
  }),
);

export type LogEvent = ValueOf<typeof LOG_EVENT>;

export const OMITTED_RUNS = object(
  {
    count: integer("the selected jobs' runs with the state `delayed`"),
    behind_key: integer('those of them that wait for their concurrency key'),
    include: text('the query field that lists them'),
  },
  'OmittedRuns',
);
export type OmittedRuns = ValueOf<typeof OMITTED_RUNS>;
