import { listOf } from '../../base/json/shape.ts';
import { type MapParam, type OperationDefinition, param } from '../operation-definition.ts';
import { plain, timeText, yesOrNo } from '../query-parsers.ts';
import { AGENT_IDENTITY, JOIN_TOKEN, NEW_JOIN_TOKEN, REVOKED_AGENT } from './schemas.ts';

const TAGS: MapParam = { isMap: true, meaning: 'the tags of the agents that join with it; default: none' };

export const AGENT_OPERATIONS = {
  'join-token-list': {
    does: 'lists join tokens, newest first, without their values',
    role: 'admin',
    http: ['GET /v1/join-tokens'],
    nats: 'join-token.list',
    answer: listOf(JOIN_TOKEN),
    isRead: true,
  },
  'join-token-create': {
    does: 'creates a join token for agents, which is shown only once',
    role: 'admin',
    http: ['POST /v1/join-tokens'],
    nats: 'join-token.create',
    fields: {
      description: param(plain, 'what it is for'),
      tags: TAGS,
      any_tags: param(yesOrNo, '`true`: agents choose their own tags'),
      expires: param(timeText, '`30m`, `7d`, a time, or `never`; default: `1h`'),
      uses: param(plain, 'how many agents may join with it, or `unlimited`; default: 1'),
      ephemeral: param(
        yesOrNo,
        '`true`: the identity of an offline agent expires, and a replacement may take its name',
      ),
      max_offline: param(
        timeText,
        'how long an ephemeral agent may be offline before its identity expires; default: `10m`',
      ),
    },
    answer: NEW_JOIN_TOKEN,
    status: 201,
    changes: 'cluster',
  },
  'join-token-revoke': {
    does: 'revokes a join token, and lists the remaining ones; agents that joined with it stay',
    role: 'admin',
    http: ['DELETE /v1/join-tokens/:id'],
    nats: 'join-token.revoke',
    answer: listOf(JOIN_TOKEN),
    changes: 'cluster',
  },
  'node-identities': {
    does: 'lists the identities of the agents that joined with a join token',
    role: 'admin',
    http: ['GET /v1/identities'],
    nats: 'node.identities',
    answer: listOf(AGENT_IDENTITY),
    isRead: true,
  },
  'node-revoke': {
    does: 'revokes the identity of an agent, by name or node ID, which disconnects it',
    role: 'admin',
    http: ['POST /v1/nodes/:node/revoke'],
    nats: 'node.revoke',
    answer: REVOKED_AGENT,
    changes: 'nodes',
  },
} as const satisfies Record<string, OperationDefinition>;
