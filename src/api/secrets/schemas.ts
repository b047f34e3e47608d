/** Response schemas of the secret operations. The web UI imports their types: no Node code here. */
import { bool, integer, listOf, object, optional, text, time, type ValueOf } from '../../base/json/shape.ts';

export const SECRET = object(
  {
    name: text(`the name that job options use in \`\${secret:NAME}\``),
    created_at: time('creation time'),
    modified_at: time('last update time'),
    by: optional(text('who last set it')),
    used_by: optional(
      object(
        {
          count: integer('the number of jobs that refer to it and that the caller may see'),
          jobs: listOf(text('a job name; the first 10 are listed')),
        },
        'SecretUsers',
      ),
    ),
    is_old_key: optional(
      bool('whether it is encrypted with an earlier cluster key; `carillon secret rekey` re-encrypts it'),
    ),
  },
  'Secret',
);
export type Secret = ValueOf<typeof SECRET>;

export const REKEYED = object({ rekeyed: integer('the number of secrets re-encrypted') }, 'Rekeyed');
