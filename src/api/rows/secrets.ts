/** Operation definitions and response schemas for secrets. No operation returns a secret's value. */
import { listOf, object, optional, text, time, type ValueOf, whole, yesNo } from '../../base/shape.ts';
import { plain } from '../query-kinds.ts';
import { type OperationRow, param } from './row.ts';

export const SECRET = object(
  {
    name: text('as options of jobs have it: `secret:NAME`'),
    created_at: time('when it was set first'),
    modified_at: time('when it was set last'),
    by: optional(text('who has set it last')),
    is_old_key: optional(yesNo('whether an earlier cluster key encrypts it: `carillon secret rekey` changes that')),
  },
  'Secret',
);
export type Secret = ValueOf<typeof SECRET>;

export const REKEYED = object({ rekeyed: whole('how many secrets had an earlier key') }, 'Rekeyed');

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
    does: 'makes a secret, or changes its value',
    role: 'admin',
    http: ['PUT /v1/secrets/:secret'],
    nats: 'secret.set',
    fields: { value: param(plain, 'the value: text of at most 16 KiB') },
    answer: SECRET,
    changes: 'cluster',
    level: 8,
  },
  'secret-delete': {
    does: 'deletes a secret; runs of jobs that name it fail from then on',
    role: 'admin',
    http: ['DELETE /v1/secrets/:secret'],
    nats: 'secret.delete',
    answer: SECRET,
    changes: 'cluster',
    level: 8,
  },
  'secret-rekey': {
    does: 'encrypts all secrets with the present cluster key',
    role: 'admin',
    http: ['POST /v1/secrets/rekey'],
    nats: 'secret.rekey',
    answer: REKEYED,
    changes: 'cluster',
    level: 8,
  },
} as const satisfies Record<string, OperationRow>;
