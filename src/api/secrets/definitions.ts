/** Operation definitions for secrets. No operation returns a secret's value. */
import { listOf } from '../../base/json/shape.ts';
import { type OperationDefinition, param } from '../operation-definition.ts';
import { plain, yesOrNo } from '../query-parsers.ts';
import { REKEYED, SECRET } from './schemas.ts';

export const SECRET_OPERATIONS = {
  secrets: {
    does: 'lists the secrets and the jobs that use them, without their values',
    role: 'operator',
    http: ['GET /v1/secrets'],
    nats: 'secret.list',
    answer: listOf(SECRET),
    isRead: true,
  },
  'secret-set': {
    does: 'creates or updates a secret',
    role: 'admin',
    http: ['PUT /v1/secrets/:secret'],
    nats: 'secret.set',
    query: {
      unmasked: param(yesOrNo, '`true`: accept a value of under six characters, which is not masked in output'),
    },
    fields: { value: param(plain, 'the value: text of at most 16 KiB') },
    answer: SECRET,
    changes: 'cluster',
  },
  'secret-delete': {
    does: 'deletes a secret that no job uses',
    role: 'admin',
    http: ['DELETE /v1/secrets/:secret'],
    nats: 'secret.delete',
    query: { force: param(yesOrNo, '`true`: delete it although jobs use it, so that their later runs fail') },
    answer: SECRET,
    changes: 'cluster',
  },
  'secret-rekey': {
    does: 're-encrypts all secrets and stored receivers with the current cluster key',
    role: 'admin',
    http: ['POST /v1/secrets/rekey'],
    nats: 'secret.rekey',
    answer: REKEYED,
    changes: 'cluster',
  },
} as const satisfies Record<string, OperationDefinition>;
