/** Operation definitions and response schemas for secrets. No operation returns a secret's value. */
import { bool, integer, listOf, object, optional, text, time, type ValueOf } from '../../base/json/shape.ts';
import { type OperationDefinition, param } from '../operation-definition.ts';
import { plain } from '../query-parsers.ts';

export const SECRET = object(
  {
    name: text('the name that job options use in `secret:NAME`'),
    created_at: time('creation time'),
    modified_at: time('last update time'),
    by: optional(text('who last set it')),
    is_old_key: optional(
      bool('whether it is encrypted with an earlier cluster key; `carillon secret rekey` re-encrypts it'),
    ),
  },
  'Secret',
);
export type Secret = ValueOf<typeof SECRET>;

export const REKEYED = object({ rekeyed: integer('the number of secrets re-encrypted') }, 'Rekeyed');

export const SECRET_OPERATIONS = {
  secrets: {
    does: 'lists the secrets, without their values',
    role: 'operator',
    http: ['GET /v1/secrets'],
    nats: 'secret.list',
    answer: listOf(SECRET),
    level: 8,
    isRead: true,
  },
  'secret-set': {
    does: 'creates or updates a secret',
    role: 'admin',
    http: ['PUT /v1/secrets/:secret'],
    nats: 'secret.set',
    fields: { value: param(plain, 'the value: text of at most 16 KiB') },
    answer: SECRET,
    changes: 'cluster',
    level: 8,
  },
  'secret-delete': {
    does: 'deletes a secret; later runs of jobs that use it fail',
    role: 'admin',
    http: ['DELETE /v1/secrets/:secret'],
    nats: 'secret.delete',
    answer: SECRET,
    changes: 'cluster',
    level: 8,
  },
  'secret-rekey': {
    does: 're-encrypts all secrets with the current cluster key',
    role: 'admin',
    http: ['POST /v1/secrets/rekey'],
    nats: 'secret.rekey',
    answer: REKEYED,
    changes: 'cluster',
    level: 8,
  },
} as const satisfies Record<string, OperationDefinition>;
