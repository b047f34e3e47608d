/**
 * Carillon's own job fields that trigger, delay or block runs: dependencies, events, calendars and enqueue defaults.
 */
import { after } from './after-jobs.ts';
import { field } from './field.ts';
import { choice, count, duration, flag, type Kind, names, objectOf, text, textUpTo } from './field-kinds.ts';
import { inputs } from './inputs.ts';
import { natsSubjects } from './nats-subjects.ts';
import { PRIORITY_MAX, RUN_KEY_BYTES_MAX, TERM_MS_MAX } from './run-terms.ts';

const CALENDARS_MAX = 10;
const DAY_MS = 86_400_000;
const RUNS_MAX = 1_000_000;
const UNLESS_SAID = 'A call that names another one has that';

const calendarNames = names(
  (text) => text.match(/[^\s,;]+/g) ?? [],
  CALENDARS_MAX,
  `a list of 1 to ${CALENDARS_MAX} names of calendars`,
);

const SECRET_CHARACTERS_MIN = 8;

/** Anyone who knows the secret and can reach a server can start the job, so it must not be guessable. */
const webhookSecret: Kind<string, string> = {
  ...text,
  read(value, field, faults) {
    const secret = text.read(value, field, faults);
    if (secret === undefined || secret === '' || secret.length >= SECRET_CHARACTERS_MIN) return secret;
    const allowed = `at least ${SECRET_CHARACTERS_MIN} characters, or secret:NAME for one that is stored`;
    faults.push({ field, value: null, allowed, message: 'is too short, and can be guessed' });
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
      'jobs that must have ended first: the job runs when all have succeeded since its last run, or, beside a schedule, at its nominal time once all have succeeded that day. `load failed` and `load ended` wait for other ends',
    level: 9,
  }),
  afterAny: field({
    json: 'after_any',
    kind: flag,
    standard: false,
    meaning: 'whether one of the jobs in `after` is enough, and each of their ends starts a run',
    level: 9,
  }),
  calendars: field({
    json: 'calendars',
    kind: calendarNames,
    standard: null,
    standardText: 'none',
    meaning:
      'names of [calendars](../schedules.md#calendars): on their closed days and hours the job does not run by its schedule',
    level: 9,
  }),
  onClosed: field({
    json: 'on_closed',
    kind: choice('skip', 'next', 'previous'),
    standard: 'skip',
    meaning:
      'what becomes of a nominal time on a closed day: it is skipped, or moves to the same time of the next or the previous business day. It is skipped if 31 days in a row are closed',
    level: 9,
  }),
  clockChange: field({
    json: 'clock_change',
    kind: objectOf({ missing: choice('skip', 'next'), repeated: choice('twice', 'once') }),
    standard: null,
    standardText: '`skip`, `twice`',
    meaning:
      'when the clock changes: `missing` times are skipped, or run at the next moment that exists, and `repeated` times run twice or once',
    level: 9,
  }),
  jitterMs: field({
    json: 'jitter',
    kind: duration(DAY_MS),
    standard: null,
    standardText: 'none',
    meaning:
      'how much later than its nominal time a run may start, at most `24h`: by its name each job has a delay of its own, which never reaches the next time',
    level: 9,
  }),
  webhookSecret: field({
    json: 'webhook_secret',
    kind: webhookSecret,
    standard: '',
    standardText: 'none: no webhook',
    meaning:
      'each `POST /v1/hooks/<job>` that knows this secret starts a run, without a token; `secret:NAME` works too',
    level: 9,
  }),
  natsSubjects: field({
    json: 'nats_subjects',
    kind: natsSubjects,
    standard: null,
    standardText: 'none',
    meaning:
      'each message on one of these subjects of NATS, such as `orders.created` or `orders.*`, starts a run. One server gets each of them, as a member of the queue `carillon-<cluster>` (`carillon-<cluster>-<hash>` for a subject with wildcards), and keeps it for up to a minute while nobody leads. Messages with the same `Nats-Msg-Id` start one run until ten minutes after its end',
    level: 9,
  }),
  inputs: field({
    json: 'inputs',
    kind: inputs,
    standard: null,
    standardText: 'none',
    meaning:
      'parameters of a run, such as `{"city": "Rome|Paris"}`: values that are allowed, with the default in front. A command finds them as variables, a function in its input',
    option: 'inputs',
    level: 9,
  }),
  gatherMs: field({
    json: 'gather',
    kind: duration(DAY_MS),
    standard: null,
    standardText: 'each has its own',
    meaning:
      'how long a run waits for further events before it begins, at most `24h`: they share it, and the newest gives the payload',
    level: 9,
  }),
  maxRuns: field({
    json: 'max_runs',
    kind: count(1, RUNS_MAX),
    standard: null,
    standardText: 'no end',
    meaning:
      'the schedule ends after so many runs: each nominal time that has started one counts, and no run that somebody or something else has started',
    level: 9,
  }),
  blackout: field({
    json: 'blackout',
    kind: calendarNames,
    standard: null,
    standardText: 'none',
    meaning:
      'names of [calendars](../schedules.md#blackouts) in whose closed days and hours the job never runs, whatever starts it: what runs is ended, and what would start waits. A changed calendar counts at once, so present hours that you add end the job now',
    level: 9,
  }),
  delayMs: field({
    json: 'delay',
    kind: duration(TERM_MS_MAX),
    standard: null,
    standardText: 'none',
    meaning: `how much later a run begins that somebody or a program starts, at most ten years. ${UNLESS_SAID}`,
    level: 9,
  }),
  key: field({
    json: 'key',
    kind: textUpTo(RUN_KEY_BYTES_MAX),
    standard: '',
    standardText: 'none',
    meaning: `the key of such runs: one with it is open at a time. ${UNLESS_SAID}`,
    level: 9,
  }),
  priority: field({
    json: 'priority',
    kind: count(0, PRIORITY_MAX),
    standard: 0,
    meaning: `the priority of such runs among the waiting runs of the job. ${UNLESS_SAID}`,
    level: 9,
  }),
} as const;
