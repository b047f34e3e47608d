/** Generates changes to join tokens and agent identities, from small pools so that IDs, names and keys collide. */
import { type Random, randomInteger } from '../../../src/base/random.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { AgentChange } from '../../../src/scheduler/state/model/agent-rows.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { userKey } from '../../helpers/user-key.ts';
import { chance, pick } from '../draw.ts';

const TOKENS = ['a', 'b', 'c'].map((digit) => digit.repeat(12));
const NODES = ['1', '2', '3', '4'].map((digit) => digit.repeat(32));
const NAMES = ['web1', 'web2', 'web3'];
const KEYS = [1, 2, 3, 4, 5, 6].map(userKey);

/** `nodes` are the names of the cluster's nodes. */
export function drawAgentChange(random: Random, nowMs: number, nodes: readonly string[], state: State): AgentChange {
  const [id, node, key] = [pick(random, TOKENS), pick(random, NODES), pick(random, KEYS)];
  const name = pick(random, chance(random, 0.2) ? nodes : NAMES);
  const limits = { usesMax: randomInteger(random, 1, 3), expiresMs: nowMs + randomInteger(random, 1, 60_000) };
  const credentials = { tokenId: id, tokenHash: id, hasClusterKey: false };
  const join: AgentChange = { action: 'join', ...credentials, node, name, key, isServer: false };
  const joinedMs = state.get(keys.agent(node))?.joinedMs ?? 0;
  return pick<AgentChange>(random, [
    { action: 'create-token', token: { id, hash: id, tags: null, maxOfflineMs: 5_000, allowsRejoin: true, pin: id } },
    { ...join, isRejoin: true },
    { action: 'expire', absences: [{ node, joinedMs, session: pick(random, [0, 0, 1]) }] },
    { action: 'pin-tokens', ids: TOKENS, pin: id },
    { action: 'create-token', token: { id, hash: id, tags: null, ...(chance(random, 0.8) ? limits : {}) } },
    { action: 'revoke-token', id },
    join,
    join,
    { action: 'renew', node, keys: [key, pick(random, KEYS)] },
    { action: 'revoke', name: pick(random, [name, node]) },
  ]);
}
