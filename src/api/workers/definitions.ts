/** The protocol for workers: external processes that poll the API for attempts to run and report the results. */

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
import { CHECKPOINT_BYTES_MAX } from '../../jobs/runs/checkpoint.ts';
import { mapAttributes } from '../../jobs/runs/run-attributes.ts';
import { PROBLEM } from '../common-schemas.ts';
import type { OperationDefinition } from '../operation-definition.ts';
import { ENDED_BATCH } from '../runs/batch-schemas.ts';
import { PROGRESS } from '../runs/schemas.ts';
import { STOP_REASONS } from './worker-call.ts';

const HAND_BACK = word(
  ['unstarted', 'shutdown', 'lease-expired'],
  'with `ended`: returns the attempt, because the worker is leaving (`unstarted`, `shutdown`) or has stopped it when its lease expired',
);
export type HandBack = ValueOf<typeof HAND_BACK>;

const RUN_OF_WORKER = object(
  {
    execution: text('the execution ID of the attempt'),
    output: optional(text('output since the last request')),
    progress: optional(as(PROGRESS, 'its current status')),
    ended: optional(bool('`true`: the attempt has finished, successfully unless `error` is set')),
    result: optional(anything('its result')),
    result_omitted: optional(bool('`true`: the handler returned a result that the worker cannot send')),
    omission: optional(text("with `result_omitted`: why; it becomes part of the attempt's `reason`")),
    error: optional(text('a short failure reason')),
    retry: optional(anything('`false`: do not retry; a duration such as `5m`: the minimum delay before the retry')),
    exact: optional(bool('`true`: the duration in `retry` is the delay, whatever the backoff and jitter')),
    snooze: optional(text('with `ended`: run again after this duration, without using up a retry')),
    hand_back: optional(HAND_BACK),
  },
  'RunOfWorker',
);

const CALL_FIELDS = {
  worker: text('32 random lowercase hex digits, regenerated each time the worker starts'),
  jobs: listOf(text(), 'the names of the jobs that it handles'),
  name: optional(text('a display name; default: `worker`')),
  slots: optional(
    integer('the maximum number of concurrent attempts; default: 1. Any later poll or line may change it'),
  ),
  types: optional(
    mapOf(
      listOf(text()),
      'by job, the only run types that the worker receives, with `""` for runs without a type; at most 1,000 in total. It receives all runs of the other jobs',
    ),
  ),
  ordered: optional(
    bool('`true`: a free slot goes to the first of `jobs` that can use it; by default they take turns'),
  ),
  weights: optional(
    mapOf(integer(), 'instead of `ordered`: the ratio in which jobs get free slots, from 1 (the default) to 1000'),
  ),
  kills: optional(
    bool('`true`: the worker kills a handler `grace_ms` after its `stop`, so the server waits 5 s longer for the end'),
  ),
  partial: optional(
    bool('`true`: a new worker is accepted even if some of its jobs are missing or have another executor'),
  ),
  tags: optional(mapOf(text(), 'tags that jobs match, as for nodes; at most 100, and 8 KiB in total')),
  place: optional(orNull(text('the `place` from the last response; required with `runs`'))),
  runs: optional(listOf(RUN_OF_WORKER, 'all running attempts, and finished ones that no response has acknowledged')),
};
const LEAVING = optional(bool('`true`: the worker is shutting down and accepts no more work'));

export const WORKER_CALL = object(
  {
    ...CALL_FIELDS,
    wait: optional(text('the long-poll timeout; default and maximum: `10s`')),
    leaving: LEAVING,
  },
  'WorkerCall',
);
export type WrittenWorkerCall = ValueOf<typeof WORKER_CALL>;

const WORK = object(
  {
    execution: text('the execution ID of the attempt'),
    run: text('its run'),
    job: text('the name of its job'),
    ...mapAttributes((_, name) => optional(text(`the ${name} of its run`))),
    attempt: integer('the attempt number, from 1 on each worker'),
    fence: integer('a fencing token that increases with each attempt'),
    scheduled_at: orNull(time('the scheduled time of the run')),
    input: anything('the input from the job or the run, or null'),
    checkpoint: optional(anything('what an earlier attempt saved last with `work-checkpoint`')),
    parents: listOf(
      object({
        job: text('the parent job'),
        run: text('its run'),
        state: text('the final state of that run'),
        result: anything(),
        result_omitted: optional(bool('`true`: `result` is null because it was too large, or not JSON')),
      }),
      'the parent runs, with their results',
    ),
    workflow: optional(
      object(
        {
          id: text('the ID of the workflow run'),
          logical_time: time('the time that the workflow run is for'),
          logical_date: text("that time's date in the time zone of the root job, such as `2026-12-01`"),
          inputs: mapOf(anything(), 'the inputs of the root run'),
        },
        'WorkWorkflow',
      ),
    ),
    batch: optional(ENDED_BATCH),
    headers: optional(mapOf(text(), 'the headers that the run was enqueued with')),
    schedule_key: optional(text('the key of the queue schedule that enqueued the run')),
    traceparent: optional(text('the W3C Trace Context parent for the spans of the handler')),
    retries: optional(integer('the `retries` of the run, or else of its job')),
    last_attempt: optional(bool('`true`: no retry follows if this attempt fails')),
    retries_used: optional(integer('how many retries the run has used; absent if none. Snoozes use none')),
    enqueued_ms: integer('when the run was enqueued, in milliseconds since the epoch'),
    event: optional(text('the name of the webhook event that triggered the run')),
    timeout_ms: orNull(integer('the time limit of the attempt')),
    grace_ms: optional(integer("the job's `grace`, if the worker has set `kills`")),
    max_result_bytes: integer('the largest result, as JSON, that the worker may send'),
    again: bool(
      '`true`: the attempt is retried elsewhere if the worker is lost, so it must stop when its lease expires',
    ),
    lease_ms: orNull(
      integer(
        "the job's `lease`: each response with a positive `valid_ms` lets the attempt continue for this long after the request was sent",
      ),
    ),
  },
  'Work',
);

