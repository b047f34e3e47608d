/** Response schemas of the notification operations. The web UI imports their types, so this file must not import Node code. */
import {
  bool,
  extend,
  integer,
  listOf,
  mapOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';
import { HAPPENINGS, type Happening } from '../../jobs/happening.ts';

const EVENTS = (Object.keys(HAPPENINGS) as Happening[]).filter(
  (event) => event !== 'problem' && event !== 'resolved' && event !== 'incident',
);
const WHAT = [...EVENTS, 'output'] as const;

const UNDELIVERED = object({ receiver: text('the channel name or email address'), error: text('why delivery failed') });

export const WAITING_MESSAGE = object(
  {
    what: word(
      WHAT,
      'the event type, with `attention` for `problem` and `incident`, and `recovered` for `resolved`; `output` is job output sent to the processors of the job',
    ),
    problem: optional(text('the kind of a cluster problem, whose `what` is `failed` or `recovered`')),
    job: text('the name of the job; empty for a cluster problem'),
    run: orNull(text('the run ID, or null')),
    since: time('when it happened'),
    tried_at: orNull(time('time of the last delivery attempt, or null')),
    tries: integer('number of delivery attempts'),
    next_try_at: orNull(time('time of the next delivery attempt; null if abandoned')),
    undelivered: listOf(UNDELIVERED, 'the channels that have not received it'),
  },
  'WaitingMessage',
);
export type WaitingMessage = ValueOf<typeof WAITING_MESSAGE>;

export const RECEIVER_TYPES = ['slack', 'webhook', 'email'] as const;

export const RECEIVER = object(
  {
    name: text('the name that jobs use in `notify.to`'),
    type: word(RECEIVER_TYPES, 'the type of the receiver'),
    target: text('the host of its URL, or its email address'),
    on: listOf(text(), 'the event types that it gets'),
    labels: mapOf(text(), 'the labels that a job must have'),
    mail_owners: optional(bool('its SMTP server also sends job owners their problems')),
    heartbeat: optional(bool('a working leader requests its URL every minute')),
    incident_on: optional(text('the value of `on` with which people would get incidents instead of single events')),
    unreported: optional(
      object({
        problems: listOf(text(), 'the problems of its jobs and of the cluster that no receiver gets'),
        on: text('the value of `on` with which it would get them too'),
      }),
    ),
  },
  'Receiver',
);

export type Receiver = ValueOf<typeof RECEIVER>;

const LISTED_RECEIVER = extend(RECEIVER, {
  modified_at: time('last update time'),
  by: optional(text('who last set it')),
  problem: optional(text('what is wrong with it on the responding server, and the remedy')),
});
export type ListedReceiver = ValueOf<typeof LISTED_RECEIVER>;

export const DELETED_RECEIVER = object({ name: text('the name of the receiver') }, 'DeletedReceiver');

export const DISMISSAL_TIME = object(
  { dismissed_at: time('earlier notifications no longer need attention') },
  'Dismissal',
);

export const UNDELIVERED_SUMMARY = object(
  {
    count: integer('their number; at most 100 pending and 100 abandoned notifications are counted'),
    since: time('the time of the oldest one counted'),
    cause: text('the channel and error of the newest one counted'),
  },
  'UndeliveredSummary',
);
export type UndeliveredSummary = ValueOf<typeof UNDELIVERED_SUMMARY>;

export const MESSAGES = object(
  {
    given_up: integer('notifications abandoned in the last week, after a day of retries'),
    waiting: integer('notifications awaiting delivery'),
    items: listOf(WAITING_MESSAGE, 'abandoned notifications, newest first, then pending ones'),
    receivers: optional(
      listOf(LISTED_RECEIVER, 'the stored receivers; absent if there are none, and for a scoped token'),
    ),
  },
  'Messages',
);
export type Messages = ValueOf<typeof MESSAGES>;

export const TESTED = object({
  receiver: text('the channel name or email address'),
  error: orNull(text('why delivery failed; null on success')),
});
export type Tested = ValueOf<typeof TESTED>;
