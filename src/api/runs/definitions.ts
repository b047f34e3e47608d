import { anything, listOf } from '../../base/json/shape.ts';
import { pageOf } from '../common-schemas.ts';
import { JOB_WITH_CANCELLED_RUN, JOB_WITH_RUN } from '../job-schemas.ts';
import {
  BATCH_RUN_PARAMS,
  LABELS,
  type OperationDefinition,
  OVERRIDE_PARAMS,
  PAGE,
  param,
  RETRY_PARAMS,
  START_PARAMS,
  WAIT_PARAMS,
} from '../operation-definition.ts';
import {
  logOffsets,
  numberUpTo,
  oneOf,
  past,
  plain,
  runCursor,
  runStates,
  shortWait,
  wholeNumber,
  yesOrNo,
} from '../query-parsers.ts';
import { BATCH, BATCH_RESULT } from './batch-schemas.ts';
import {
  ENQUEUED_RUNS,
  EXECUTION,
  FAILURES,
  IGNORED_DELIVERY,
  LOG_EVENT,
  MANY_RUNS,
  REPEATED_RUNS,
  RUN,
  WEBHOOK_RESULT,
  WHOLE_RUN,
} from './schemas.ts';
import { SELECTOR_PARAMS } from './selector.ts';
import { STREAM_REQUEST, STREAM_RESPONSE } from './stream-schemas.ts';

const OUTPUT_SIZE = {
  output_size_limit: param(wholeNumber, 'return only this many bytes from the end of each output'),
};

/** The filters of the routes that go through all jobs' runs by time. */
export const HISTORY_FILTERS = {
  state: param(runStates, 'comma-separated run states'),
  since: param(SELECTOR_PARAMS.since, 'active runs, and runs that finished since this time'),
  until: param(SELECTOR_PARAMS.until, 'runs that finished by this time'),
  job: SELECTOR_PARAMS.job,
  q: param(plain, 'a case-insensitive substring of the job name or display name'),
  node: param(SELECTOR_PARAMS.node, 'the name of a node that the run was assigned to'),
  key: param(SELECTOR_PARAMS.key, 'an exact deduplication key; also lists delayed runs'),
  metadata: SELECTOR_PARAMS.metadata,
};

export const HISTORY_PAGE = {
  group: param(oneOf('job'), '`job`: only the newest run of each job'),
  limit: param(numberUpTo(1_000), 'page size, at most 1000; default: 100'),
  cursor: param(runCursor, 'the `next` of the previous page'),
};

const RUN_LIST_FIELDS = {
  runs: param(
    plain,
    `a list of at most 10,000 objects, each with these fields as for one run: \`${Object.keys(BATCH_RUN_PARAMS).join('`, `')}\``,
  ),
};

