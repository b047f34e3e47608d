/** Response schemas for runs and executions. */
import {
  anything,
  as,
  listOf,
  mapOf,
  object,
  oneOf,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  whole,
  word,
  yesNo,
} from '../../base/shape.ts';
import { EXECUTION_OUTCOMES } from '../../jobs/execution.ts';
import { CAUSE_NAMES, type RunState } from '../../jobs/run.ts';
import { PAUSE, QUARANTINE, TAKEN } from './answers.ts';

export const RUN_STATES = [
  'delayed',
  'pending',
  'running',
  'succeeded',
  'partially-failed',
  'failed',
  'cancelled',
  'missed',
] as const satisfies readonly RunState[];

export const ARRIVAL = object(
  {
    job: text('the other job'),
    run: text('its run'),
    state: word(RUN_STATES, 'how that ended'),
    at: time('when it ended'),
  },
  'ParentRun',
);

const RUN_FIELDS = {
  id: text('the run'),
  job: text('the name of its job'),
  cause: word(CAUSE_NAMES, 'what made the run'),
  state: word(RUN_STATES, 'how far the run is, or how it ended'),
  reason: text('why the run waits, or why it ended as it did; may be empty'),
  scheduled_at: orNull(time('the nominal time that the run is for')),
  created_at: time('when the run was made'),
  finished_at: orNull(time('when the run ended')),
  group: whole("Dkron's number of the run, beyond 2^53"),
  targets: whole('on how many nodes it runs'),
  waiting_since: orNull(
    time('since when the run, or a part of it, waits for a place: a free slot, a node, or units of a shared limit'),
  ),
  left_out: optional(
    as(
      object({ nodes: listOf(text()), count: whole(), reason: word(['overlap']) }),
      'nodes of a job on all nodes where an earlier run still went on: their number, and the names of the first',
    ),
  ),
  parents: optional(listOf(ARRIVAL, 'the runs of other jobs that have started it, or that it has waited for')),
  begins_at: optional(time('when a run begins, or has begun, that was delayed')),
  key: optional(text('the key that its caller gave it')),
  concurrency_key: optional(text('runs of the job with the same one go one after another')),
  priority: optional(whole('those with more go first among the waiting runs of the job')),
  by: optional(text('who started the run by hand, as far as the server knows')),
  stopped_by: optional(text('who stopped it')),
  updated_by: optional(text('who last updated or postponed it by its key')),
};
const WHY = optional(text('the same in words: what the run waits for, or why it failed or never began'));
export const RUN = object(RUN_FIELDS, 'Run');
export type Run = ValueOf<typeof RUN>;

export const PROGRESS = object({
  percent: orNull(whole('0 to 100; null: not known')),
  text: text('what it is busy with; may be empty'),
});

export const EXECUTION = object(
  {
    id: text('the attempt'),
    job_name: text('the name of the job'),
    started_at: time('when the attempt began, or when a node was chosen for it'),
    finished_at: time('when it ended; `0001-01-01T00:00:00Z`: it goes on'),
    success: yesNo('whether it succeeded'),
    output: optional(text('the end of what it printed; missing: nothing')),
    node_name: text('the name of the node'),
    group: whole("Dkron's number of the run, beyond 2^53"),
    attempt: whole('from 1 on each node'),
    output_truncated: optional(yesNo('whether `output` lacks its beginning')),
    scheduled_at: orNull(time('the nominal time of the run')),
    outcome: orNull(word(EXECUTION_OUTCOMES, 'how it ended; null: it goes on')),
    reason: text('why it ended so; may be empty'),
    exit_code: orNull(whole('of its process, or the status of an HTTP answer')),
    signal: orNull(text('the signal that ended its process')),
    run: text('the run that it belongs to'),
    result: anything('what the work has come to; null: nothing'),
    node: text('the id of the node'),
    output_bytes: whole('how much it printed in all'),
    waits_for: optional(
      as(
        object({ name: text(), pid: orNull(whole()) }),
        'the process that holds the output open after the job has ended; null: it cannot be found',
      ),
    ),
    progress: optional(as(PROGRESS, 'how far it is, while it goes on and as far as it has said so')),
  },
  'Execution',
);
export type Execution = ValueOf<typeof EXECUTION>;

export const WHOLE_RUN = object(
  {
    ...RUN_FIELDS,
    why: WHY,
    given: optional(mapOf(anything(), 'what the run was given in place of what its job says')),
    next_try_at: orNull(time('when the next attempt begins, of a run between two attempts')),
    executions: listOf(EXECUTION, 'its attempts'),
  },
  'WholeRun',
);
export type WholeRun = ValueOf<typeof WHOLE_RUN>;

