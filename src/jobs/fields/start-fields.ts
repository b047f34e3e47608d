/** Carillon's own job fields that trigger, delay or block runs: dependencies, events, calendars, enqueue defaults. */

import { DAY_MS } from '../../base/time-units.ts';
import { ENQUEUE_DELAY_MS_MAX, PRIORITY_MAX, RUN_KEY_BYTES_MAX } from '../runs/enqueue-options.ts';
import {
  choice,
  count,
  duration,
  type FieldType,
  flag,
  list,
  names,
  objectOf,
  text,
  textUpTo,
} from '../values/field-types.ts';
import { inputs } from '../values/inputs.ts';
import { after } from './after.ts';
import { field } from './field.ts';

const SUBJECTS_MAX = 20;
const LENGTH_MAX = 255;
const ALLOWED = `1 to ${SUBJECTS_MAX} NATS subjects, such as "orders.created, orders.*.paid, mail.>"`;
/** Prefixes reserved for cluster traffic, the API and NATS itself. */
const RESERVED_PREFIX = /^(carillon|_INBOX|_R_|\$.*)$/i;

/** The job field `nats_subjects`: NATS subjects whose messages trigger the job. */
export const natsSubjects = list({
  type: 'list of subjects',
  placeholder: '<subjects>',
  split: (text) => text.split(/[,;\s]+/),
  allowed: ALLOWED,
  read: (subjects) => findProblem(subjects) ?? [...new Set(subjects)],
});

function findProblem(subjects: readonly string[]): string | undefined {
  if (subjects.length > SUBJECTS_MAX) return 'is not allowed';
  for (const subject of subjects) {
    if (!isSubject(subject)) return 'is not allowed';
    const [first = ''] = subject.split('.');
    if (first === '*' || first === '>')
      return `${subject} would also match messages between the servers: start with a literal token`;
    if (RESERVED_PREFIX.test(first)) return `${subject} is reserved for the cluster or for NATS`;
  }
  return undefined;
}

/** Whether the text is a NATS subject, with or without wildcards. */
export function isSubject(text: string): boolean {
  return text.length <= LENGTH_MAX && /^[^\s.*>]+(\.([^\s.*>]+|\*))*(\.>)?$/.test(text.replace(/^[*>](?=\.|$)/, 'x'));
}

const CALENDARS_MAX = 10;
const RUNS_MAX = 1_000_000;
const CAN_OVERRIDE = 'A request can override it';

const calendarNames = names(
  (text) => text.match(/[^\s,;]+/g) ?? [],
  CALENDARS_MAX,
  `a list of 1 to ${CALENDARS_MAX} calendar names`,
);

const SECRET_CHARACTERS_MIN = 8;

/** Anyone who knows the secret and can reach a server can start the job, so it must not be guessable. */
const webhookSecret: FieldType<string, string> = {
  ...text,
  read(value, field, errors) {
    const secret = text.read(value, field, errors);
    if (secret === undefined || secret === '' || secret.length >= SECRET_CHARACTERS_MIN) return secret;
    const allowed = `at least ${SECRET_CHARACTERS_MIN} characters, or \${secret:NAME} for one that is stored`;
    errors.push({ field, value: null, allowed, message: 'is too short, and can be guessed' });
    return undefined;
  },
};