const ANSWER_FIELDS = {
  place: text('send this with the next request'),
  start: listOf(WORK, 'attempts to start, unless already started: a response may be repeated'),
  stop: listOf(text(), 'attempts to cancel'),
  stop_reasons: optional(
    mapOf(
      word(STOP_REASONS),
      'why each attempt in `stop` must stop: `cancelled`, `timeout`, or `lease-expired` if it is lost',
    ),
  ),
  done: listOf(text(), 'finished attempts that are acknowledged and need not be reported again'),
  valid_ms: integer(
    'the lease, counted from when the request was sent; once it expires, start nothing from this response and stop attempts marked `again`',
  ),
  unserved: optional(
    listOf(text(), 'why some of `jobs` are not served, such as a missing job; only if `start` is empty'),
  ),
};

export const WORKER_ANSWER = object(
  {
    ...ANSWER_FIELDS,
    stream: optional(bool('`true`: the cluster also offers `work-stream` and `work-heartbeat`')),
  },
  'WorkerAnswer',
);
export type WrittenWorkerAnswer = ValueOf<typeof WORKER_ANSWER>;

const WORKER_LINE = object(
  {
    seq: integer('the line number, which grows by one per line, also across streams'),
    ...CALL_FIELDS,
    worker: optional(text('required in the first line, as in `WorkerCall`')),
    jobs: optional(listOf(text(), 'required in the first line, as in `WorkerCall`')),
    runs: optional(
      listOf(RUN_OF_WORKER, 'the first line lists all attempts, later lines those with new output, progress or an end'),
    ),
    leaving: LEAVING,
  },
  'WorkerLine',
);

const ANSWER_LINE = object(
  {
    seq: integer('the newest request line that the server has applied; `valid_ms` counts from when it was sent'),
    ...ANSWER_FIELDS,
  },
  'WorkerAnswerLine',
);
export type WrittenAnswerLine = ValueOf<typeof ANSWER_LINE>;

const STREAM_LINE = oneOf(ANSWER_LINE, object({ problem: as(PROBLEM, 'the error that ends the stream') }));

const WORKER_HEARTBEAT = object(
  {
    worker: CALL_FIELDS.worker,
    jobs: CALL_FIELDS.jobs,
    place: CALL_FIELDS.place,
    stall: optional(text('the `stall` from the last response')),
    fence: optional(
      integer(
        'required with `stall`: the highest `fence` that the worker has read, or 0. Later attempts are queued again',
      ),
    ),
    hand_back: optional(bool('with `stall`, `true`: its other attempts are lost now, so that they can be retried')),
  },
  'WorkerHeartbeat',
);

const WORKER_CHECKPOINT = object(
  {
    execution: text('the execution ID of the attempt'),
    fence: integer('the `fence` of the attempt'),
    seq: integer('grows with each save of the attempt, from 1. A save has no effect unless its number is the highest'),
    checkpoint: anything(`any JSON of at most ${CHECKPOINT_BYTES_MAX} bytes; null deletes the checkpoint`),
  },
  'WorkerCheckpoint',
);

/** The fields of all messages, since a library may build its polls, lines and heartbeats from the same parts. */
export const MESSAGE_FIELDS = [
  ...new Set(
    [WORKER_CALL, WORKER_LINE, WORKER_HEARTBEAT].flatMap(({ schema }) => Object.keys(schema.properties ?? {})),
  ),
];
export const REPORT_FIELDS = Object.keys(RUN_OF_WORKER.schema.properties ?? {});

export const WORKER_OPERATIONS = {
  work: {
    does: 'polls for work on jobs with the `worker` executor: reports results and receives new attempts',
    role: 'runner',
    isUnredacted: true,
    http: ['POST /v1/work'],
    nats: 'job.work',
    body: WORKER_CALL,
    input: 'worker',
    answer: WORKER_ANSWER,
    changes: 'runs',
  },
  'work-socket': {
    does: 'exchanges the messages of `work` over a WebSocket, as JSON lines that carry only changes',
    role: 'runner',
    http: ['GET /v1/work/stream'],
    nats: null,
    body: WORKER_LINE,
    input: 'worker',
    answer: STREAM_LINE,
    status: 101,
    isSocket: true,
    changes: 'runs',
  },
  'work-stream': {
    does: 'exchanges the messages of `work` over one full-duplex request, as JSON lines that carry only changes',
    role: 'runner',
    http: ['POST /v1/work/stream'],
    nats: null,
    body: WORKER_LINE,
    input: 'worker',
    answer: STREAM_LINE,
    isDuplex: true,
    changes: 'runs',
  },
  'work-heartbeat': {
    does: 'renews the lease of a worker that is too busy to report. It gets no new work until its next report',
    role: 'runner',
    http: ['POST /v1/work/heartbeat'],
    nats: null,
    body: WORKER_HEARTBEAT,
    input: 'worker',
    answer: object({
      valid_ms: integer('the lease, counted from when the request was sent; 0 if it was not renewed'),
      stall: optional(text('set once the worker is stalled and its unread attempts have expired')),
    }),
    changes: 'runs',
  },
  'work-checkpoint': {
    does: "saves a checkpoint for the run's next attempt, and responds once it is durable",
    role: 'runner',
    http: ['POST /v1/work/checkpoint'],
    nats: 'job.checkpoint',
    body: WORKER_CHECKPOINT,
    answer: object({}),
    changes: 'runs',
  },
} as const satisfies Record<string, OperationDefinition>;
