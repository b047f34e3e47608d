/** Response schemas of join tokens and agent identities. The web UI imports their types: no Node code here. */
import {
  bool,
  integer,
  mapOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';

const MAX_OFFLINE = optional(text('only if ephemeral: how long an agent may be offline before its identity expires'));

const JOIN_TOKEN_FIELDS = {
  id: text('the ID, which is part of the token and not secret'),
  description: optional(text('what it is for')),
  tags: orNull(mapOf(text(), 'the tags of the agents that join with it; null if they choose their own')),
  state: word(['active', 'used', 'expired'], 'only an `active` token admits agents'),
  is_old_key: optional(bool('the token is `expired` because the cluster key, and so the CA, has changed')),
  max_offline: MAX_OFFLINE,
  uses: integer('how many agents have joined with it'),
  max_uses: orNull(integer('how many agents may join with it; null if unlimited')),
  expires_at: orNull(time('expiry time; null if it does not expire')),
  created_at: time('creation time'),
  by: optional(text('who created it, if known')),
};
export const JOIN_TOKEN = object(JOIN_TOKEN_FIELDS, 'JoinToken');
export type JoinTokenAnswer = ValueOf<typeof JOIN_TOKEN>;

export const NEW_JOIN_TOKEN = object({
  ...JOIN_TOKEN_FIELDS,
  token: text('the token itself, shown only once'),
  command: text('the command that starts an agent with it'),
});
export type NewJoinToken = ValueOf<typeof NEW_JOIN_TOKEN>;

const AGENT_NAMES = { node: text('the node ID'), name: text('the name of the agent') };
export const REVOKED_AGENT = object(AGENT_NAMES);

export const AGENT_IDENTITY = object(
  {
    ...AGENT_NAMES,
    tags: orNull(mapOf(text(), 'the tags that its join token granted; null if it chooses its own')),
    join_token: text('the ID of the join token that admitted it'),
    joined_at: time('when it joined'),
    renewed_at: orNull(time('when its keys last changed; null if they never have')),
    max_offline: MAX_OFFLINE,
    is_online: optional(bool('whether it has a session')),
    last_seen_at: optional(time('now if it is online, otherwise when its last session closed; absent if unknown')),
  },
  'AgentIdentity',
);
export type AgentIdentityAnswer = ValueOf<typeof AGENT_IDENTITY>;
