import { listOf } from '../../base/json/shape.ts';
import { type OperationDefinition, param } from '../operation-definition.ts';
import { numberUpTo, plain } from '../query-parsers.ts';
import { MESSAGES, TESTED } from './schemas.ts';

export const MESSAGE_OPERATIONS = {
  'message-list': {
    does: 'lists undelivered notifications',
    role: 'viewer',
    http: ['GET /v1/messages'],
    nats: 'message.list',
    query: { limit: param(numberUpTo(1_000), 'maximum number of each kind, at most 1000; default: 100') },
    answer: MESSAGES,
    isRead: true,
  },
  'message-test': {
    does: 'sends a test notification from the responding server',
    role: 'operator',
    http: ['POST /v1/messages/test'],
    nats: 'message.test',
    query: { job: param(plain, 'only to the notification channels of this job') },
    answer: listOf(TESTED),
  },
} as const satisfies Record<string, OperationDefinition>;
