/** The definition and schemas of the `work` operation, which workers poll. */
import {
  anything,
  as,
  listOf,
  mapOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  whole,
  yesNo,
} from '../../base/shape.ts';
import type { OperationRow } from './row.ts';
import { PROGRESS } from './run-answers.ts';

const RUN_OF_WORKER = object(
  {
    execution: text('the attempt'),
    output: optional(text('what it has printed since the last call')),
    progress: optional(as(PROGRESS, 'how far it is')),
    ended: optional(yesNo('`true`: it is over; it has succeeded unless there is an `error`')),
    result: optional(anything('what it has come to')),
    error: optional(text('why it has failed, in a few words')),
    retry: optional(anything('`false`: no other attempt helps; `5m`: the next one begins so much later at least')),
  },
  'RunOfWorker',
);

export const WORKER_CALL = object(
  {
    worker: text('32 random characters from 0 to 9 and a to f, new with each start of the program'),
    jobs: listOf(text(), 'the names of the jobs whose work it does'),
    name: optional(text('how people know it; default: `worker`')),
    slots: optional(whole('how many attempts it has at a time; default: 1')),
    tags: optional(mapOf(text(), 'by which jobs choose it, as they choose nodes; at most 100, with 8 KiB in all')),
    place: optional(orNull(text('`place` of the last answer; a call with `runs` needs it'))),
    runs: optional(listOf(RUN_OF_WORKER, 'all attempts that it has, and those whose end no answer has confirmed')),
    wait: optional(text('how long the answer may take if there is nothing to do, at most and by default `10s`')),
    leaving: optional(yesNo('`true`: it wants no more')),
  },
  'WorkerCall',
);
export type WrittenWorkerCall = ValueOf<typeof WORKER_CALL>;

const WORK = object(
  {
    execution: text('the attempt'),
    run: text('its run'),
    job: text('the name of its job'),
    attempt: whole('from 1 on each worker'),
    fence: whole('grows with each attempt'),
    scheduled_at: orNull(time('the nominal time of the run')),
    input: anything('what the job, or the run, gives the program; null: nothing'),
    parents: listOf(
      object({ job: text('the other job'), run: text('its run'), state: text('how that ended'), result: anything() }),
      'the runs that it follows, with their results',
    ),
    timeout_ms: orNull(whole('how long it may take')),
    again: yesNo('`true`: it begins anew elsewhere if nothing is heard of the worker, and must end by then'),
  },
  'Work',
);

export const WORKER_ANSWER = object(
  {
    place: text('for the next call'),
    start: listOf(WORK, 'attempts to begin, unless they have begun: an answer may come twice'),
    stop: listOf(text(), 'attempts to end'),
    done: listOf(text(), 'attempts whose end is known now, and need not be told again'),
    valid_ms: whole(
      'how long after the call was sent the answer holds: later begin nothing of it, and end attempts that are `again`',
    ),
  },
  'WorkerAnswer',
);
export type WrittenWorkerAnswer = ValueOf<typeof WORKER_ANSWER>;

export const WORKER_OPERATIONS = {
  work: {
    does: 'does the work of jobs with the executor `worker`: tells what was done, and takes what is to be done',
    role: 'runner',
    http: ['POST /v1/work'],
    nats: 'job.work',
    body: WORKER_CALL,
    answer: WORKER_ANSWER,
    changes: 'runs',
    level: 9,
  },
} as const satisfies Record<string, OperationRow>;
