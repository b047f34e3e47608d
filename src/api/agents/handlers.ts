/** Handlers that create, list and revoke join tokens, and list and revoke agent identities. */

import { CodedError } from '../../base/errors.ts';
import { createJoinToken, formatJoinToken, hashOfJoinSecret } from '../../cluster/agents/join-token.ts';
import { formatCaller } from '../../jobs/caller.ts';
import { formatDuration } from '../../jobs/schedule/time/duration.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { joinTokenState } from '../../scheduler/state/agents/admission.ts';
import type { AgentChange, AgentRow, JoinTokenRow } from '../../scheduler/state/model/agent-rows.ts';
import type { NodeView } from '../../scheduler/state/model/views.ts';
import type { Submitted } from '../backend.ts';
import { shorten } from '../json.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, wallClockIn, warningHeader } from '../request.ts';
import { expectResult, submit } from '../submit.ts';
import { writeInstantOrNull } from '../view-json.ts';
import { readGrant } from './read-grant.ts';
import type { AgentIdentityAnswer, JoinTokenAnswer, NewJoinToken } from './schemas.ts';

export const AGENT_HANDLERS = {
  'join-token-list': listTokens,
  'join-token-create': createToken,
  'join-token-revoke': revokeToken,
  'node-identities': listIdentities,
  'node-revoke': revokeAgent,
};

const NO_CLUSTER = 'agents cannot join carillon dev: start a cluster with carillon server --join';
const LIMITED =
  'once this token has expired or is used up, its agents cannot be replaced or rejoin: for a fleet, use --uses unlimited --expires never';
/** Longer than any name or ID, and short enough for a log entry. */
const NAME_MAX = 100;

async function listTokens(context: ApiContext): Promise<ApiResponse> {
  const tokens = (await context.backend.agents.joinTokens()).toSorted(
    (left, right) => right.createdMs - left.createdMs,
  );
  return { status: 200, headers: {}, body: tokens.map(tokenWriter(context)) };
}

async function createToken(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const grant = readGrant(request.body, wallClockIn(context));
  const terms = context.joinTerms?.() ?? { refusal: NO_CLUSTER };
  if ('refusal' in terms) throw new CodedError('conflict', terms.refusal);
  const { pin } = terms;
  const made = createJoinToken(pin);
  const token = {
    id: made.id,
    hash: hashOfJoinSecret(made.secret),
    ...grant,
    allowsRejoin: true,
    ...(pin && { pin }),
  } as const;
  const result = await change(context, request, { action: 'create-token', token });
  if (result.type === 'refused' && result.code === 'request-id-reused') {
    const advice = 'find it with carillon join-token list, revoke it, and create another';
    throw new CodedError('conflict', `this request has created a join token, which cannot be shown again: ${advice}`);
  }
  expectResult(result, 'record');
  const row = (await context.backend.agents.joinTokens()).find(({ id }) => id === made.id);
  if (row === undefined) throw new CodedError('conflict', `join token ${made.id} was revoked concurrently`);
  const text = formatJoinToken(made);
  const command = `carillon agent ${terms.flags} --join-token ${text}`;
  const body: NewJoinToken = { ...tokenWriter(context)(row), token: text, command };
  const isLimited = grant.maxOfflineMs !== undefined && (grant.usesMax ?? grant.expiresMs) !== undefined;
  return { status: 201, headers: warningHeader(isLimited ? [LIMITED] : []), body };
}

async function revokeToken(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  // A whole token stands for its ID, and its secret must reach neither the log nor an error message.
  const id = /^carillon_join_([^_]*)/.exec(request.id)?.[1] ?? request.id;
  expectResult(await change(context, request, { action: 'revoke-token', id: shorten(id, NAME_MAX) }), 'record');
  return listTokens(context);
}

async function listIdentities({ backend }: ApiContext): Promise<ApiResponse> {
  const identities = (await backend.agents.identities()).toSorted((left, right) => (left.name < right.name ? -1 : 1));
  return { status: 200, headers: {}, body: identities.map(writeIdentity) };
}

