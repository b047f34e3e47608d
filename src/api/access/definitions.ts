import { listOf } from '../../base/json/shape.ts';
import { type Role, TOKEN_ROLES } from '../../jobs/role.ts';
import { type MapParam, type OperationDefinition, param } from '../operation-definition.ts';
import { numberUpTo, oneOf, plain, timeText } from '../query-parsers.ts';
import { NEW_TOKEN, TOKEN, WHOAMI } from './schemas.ts';

const TAGS: MapParam = { isMap: true, meaning: 'node tags that jobs and nodes in scope must have' };

export const ACCESS_OPERATIONS = {
  whoami: {
    does: 'shows the identity and permissions of the caller',
    role: 'viewer',
    http: ['GET /v1/whoami'],
    nats: 'cluster.whoami',
    answer: WHOAMI,
  },
  'token-list': {
    does: 'lists client tokens, without their values',
    role: 'admin',
    http: ['GET /v1/tokens'],
    nats: 'token.list',
    answer: listOf(TOKEN),
    isRead: true,
  },
  'token-create': {
    does: 'creates a client token, which is shown only once',
    role: 'admin',
    http: ['POST /v1/tokens/:token'],
    nats: 'token.create',
    fields: {
      role: param(oneOf(...(Object.keys(TOKEN_ROLES) as readonly Role[])), 'the role, which determines permissions'),
      jobs: param(plain, 'a list of job name patterns to restrict the token to; `*` matches any text'),
      labels: {
        isMap: true,
        meaning: 'restricts the token to jobs with all of these labels',
      } as const satisfies MapParam,
      nodes: TAGS,
      su: param(
        plain,
        'a list of allowed values for the `su` option of its jobs; default for a restricted token: none',
      ),
      secrets: param(
        plain,
        'a list of secrets that its jobs may use; `*` matches any text; default for a restricted token: none',
      ),
      limits: param(
        plain,
        'a list of concurrency limits that its jobs may use; `*` matches any text; `none` or `[]` allows none; default: any',
      ),
      subjects: param(
        plain,
        'a list of NATS subjects, such as `orders.>`, that its jobs may subscribe or publish to; `none` or `[]` allows none; default for a restricted token: no new subscriptions, publishing to any',
      ),
      max_waiting: param(
        numberUpTo(1_000_000_000),
        'refuses its requests for runs that would wait, once the jobs in its scope have this many waiting or delayed runs; default: no cap',
      ),
      expires: param(timeText, '`90d`, `12h`, or a time; default: no expiry'),
    },
    answer: NEW_TOKEN,
    status: 201,
    changes: 'cluster',
  },
  'token-revoke': {
    does: 'revokes a token on every server, and lists the remaining tokens',
    role: 'admin',
    http: ['DELETE /v1/tokens/:token'],
    nats: 'token.revoke',
    answer: listOf(TOKEN),
    changes: 'cluster',
  },
} as const satisfies Record<string, OperationDefinition>;
