/** Operation definitions and response schemas for tokens and `whoami`. */

import { listOf, mapOf, object, optional, orNull, text, time, type ValueOf, word } from '../../base/shape.ts';
import { ROLES, type Role } from '../../jobs/role.ts';
import { oneOf, plain } from '../query-kinds.ts';
import { type MapParam, type OperationRow, param } from './row.ts';

const RIGHTS = {
  role: word(Object.keys(ROLES) as readonly Role[], 'what it may do'),
  jobs: optional(listOf(text(), 'only jobs with such names; `*` stands for any text')),
  labels: optional(mapOf(text(), 'only jobs with these labels')),
  nodes: optional(mapOf(text(), 'only jobs that ask for nodes with these tags, and only such nodes')),
  su: optional(listOf(text(), 'what `su` of its jobs may say')),
  secrets: optional(listOf(text(), 'secrets that its jobs may name; `*` stands for any text')),
  expires_at: orNull(time('until when the token works; null: until it is revoked')),
};

const TOKEN_FIELDS = {
  name: text('the name of the token'),
  ...RIGHTS,
  created_at: time('when it was made'),
  by: optional(text('who made it, as far as the server knows')),
};
export const TOKEN = object(TOKEN_FIELDS, 'Token');
export type TokenAnswer = ValueOf<typeof TOKEN>;

export const NEW_TOKEN = object({ ...TOKEN_FIELDS, token: text('the token itself, which is shown this once') });

export const WHOAMI = object(
  {
    name: text('the name of the token, else the name that the caller or its proxy gives; may be empty'),
    token: orNull(text('the name of the token; null: there is none, or it is the one of `--api-token-file`')),
    ...RIGHTS,
  },
  'Whoami',
);
export type Whoami = ValueOf<typeof WHOAMI>;

const TAGS: MapParam = { isMap: true, meaning: 'only jobs that ask for nodes with these tags, and only such nodes' };

export const ACCESS_OPERATIONS = {
  whoami: {
    does: 'shows who asks, and what the caller may do',
    role: 'viewer',
    http: ['GET /v1/whoami'],
    nats: 'cluster.whoami',
    answer: WHOAMI,
  },
  'token-list': {
    does: 'lists the tokens of clients, without the tokens themselves',
    role: 'admin',
    http: ['GET /v1/tokens'],
    nats: 'token.list',
    answer: listOf(TOKEN),
    isRead: true,
  },
  'token-create': {
    does: 'makes a token for a client, and shows it this once',
    role: 'admin',
    http: ['POST /v1/tokens/:token'],
    nats: 'token.create',
    fields: {
      role: param(oneOf(...(Object.keys(ROLES) as readonly Role[])), 'what it may do'),
      jobs: param(plain, 'only jobs with these names, a list in which `*` stands for any text'),
      labels: { isMap: true, meaning: 'only jobs with all of these labels' } as const satisfies MapParam,
      nodes: TAGS,
      su: param(plain, 'a list of what `su` of its jobs may say; default: nothing for a token with limits'),
      secrets: param(
        plain,
        'a list of secrets that its jobs may name, in which `*` stands for any text; default: none for a token with limits',
      ),
      expires: param(plain, '`90d`, `12h`, or a time; missing: it works until it is revoked'),
    },
    answer: NEW_TOKEN,
    status: 201,
    changes: 'cluster',
    level: 8,
  },
  'token-revoke': {
    does: 'ends a token on every server, and lists those that are left',
    role: 'admin',
    http: ['DELETE /v1/tokens/:token'],
    nats: 'token.revoke',
    answer: listOf(TOKEN),
    changes: 'cluster',
    level: 8,
  },
} as const satisfies Record<string, OperationRow>;