async function revokeAgent(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const wanted = shorten(request.name, NAME_MAX);
  const token = await context.backend.agents.joinTokenOf(wanted);
  const result = await change(context, request, { action: 'revoke', name: wanted });
  if (result.type === 'refused' && result.code === 'not-found') {
    const named = (await context.backend.cluster.members()).items.filter(({ name, node }) =>
      [name, node].includes(wanted),
    );
    const known = named.find(({ credential }) => credential !== 'revoked') ?? named[0];
    if (known !== undefined) throw new CodedError('conflict', whyNotRevocable(known));
  }
  const { node, name } = expectResult(result, 'node');
  const warnings = token !== undefined && tokenWriter(context)(token).state === 'active' ? [stillWorks(token)] : [];
  return { status: 200, headers: warningHeader(warnings), body: { node, name } };
}

function stillWorks({ id }: JoinTokenRow): string {
  return `its join token still works, so the machine can join as a new agent: to prevent that, run: carillon join-token revoke ${id}`;
}

function whyNotRevocable({ name, isServer, credential }: NodeView): string {
  if (credential === 'revoked') return `agent '${name}' has been revoked already`;
  if (credential === 'identity') return `the identity of agent '${name}' has expired already`;
  if (credential === 'api') return `'${name}' is a worker: revoke its client token with carillon token revoke NAME`;
  const rotation = 'only a rotation of the cluster key shuts it out';
  if (isServer) return `'${name}' is a server: remove it with carillon cluster remove ${name}; after that, ${rotation}`;
  return `agent '${name}' has the cluster key instead of an identity: ${rotation}. To stop giving it work, run: carillon node drain ${name}`;
}

function change(context: ApiContext, request: ApiRequest, wanted: AgentChange): Promise<Submitted> {
  return submit(context, request, { type: 'change-agents', ...wanted }, { body: JSON.stringify(wanted) });
}

function tokenWriter({ joinTerms, clock }: ApiContext): (row: JoinTokenRow) => JoinTokenAnswer {
  const terms = joinTerms?.();
  return (row) => {
    const token = writeToken(row, clock.now());
    const isOldKey = terms !== undefined && 'pin' in terms && row.pin !== undefined && row.pin !== terms.pin;
    return isOldKey && token.state === 'active' ? { ...token, state: 'expired', is_old_key: true } : token;
  };
}

function writeMaxOffline({ maxOfflineMs }: AgentRow | JoinTokenRow): Pick<JoinTokenAnswer, 'max_offline'> {
  return maxOfflineMs === undefined ? {} : { max_offline: formatDuration(maxOfflineMs) };
}

function writeToken(row: JoinTokenRow, nowMs: number): JoinTokenAnswer {
  const { id, description, tags, uses, usesMax = null, expiresMs = null, createdMs, by } = row;
  return {
    id,
    ...(description === undefined ? {} : { description }),
    tags,
    state: joinTokenState(row, nowMs),
    uses,
    max_uses: usesMax,
    ...writeMaxOffline(row),
    expires_at: writeInstantOrNull(expiresMs),
    created_at: writeInstant(createdMs),
    ...(by === undefined ? {} : { by: formatCaller(by) }),
  };
}

function writeIdentity(row: AgentRow & { readonly isOnline: boolean }): AgentIdentityAnswer {
  const { node, name, tags, token, joinedMs, renewedMs, isOnline, lastSeenMs } = row;
  const seen = { is_online: isOnline, ...(lastSeenMs === undefined ? {} : { last_seen_at: writeInstant(lastSeenMs) }) };
  const times = { joined_at: writeInstant(joinedMs), renewed_at: writeInstantOrNull(renewedMs ?? null) };
  return { node, name, tags, join_token: token, ...times, ...writeMaxOffline(row), ...seen };
}