export const START_FIELDS = {
  after: field({
    json: 'after',
    kind: after,
    standard: null,
    standardText: 'none',
    meaning:
      'job dependencies. Without a schedule, the job runs when all of them have succeeded: in the same [workflow run](../workflows.md) if they share one, and otherwise as `after_match` specifies. With a schedule, it runs at its scheduled time once all have succeeded that day. `load failed`, `load ended` and `load missed` wait for other outcomes, and `load always` for any',
  }),
  afterAny: field({
    json: 'after_any',
    kind: flag,
    standard: false,
    meaning: 'run each time any one of the jobs in `after` finishes as required, instead of waiting for all of them',
  }),
  calendars: field({
    json: 'calendars',
    kind: calendarNames,
    standard: null,
    standardText: 'none',
    meaning: 'names of [calendars](../schedules.md#calendars) whose closed days and hours suppress scheduled runs',
  }),
  onClosed: field({
    json: 'on_closed',
    kind: choice('skip', 'next', 'previous'),
    standard: 'skip',
    meaning:
      'what to do with a scheduled time on a closed day: skip it, or move it to the same time on the next or previous business day. It is skipped if 31 consecutive days are closed',
  }),
  clockChange: field({
    json: 'clock_change',
    kind: objectOf({ missing: choice('skip', 'next'), repeated: choice('twice', 'once') }),
    standard: null,
    standardText: '`next`, `once`; for a schedule of every hour: `skip`, `twice`',
    meaning:
      'daylight saving time (DST) policy: `missing` times are skipped or run right after the gap, and `repeated` times run twice or once',
  }),
  jitterMs: field({
    json: 'jitter',
    kind: duration(DAY_MS),
    standard: null,
    standardText: 'none',
    meaning:
      'maximum delay after the scheduled time, up to `24h`. Each job gets a fixed delay derived from its name, which never reaches the next scheduled time',
  }),
  webhookSecret: field({
    json: 'webhook_secret',
    kind: webhookSecret,
    standard: '',
    standardText: 'none: no webhook',
    meaning: `each \`POST /v1/hooks/<job>\` that presents this secret starts a run, without a token; \`\${secret:NAME}\` also works`,
  }),
  natsSubjects: field({
    json: 'nats_subjects',
    kind: natsSubjects,
    standard: null,
    standardText: 'none',
    meaning:
      'NATS subjects, such as `orders.created` or `orders.*`, on which each message starts a run. One server receives each message through the queue group `carillon-<cluster>` (`carillon-<cluster>-<hash>` for a subject with wildcards), and buffers it for up to a minute while there is no leader. Messages with the same `Nats-Msg-Id` or `Idempotency-Key` are deduplicated until ten minutes after their run ends. With `nats_stream`, the subjects only filter the stream',
  }),
  inputs: field({
    json: 'inputs',
    kind: inputs,
    standard: null,
    standardText: 'none',
    meaning:
      'run parameters, such as `{"city": "Rome|Paris"}`, which lists the allowed values with the default first. A command receives them as environment variables, a function in its input',
    option: 'inputs',
  }),
  gatherMs: field({
    json: 'gather',
    kind: duration(DAY_MS),
    standard: null,
    standardText: 'one run per event',
    meaning:
      'how long a run waits for more events before it starts, up to `24h`. The events share one run, which gets the newest payload, or all of them with `gather_payloads`',
  }),
  maxRuns: field({
    json: 'max_runs',
    kind: count(1, RUNS_MAX),
    standard: null,
    standardText: 'no end',
    meaning: 'end the schedule after this many scheduled runs; other runs do not count',
  }),
  blackout: field({
    json: 'blackout',
    kind: calendarNames,
    standard: null,
    standardText: 'none',
    meaning:
      'names of [calendars](../schedules.md#blackouts) whose closed days and hours block all runs, whatever triggers them: running attempts are terminated and new runs wait. Calendar changes apply immediately, so closing the current hour terminates the job now',
  }),
  delayMs: field({
    json: 'delay',
    kind: duration(ENQUEUE_DELAY_MS_MAX),
    standard: null,
    standardText: 'none',
    meaning: `default delay for manual and enqueued runs, at most ten years. ${CAN_OVERRIDE}`,
  }),
  key: field({
    json: 'key',
    kind: textUpTo(RUN_KEY_BYTES_MAX),
    standard: '',
    standardText: 'none',
    meaning: `default deduplication key for manual and enqueued runs: only one run per key and type is active at a time. ${CAN_OVERRIDE}`,
  }),
  priority: field({
    json: 'priority',
    kind: count(0, PRIORITY_MAX),
    standard: 0,
    meaning: `default priority of manual and enqueued runs among the job's waiting runs. ${CAN_OVERRIDE}`,
  }),
} as const;
