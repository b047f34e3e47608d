/**
 * The rules for joining and for replacing keys. `apply` enforces them. A server also checks them against its own copy
 * of the state first, so that a hopeless request costs no log entry.
 */

import { isId, NULL_ID } from '../../../cluster/transport/envelope.ts';
import { isNodeName } from '../../../jobs/ids.ts';
import { type Absence, type AgentJoin, type AgentRow, IDENTITIES_MAX, type JoinTokenRow } from '../model/agent-rows.ts';
import type { Refusal } from '../model/intent.ts';
import type { StateSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import { isUserNkey } from './user-nkey.ts';

type Source = Pick<StateSource, 'get' | 'meta'>;

const NEW_TOKEN = 'create another with carillon join-token create';
const OTHER_NAME = 'choose another --node-name';
const EMPTY_DIRECTORY = "empty the agent's data directory";
const REVOKED = `this node ID has been revoked: ${EMPTY_DIRECTORY}, and join again`;
/** An agent that has joined keeps its name and identity this long without opening a session. */
export const STARTING_MS = 60_000;

/**
 * Returns the token if the agent may join, and its identity if it has joined already. An agent waits and retries if the
 * refusal is `overloaded`. If it may join although an identity has its name, it replaces that identity.
 */
export function checkJoin(source: Source, join: AgentJoin, nowMs: number): JoinTokenRow | AgentRow | Refusal {
  const token = source.get(keys.joinToken(join.tokenId));
  if (token === undefined || token.hash !== join.tokenHash)
    return refusal('unauthorized', `the join token is wrong, revoked, or for another cluster: ${NEW_TOKEN}`);
  const invalid = checkForm(join);
  if (invalid !== undefined) return invalid;
  const own = source.get(keys.agent(join.node));
  if (own?.name === join.name && own.keys.includes(join.key)) return own;
  if (source.get(keys.revokedAgents(join.node))?.nodes.includes(join.node)) return refusal('conflict', REVOKED);
  if (join.isRejoin && !token.allowsRejoin)
    return refusal(
      'unauthorized',
      `join token ${token.id} is from an older version, and readmits no agent: ${NEW_TOKEN}`,
    );
  const state = joinTokenState(token, source.meta.loggedMs);
  if (state !== 'active')
    return refusal(
      'unauthorized',
      `join token ${token.id} ${state === 'used' ? 'is used up' : 'has expired'}: ${NEW_TOKEN}`,
    );
  const holder = identityNamed(source, join.name);
  const wait = whyWait(source, join, holder, nowMs);
  if (wait !== undefined) return refusal('overloaded', wait);
  const taken = whyTaken(source, join, own, holder);
  if (taken !== undefined) return refusal('conflict', taken);
  if (holder === undefined && (source.meta.agents?.identities ?? 0) >= IDENTITIES_MAX)
    return refusal(
      'overloaded',
      `there are ${IDENTITIES_MAX} agent identities already: remove unused ones with carillon node revoke NAME`,
    );
  return checkKeys(source, join.node, [join.key]) ?? token;
}

/** Returns the agent's identity if it may have these keys. */
export function checkRenewal(source: Source, node: string, wanted: readonly string[]): AgentRow | Refusal {
  const own = source.get(keys.agent(node));
  if (own === undefined) return refusal('not-found', 'the agent has no identity: it has been revoked');
  if (wanted.length < 1 || wanted.length > 2 || wanted[0] === wanted[1])
    return refusal('invalid', 'an agent has one key, or two different keys');
  return checkKeys(source, node, wanted) ?? own;
}

export function joinTokenState(token: JoinTokenRow, nowMs: number): 'active' | 'used' | 'expired' {
  if (token.usesMax !== undefined && token.uses >= token.usesMax) return 'used';
  return token.expiresMs !== undefined && token.expiresMs <= nowMs ? 'expired' : 'active';
}

export function identityNamed(source: Pick<Source, 'get'>, name: string): AgentRow | undefined {
  const index = source.get(keys.agentName(name));
  return index && source.get(keys.agent(index.node));
}

/** Returns undefined while the agent has a session. */
export function absenceOf(source: Pick<Source, 'get'>, { node, joinedMs }: AgentRow): Absence | undefined {
  const known = source.get(keys.node(node));
  return known?.isOpen ? undefined : { node, joinedMs, session: known?.session ?? 0 };
}

/** The obstacles that ephemeral identities cause, which pass without an operator. */
function whyWait(
  source: Source,
  { node, name, tokenId }: AgentJoin,
  holder: AgentRow | undefined,
  nowMs: number,
): string | undefined {
  // Otherwise the joining agent would inherit the tags and attempts of that ID.
  if (source.get(keys.node(node))?.isRetired) return 'the attempts of its expired identity have not ended yet';
  if (holder?.maxOfflineMs === undefined) return undefined;
  const absence = absenceOf(source, holder);
  if (absence === undefined || (absence.session === 0 && nowMs - holder.joinedMs < STARTING_MS))
    return `ephemeral agent '${name}' is still online: wait until it has stopped, or ${OTHER_NAME}`;
  if (holder.token === tokenId && holder.node !== node) return undefined;
  const other = holder.node === node ? 'key' : 'join token';
  return `ephemeral agent '${name}' joined with another ${other}: wait until its identity has expired`;
}

function checkForm({ node, name }: AgentJoin): Refusal | undefined {
  if (!isId(node)) return refusal('invalid', `the node ID is not 32 hex digits: ${EMPTY_DIRECTORY}`);
  // Broadcasts are addressed to this ID, so its owner could make every node reject the leader's beacons.
  if (node === NULL_ID) return refusal('invalid', `the node ID is reserved: ${EMPTY_DIRECTORY}`);
  // Commands accept a name or an ID, so a name must not pass for another agent's ID.
  if (isNodeName(name) && !isId(name)) return undefined;
  const allowed = 'at most 63 lower-case letters, digits, _ and -, and not a node ID';
  return refusal('invalid', `the node name is invalid (allowed: ${allowed}): ${OTHER_NAME}`);
}

function checkKeys(source: Source, node: string, wanted: readonly string[]): Refusal | undefined {
  if (!wanted.every(isUserNkey)) return refusal('invalid', `the key is not a public user NKey: ${EMPTY_DIRECTORY}`);
  const isTaken = wanted.some((key) => (source.get(keys.agentKey(key))?.node ?? node) !== node);
  return isTaken ? refusal('conflict', `another agent has this key: ${EMPTY_DIRECTORY}`) : undefined;
}

function whyTaken(
  source: Source,
  join: AgentJoin,
  own: AgentRow | undefined,
  holder: AgentRow | undefined,
): string | undefined {
  const { node, name, namesakes = [] } = join;
  const known = source.get(keys.node(node));
  const named = namesakes.flatMap((id) => source.get(keys.node(id)) ?? []).filter((row) => row.name === name);
  if (join.isServer || [known, ...named].some((row) => row?.isServer === true && row.isOpen))
    return `a server has the name '${name}' or this node ID: ${OTHER_NAME}, and use an empty data directory`;
  if (own !== undefined)
    return `agent '${own.name}' has this node ID: ${EMPTY_DIRECTORY}. To reuse the name, also run: carillon node revoke ${own.name}`;
  if (holder !== undefined && holder.maxOfflineMs === undefined)
    return `there is an agent '${name}' already: ${OTHER_NAME}, or first run: carillon node revoke ${name}`;
  if (known?.revokedMs !== undefined) return REVOKED;
  if (join.hasClusterKey) return undefined;
  const keep = 'give the agent both the cluster key and the join token once';
  if (known !== undefined) return `node '${known.name}' has this node ID: to keep it, ${keep}; or ${EMPTY_DIRECTORY}`;
  if (named.some((row) => row.revokedMs === undefined && !row.isRetired && row.node !== holder?.node))
    return `the cluster knows a node '${name}' already: ${OTHER_NAME}; or, to take over that name, ${keep}`;
  return undefined;
}

function refusal(code: Refusal['code'], message: string): Refusal {
  return { type: 'refused', code, message };
}