export const RUN_OPERATIONS = {
  runs: {
    does: 'lists the runs of a job: active, then finished, newest first',
    role: 'viewer',
    http: ['GET /v1/jobs/:job/runs'],
    nats: 'job.runs',
    query: { _start: PAGE._start, _end: PAGE._end },
    answer: listOf(RUN),
    isRead: true,
  },
  'run-again': {
    does: 'retries finished runs, each at most once, with their original overrides and keys; by default failed and missed runs',
    role: 'operator',
    http: ['POST /v1/runs/again'],
    nats: 'run.again',
    query: { ...HISTORY_FILTERS, ...HISTORY_PAGE, ...RETRY_PARAMS },
    answer: REPEATED_RUNS,
    status: 202,
    changes: 'runs',
  },
  failures: {
    does: 'lists jobs with failed or missed runs, infrequent jobs first',
    role: 'viewer',
    http: ['GET /v1/failures'],
    nats: 'run.failures',
    query: {
      since: param(past, 'start time; default: 24 hours ago'),
      metadata: LABELS,
      limit: param(numberUpTo(500), 'number of jobs, at most 500; default: 100'),
    },
    answer: FAILURES,
    isRead: true,
  },
  'run-get': {
    does: 'shows a run with its attempts',
    role: 'viewer',
    http: ['GET /v1/jobs/:job/runs/:id', 'GET /v1/runs/:id'],
    nats: 'job.run-get',
    query: { wait: param(shortWait, 'wait up to this long for the run to finish') },
    answer: WHOLE_RUN,
    isRead: true,
  },
  'run-stop': {
    does: 'cancels a run and waits for it to finish',
    role: 'runner',
    http: ['POST /v1/runs/:id/stop'],
    nats: 'run.stop',
    query: WAIT_PARAMS,
    answer: JOB_WITH_CANCELLED_RUN,
    changes: 'runs',
  },
  logs: {
    does: 'shows the output of a run, as text or as events',
    role: 'viewer',
    http: ['GET /v1/runs/:id/logs'],
    nats: 'run.logs',
    query: {
      follow: param(yesOrNo, '`true`: stream events until the run finishes'),
      from: param(logOffsets, 'resume after the event with this ID'),
      node: param(plain, 'only the output from this node'),
    },
    answer: LOG_EVENT,
    isStream: true,
    isRead: true,
  },
  'run-many': {
    does: 'enqueues a batch of runs of a job without waiting for them; each is accepted or rejected independently',
    role: 'runner',
    http: ['POST /v1/jobs/:job/runs'],
    nats: 'job.run-many',
    fields: {
      ...RUN_LIST_FIELDS,
      // biome-ignore lint/suspicious/noThenProperty: its value is not a function
      then: param(
        plain,
        'a job to start once when all runs have ended: its name, or an object with `job`, `payload`, `inputs`, `only_if` (`succeeded`: only if every run was accepted and has succeeded) and the options `type`, `priority`, `concurrency_key`, `headers`, `attempt_timeout`, `retries`, `retry` and `start_within`. `runs` may then be empty',
      ),
    },
    answer: MANY_RUNS,
    status: 202,
    changes: 'runs',
  },
  enqueue: {
    does: 'enqueues independent runs of a job without forming a batch; client libraries send concurrent calls this way',
    role: 'runner',
    http: ['POST /v1/queues/:job/runs'],
    nats: 'queue.enqueue',
    fields: RUN_LIST_FIELDS,
    answer: ENQUEUED_RUNS,
    status: 202,
    changes: 'runs',
  },
  stream: {
    does: 'carries `enqueue` requests over a WebSocket. The JSON line of each message is followed by the HTTP body',
    role: 'runner',
    http: ['GET /v1/stream'],
    nats: null,
    body: STREAM_REQUEST,
    answer: STREAM_RESPONSE,
    status: 101,
    isSocket: true,
    changes: 'runs',
  },
  batch: {
    does: 'shows the progress of a batch, until a week after its last run finishes',
    role: 'viewer',
    http: ['GET /v1/batches/:id'],
    nats: 'job.batch',
    query: {
      wait: param(shortWait, 'wait up to this long for all runs to finish, and for the job in `then` to be enqueued'),
    },
    answer: BATCH,
    isRead: true,
  },
  'batch-results': {
    does: 'lists the runs of a batch that has `then`, with their results, in request order',
    role: 'viewer',
    http: ['GET /v1/batches/:id/results'],
    nats: 'job.batch-results',
    query: { limit: HISTORY_PAGE.limit, cursor: param(wholeNumber, 'the `next` of the previous page') },
    answer: pageOf(BATCH_RESULT),
    isRead: true,
  },
  exec: {
    does: 'runs an ad hoc command and waits for the result',
    role: 'operator',
    http: ['POST /v1/exec'],
    nats: 'run.exec',
    query: START_PARAMS,
    fields: OVERRIDE_PARAMS,
    answer: JOB_WITH_RUN,
    changes: 'runs',
  },
  hook: {
    does: 'triggers a job through its webhook, authenticated by `webhook_secret`, without waiting for the run',
    role: 'viewer',
    http: ['POST /v1/hooks/:job'],
    nats: null,
    query: {
      key: param(
        plain,
        'the secret, unless it is sent in a header or used to sign the body. Proxies may log it here. Other parameters set the `inputs` of the same name. Deliveries with the same `Idempotency-Key`, `X-GitHub-Delivery` or `webhook-id` are deduplicated until ten minutes after the first run finishes',
      ),
    },
    body: anything('the payload of the run: any text or JSON of at most 4 MiB, or nothing'),
    input: 'webhook',
    answer: WEBHOOK_RESULT,
    status: 202,
    otherAnswer: {
      status: 200,
      meaning:
        'the delivery is a ping, its event is not in `webhook_events`, or it is a duplicate whose run is no longer retained',
      shape: IGNORED_DELIVERY,
    },
    changes: 'runs',
    isOpen: true,
  },
  executions: {
    does: 'lists the attempts of a job, with the tail of each output',
    role: 'viewer',
    http: ['GET /v1/jobs/:job/executions'],
    nats: 'job.executions',
    query: {
      _sort: param(oneOf('id', 'started_at', 'finished_at', 'attempt'), 'the sort field'),
      ...PAGE,
      ...OUTPUT_SIZE,
    },
    answer: listOf(EXECUTION),
    isRead: true,
  },
  execution: {
    does: 'shows an attempt with its output',
    role: 'viewer',
    http: ['GET /v1/jobs/:job/executions/:id'],
    nats: 'job.execution',
    query: OUTPUT_SIZE,
    answer: EXECUTION,
    isRead: true,
  },
  busy: {
    does: 'lists the running attempts, oldest first',
    role: 'viewer',
    http: ['GET /v1/busy'],
    nats: 'job.busy',
    answer: listOf(EXECUTION),
    isRead: true,
  },
} as const satisfies Record<string, OperationDefinition>;
