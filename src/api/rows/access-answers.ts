/** Response schemas for tokens and `whoami`. */
import { listOf, mapOf, object, optional, orNull, text, time, type ValueOf, word } from '../../base/shape.ts';
import { ROLES, type Role } from '../../jobs/role.ts';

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
