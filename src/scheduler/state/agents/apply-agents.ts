/** Applies changes to join tokens and agent identities, and audits all of them except key renewals and pins. */
import { noSuch, unreachable } from '../../../base/errors.ts';
import { addAuditNotes } from '../audit/audit.ts';
import { type Applied, type ApplyContext, refused } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import {
  type Absence,
  type AgentChange,
  type AgentJoin,
  type AgentRow,
  IDENTITIES_MAX,
  JOIN_TOKENS_MAX,
  type JoinTokenGrant,
  type JoinTokenRow,
  type JoinTokensRow,
  REVOKED_PER_ROW,
  type RevokedAgentsRow,
} from '../model/agent-rows.ts';
import { keys } from '../model/row-keys.ts';
import { NEVER_MS, type NodeRow } from '../model/rows.ts';
import { absenceOf, checkJoin, checkRenewal, identityNamed } from './admission.ts';

export function changeAgents(applying: ApplyContext, change: AgentChange): Applied {
  switch (change.action) {
    case 'create-token':
      return createToken(applying, change.token);
    case 'revoke-token':
      return revokeToken(applying, change.id);
    case 'join':
      return join(applying, change);
    case 'renew':
      return renew(applying, change.node, change.keys);
    case 'revoke':
      return revoke(applying, change.name, change.isRemembered === true);
    case 'expire':
      return expire(applying, change.absences);
    case 'pin-tokens':
      return pinTokens(applying, change.ids, change.pin);
    default:
      return unreachable(change);
  }
}

/** Adds a row of a backup, unless this cluster has given its ID, name or key to another, or has no room for it. */
export function restoreAgentRow(applying: ApplyContext, row: AgentRow | JoinTokenRow | RevokedAgentsRow): void {
  const { state } = applying;
  if (row.type === 'revoked-agents') {
    for (const node of row.nodes) rememberRevoked(state, node);
    return;
  }
  if (row.type === 'join-token') {
    if (!state.has(keys.joinToken(row.id)) && makeRoom(applying)) putToken(applying, row);
    return;
  }
  const isTaken = [keys.agent(row.node), ...indexKeys(row)].some((key) => state.has(key));
  if (!isTaken && (state.meta.agents?.identities ?? 0) < IDENTITIES_MAX) putIdentity(applying, row);
}

const DONE: Applied = { result: { type: 'record' }, answer: { type: 'record' } };

function createToken(applying: ApplyContext, grant: JoinTokenGrant): Applied {
  const { state, loggedMs, signature } = applying;
  const { id, hash: _hash, pin: _pin, allowsRejoin: _allowsRejoin, tags, usesMax, ...shown } = grant;
  if (state.has(keys.joinToken(id))) return refused('conflict', `there is a join token ${id} already`);
  if (!makeRoom(applying))
    return refused('overloaded', `there are ${JOIN_TOKENS_MAX} active join tokens already: revoke one first`);
  putToken(applying, { type: 'join-token', ...grant, uses: 0, createdMs: loggedMs, ...signature });
  const after = { ...shown, tags: tags ?? 'any', uses: usesMax ?? 'unlimited' };
  addAuditNotes(applying, [{ operation: 'join-token-create', about: id, after }]);
  return DONE;
}

function revokeToken(applying: ApplyContext, id: string): Applied {
  if (!applying.state.has(keys.joinToken(id))) return refused('not-found', noSuch('join token', id));
  deleteToken(applying, id);
  addAuditNotes(applying, [{ operation: 'join-token-revoke', about: id }]);
  return DONE;
}

function pinTokens(applying: ApplyContext, ids: readonly string[], pin: string): Applied {
  for (const id of ids) {
    const row = applying.state.get(keys.joinToken(id));
    if (row !== undefined && row.pin === undefined) applying.state.put(keys.joinToken(id), { ...row, pin });
  }
  markChanged(applying, 0);
  return DONE;
}

function join(applying: ApplyContext, request: AgentJoin): Applied {
  const found = checkJoin(applying.state, request, applying.loggedMs);
  if (found.type === 'refused') return refused(found.code, found.message);
  if (found.type === 'agent') return DONE;
  const { node, name, key } = request;
  const { id: token, tags, maxOfflineMs } = found;
  const replaced = identityNamed(applying.state, name);
  if (replaced !== undefined) endIdentity(applying, replaced);
  const times = { joinedMs: applying.loggedMs, ...(maxOfflineMs === undefined ? {} : { maxOfflineMs }) };
  putToken(applying, { ...found, uses: found.uses + 1 });
  putIdentity(applying, { type: 'agent', node, name, tags, keys: [key], token, ...times });
  const after = { node, join_token: token, tags: tags ?? 'any', ...(replaced && { replaces: replaced.node }) };
  addAuditNotes(applying, [{ operation: 'node-join', about: name, after }]);
  return DONE;
}

