/** Operation definitions and response schemas for notifications. */

import { listOf, object, orNull, text, time, type ValueOf, whole, word } from '../../base/shape.ts';
import { HAPPENINGS, type Happening } from '../../jobs/happening.ts';
import { numberUpTo, plain } from '../query-kinds.ts';
import { type OperationRow, param } from './row.ts';

const WHAT = [...(Object.keys(HAPPENINGS) as Happening[]), 'output'] as const;

const UNDELIVERED = object({ receiver: text('its name, or the address'), error: text('why it was not reached') });

export const WAITING_MESSAGE = object(
  {
    what: word(WHAT, 'what has happened; `output`: the message is an output for the processors of the job'),
    job: text('the name of the job'),
    run: orNull(text('the id of the run; null: it is about none')),
    since: time('when it happened'),
    tried_at: orNull(time('when it was sent last; null: not yet')),
    tries: whole('how often it was sent'),
    next_try_at: orNull(time('when it is sent again; null: it was given up')),
    undelivered: listOf(UNDELIVERED, 'who has not received it'),
  },
  'WaitingMessage',
);
export type WaitingMessage = ValueOf<typeof WAITING_MESSAGE>;

export const MESSAGES = object(
  {
    given_up: whole('how many were given up in the last week, after a day of tries'),
    waiting: whole('how many are still to be delivered'),
    items: listOf(WAITING_MESSAGE, 'those that were given up, the newest first, then those that wait'),
  },
  'Messages',
);
export type Messages = ValueOf<typeof MESSAGES>;

export const TESTED = object({
  receiver: text('its name, or the address'),
  error: orNull(text('why it was not reached; null: it has the message')),
});
export type Tested = ValueOf<typeof TESTED>;

export const MESSAGE_OPERATIONS = {
  'message-list': {
    does: 'lists the messages that were not delivered',
    role: 'viewer',
    http: ['GET /v1/messages'],
    nats: 'message.list',
    query: { limit: param(numberUpTo(1_000), 'how many of each kind, at most 1000; default: 100') },
    answer: MESSAGES,
    isRead: true,
  },
  'message-test': {
    does: 'sends a test to receivers of messages, from the server that is asked',
    role: 'operator',
    http: ['POST /v1/messages/test'],
    nats: 'message.test',
    query: { job: param(plain, 'only to the receivers of messages about this job') },
    answer: listOf(TESTED),
  },
} as const satisfies Record<string, OperationRow>;