export const LISTED_RUN = object(
  {
    ...RUN_FIELDS,
    why: WHY,
    nodes: listOf(text(), 'the names of the nodes that it was given to'),
    started_at: orNull(time('when its first attempt began')),
    took_ms: orNull(whole('from then to the end of its last attempt')),
    next_try_at: optional(time('when the next attempt begins, of a run between two attempts')),
    last_line: optional(text('the last line that it printed, if it failed')),
  },
  'ListedRun',
);
export type ListedRun = ValueOf<typeof LISTED_RUN>;

/** Includes the executions only if the run has finished. */
export const STARTED_RUN = object({
  id: text('the run'),
  state: word(RUN_STATES, 'how far it is'),
  begins_at: optional(time('when it begins, if it is delayed')),
  reason: optional(text('why it ended as it did; may be empty')),
  executions: optional(listOf(EXECUTION, 'its attempts, once it has ended')),
});
export type StartedRun = ValueOf<typeof STARTED_RUN>;

export const HOOKED = object(
  {
    job: text('the name of the job'),
    run: object({ id: text('the run'), state: word(RUN_STATES, 'how far it is') }),
    repeated: optional(yesNo('`true`: an earlier delivery of the same event has begun the run')),
  },
  'Hooked',
);

const MADE_RUN = {
  id: optional(text('the run')),
  state: optional(word(RUN_STATES, 'how far it is')),
  repeated: optional(yesNo('`true`: it was there already, and has the key')),
  problem: optional(anything('why there is none')),
};

export const MANY_RUNS = object(
  { batch: text('the batch that the new runs are'), runs: listOf(object(MADE_RUN), 'in the order of the call') },
  'ManyRuns',
);

export const REPEATED_RUN = object(
  { of: text('the run that is repeated'), job: text('the name of its job'), ...MADE_RUN },
  'RepeatedRun',
);

export const BATCH = object(
  {
    id: text('the batch'),
    job: text('the name of the job'),
    runs: whole('how many runs it has'),
    succeeded: whole('how many of them succeeded'),
    failed: whole('how many failed, on one node at least'),
    cancelled: whole('how many were stopped'),
    missed: whole('how many were missed'),
    created_at: time('when it was made'),
    ended_at: orNull(time('when the last run ended; null: some go on')),
  },
  'Batch',
);

export const FAILURES = object(
  {
    since: time('from when on failures are counted'),
    items: listOf(
      object(
        {
          job: text('the name of the job'),
          displayname: text('its name for people'),
          zone: text('its time zone'),
          failed: whole('runs that failed'),
          missed: whole('nominal times that were missed'),
          is_lasting: yesNo(
            'whether the newest run failed, or the newest time was missed, and the job is not disabled',
          ),
          last_at: time('when the newest failure was'),
          reason: text('why, in words'),
          last_line: text('the last line that it printed'),
          run: orNull(text('the newest run that failed')),
          node_name: orNull(text('where it ran')),
          outcome: word(RUN_STATES, 'how it ended'),
          counted_from: orNull(time('from when on runs are kept, if that is later than `since`')),
          interval_ms: whole('how far its runs are apart, about'),
          next: orNull(time('its next nominal time')),
          paused: orNull(PAUSE),
          taken: optional(as(TAKEN, 'who mends it; missing: nobody')),
          quarantine: optional(as(QUARANTINE, 'present while the job is quarantined after an internal error')),
          disabled: yesNo('whether its schedule is off'),
        },
        'Failure',
      ),
      'one for each job, rare jobs first',
    ),
    is_cut: yesNo('whether there may be more jobs'),
  },
  'Failures',
);
export type Failures = ValueOf<typeof FAILURES>;

const OF_ATTEMPT = {
  execution: text('the attempt'),
  node_name: text('the name of its node'),
  attempt: whole('from 1 on each node'),
};

export const LOG_EVENT = oneOf(
  object({ type: word(['run', 'end'], 'the first event, and the last'), run: as(RUN, 'the run as it is then') }),
  object({
    type: word(['output']),
    stream: word(['both', 'out', 'err'], '`out` and `err` of a job with `streams: split`'),
    offset: whole('the place of its first byte in all that the attempt has printed'),
    text: text('what it printed'),
    ...OF_ATTEMPT,
  }),
  object({
    type: word(['gap'], 'a part of the output is missing'),
    offset: whole('where it begins'),
    bytes: whole('how long it is'),
    ...OF_ATTEMPT,
  }),
  object({
    type: word(['execution-ended']),
    outcome: text('how the attempt ended'),
    reason: text('why; may be empty'),
    exit_code: orNull(whole('of its process')),
    signal: orNull(text('the signal that ended it')),
    result: anything('what the work has come to'),
    ...OF_ATTEMPT,
  }),
  object({
    type: word(['progress'], 'about once a second while it changes'),
    percent: orNull(whole('0 to 100; null: not known')),
    text: text('what the attempt is busy with; may be empty'),
    ...OF_ATTEMPT,
  }),
);

export type LogEvent = ValueOf<typeof LOG_EVENT>;