function renew(applying: ApplyContext, node: string, wanted: readonly string[]): Applied {
  const found = checkRenewal(applying.state, node, wanted);
  if (found.type === 'refused') return refused(found.code, found.message);
  deleteIdentity(applying, found);
  putIdentity(applying, { ...found, keys: wanted, renewedMs: applying.loggedMs });
  return DONE;
}

/** The node's session is left to time out, because its attempts may still be running. */
function revoke(applying: ApplyContext, nameOrId: string, isRemembered: boolean): Applied {
  const { state, loggedMs } = applying;
  const row = identityNamed(state, nameOrId) ?? state.get(keys.agent(nameOrId));
  if (row === undefined) return refused('not-found', noSuch('agent identity', nameOrId));
  const { node } = row;
  endIdentity(applying, row, { revokedMs: loggedMs });
  if (isRemembered) rememberRevoked(state, node);
  addAuditNotes(applying, [{ operation: 'node-revoke', about: row.name, before: { node } }]);
  const answer = { type: 'node', node, name: row.name } as const;
  return { result: answer, answer };
}

function rememberRevoked(state: State, node: string): void {
  const key = keys.revokedAgents(node);
  const nodes = [...(state.get(key)?.nodes ?? []), node].slice(-REVOKED_PER_ROW);
  state.put(key, { type: 'revoked-agents', nodes });
}

/** The leader has timed these absences. Skips the agents that have returned since. */
function expire(applying: ApplyContext, absences: readonly Absence[]): Applied {
  const { state } = applying;
  for (const { node, joinedMs, session } of absences) {
    const row = state.get(keys.agent(node));
    if (row?.maxOfflineMs === undefined || row.joinedMs !== joinedMs) continue;
    if (absenceOf(state, row)?.session !== session) continue;
    endIdentity(applying, row);
    addAuditNotes(applying, [{ operation: 'node-expire', about: row.name, before: { node } }]);
  }
  return DONE;
}

function endIdentity(applying: ApplyContext, row: AgentRow, mark: Pick<NodeRow, 'revokedMs'> = {}): void {
  const { state, events } = applying;
  const { node, maxOfflineMs } = row;
  deleteIdentity(applying, row);
  const known = state.get(keys.node(node));
  if (known === undefined) return;
  state.put(keys.node(node), { ...known, ...mark, ...(maxOfflineMs === undefined ? {} : { isRetired: true }) });
  events.push({ type: 'node-changed', node });
}

function putIdentity(applying: ApplyContext, row: AgentRow): void {
  applying.state.put(keys.agent(row.node), row);
  for (const key of indexKeys(row)) applying.state.put(key, { type: 'agent-index', node: row.node });
  markChanged(applying, 1);
}

function deleteIdentity(applying: ApplyContext, row: AgentRow): void {
  for (const key of [keys.agent(row.node), ...indexKeys(row)]) applying.state.delete(key);
  markChanged(applying, -1);
}

function indexKeys(row: AgentRow): readonly string[] {
  return [keys.agentName(row.name), ...row.keys.map(keys.agentKey)];
}

function putToken(applying: ApplyContext, row: JoinTokenRow): void {
  const { state } = applying;
  const untilMs = row.uses === row.usesMax ? 0 : (row.expiresMs ?? NEVER_MS);
  const others = listedTokens(state).filter(([id]) => id !== row.id);
  state.put(keys.joinToken(row.id), row);
  state.put(keys.joinTokens, { type: 'join-tokens', tokens: [...others, [row.id, row.createdMs, untilMs]] });
  markChanged(applying, 0);
}

function deleteToken(applying: ApplyContext, deleted: string): void {
  const { state } = applying;
  state.delete(keys.joinToken(deleted));
  state.put(keys.joinTokens, { type: 'join-tokens', tokens: listedTokens(state).filter(([id]) => id !== deleted) });
  markChanged(applying, 0);
}

/** At the limit, deletes the oldest token that is used up or has expired. Returns false if there is none. */
function makeRoom(applying: ApplyContext): boolean {
  const tokens = listedTokens(applying.state);
  if (tokens.length < JOIN_TOKENS_MAX) return true;
  const ended = tokens.filter(([, , untilMs]) => untilMs <= applying.loggedMs);
  if (ended.length === 0) return false;
  const [oldest] = ended.reduce((left, right) => (right[1] < left[1] ? right : left));
  deleteToken(applying, oldest);
  return true;
}

function listedTokens(state: State): JoinTokensRow['tokens'] {
  return state.get(keys.joinTokens)?.tokens ?? [];
}

function markChanged({ state, index }: ApplyContext, addedIdentities: number): void {
  const identities = (state.meta.agents?.identities ?? 0) + addedIdentities;
  state.meta = { ...state.meta, agents: { identities, index } };
}
