/** Response schemas of the notification operations. The web UI imports their types, so this file must not import Node code. */
import { integer, listOf, object, orNull, text, time, type ValueOf, word } from '../../base/json/shape.ts';
import { HAPPENINGS, type Happening } from '../../jobs/happening.ts';
import { CLUSTER_EVENT_NAMES } from '../../messages/cluster-events.ts';

const WHAT = [...(Object.keys(HAPPENINGS) as Happening[]), 'output', ...CLUSTER_EVENT_NAMES] as const;

const UNDELIVERED = object({ receiver: text('the channel name or email address'), error: text('why delivery failed') });

export const WAITING_MESSAGE = object(
  {
    what: word(WHAT, 'the event type; `output` is job output sent to the processors of the job'),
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

export const MESSAGES = object(
  {
    given_up: integer('notifications abandoned in the last week, after a day of retries'),
    waiting: integer('notifications awaiting delivery'),
    items: listOf(WAITING_MESSAGE, 'abandoned notifications, newest first, then pending ones'),
  },
  'Messages',
);
export type Messages = ValueOf<typeof MESSAGES>;

export const TESTED = object({
  receiver: text('the channel name or email address'),
  error: orNull(text('why delivery failed; null on success')),
});
export type Tested = ValueOf<typeof TESTED>;
