import { listOf } from '../../base/json/shape.ts';
import { type OperationDefinition, param } from '../operation-definition.ts';
import { numberUpTo, oneOf, plain } from '../query-parsers.ts';
import { DELETED_RECEIVER, DISMISSAL_TIME, MESSAGES, RECEIVER, RECEIVER_TYPES, TESTED } from './schemas.ts';

const ROUTE_FIELDS = {
  on: param(
    plain,
    'event types, comma-separated, `all-problems` or `none`. A new Slack or email receiver gets `incident`; a webhook gets `all-problems` without `problem` and `resolved`',
  ),
  labels: { isMap: true, meaning: 'labels that a job must have' },
  mail_owners: param(oneOf('true', 'false'), '`true`: its `mail_host` also sends job owners their problems'),
} as const;

export const MESSAGE_OPERATIONS = {
  'message-list': {
    does: 'lists undelivered notifications and stored receivers',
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
    query: {
      job: param(plain, 'only to the notification channels of this job'),
      receiver: param(plain, 'only to this receiver'),
    },
    answer: listOf(TESTED),
  },
  'message-dismiss': {
    does: 'marks the notifications so far as needing no attention; they stay listed, and retries continue',
    role: 'operator',
    http: ['POST /v1/messages/dismiss'],
    nats: 'message.dismiss',
    answer: DISMISSAL_TIME,
    changes: 'cluster',
  },
  'receiver-set': {
    does: 'creates or replaces a stored receiver; its credentials are encrypted, and never returned',
    role: 'admin',
    http: ['PUT /v1/receivers/:receiver'],
    nats: 'receiver.set',
    fields: {
      type: param(oneOf(...RECEIVER_TYPES), '`slack`, `webhook` or `email`; required'),
      ...ROUTE_FIELDS,
      url: param(plain, '`slack` and `webhook`: the URL'),
      heartbeat: param(
        oneOf('true', 'false'),
        '`webhook`: `true` sends no events, but a `GET` every minute while the cluster has a working leader',
      ),
      method: param(plain, '`webhook`: the method; default: `POST`'),
      headers: param(plain, '`webhook`: lines of `Name: value`'),
      payload: param(plain, '`webhook`: a template for the body; default: the event as JSON'),
      secret: param(plain, '`webhook`: the signing key; default: that of `--webhook-secret-file`'),
      to: param(plain, '`email`: one address'),
      mail_host: param(plain, "`email`: the SMTP server; default: the servers' mail settings"),
      mail_port: param(numberUpTo(65_535), 'with `mail_host`: the port; default: 587'),
      mail_from: param(plain, 'with `mail_host`: the sender; default: `to`'),
      mail_username: param(plain, 'with `mail_host`: the user'),
      mail_password: param(plain, 'with `mail_host`: the password'),
    },
    answer: RECEIVER,
    changes: 'cluster',
  },
  'receiver-update': {
    does: 'changes the given fields of a stored receiver, and keeps its credentials',
    role: 'admin',
    http: ['PATCH /v1/receivers/:receiver'],
    nats: 'receiver.update',
    fields: { ...ROUTE_FIELDS, all_jobs: param(oneOf('true', 'false'), '`true`: removes its `labels`') },
    answer: RECEIVER,
    changes: 'cluster',
  },
  'receiver-delete': {
    does: 'deletes a stored receiver',
    role: 'admin',
    http: ['DELETE /v1/receivers/:receiver'],
    nats: 'receiver.delete',
    answer: DELETED_RECEIVER,
    changes: 'cluster',
  },
} as const satisfies Record<string, OperationDefinition>;
