import assert from 'node:assert/strict';
import {
  type AgentChange,
  IDENTITIES_MAX,
  JOIN_TOKENS_MAX,
  type JoinTokenGrant,
} from '../../../../src/scheduler/state/model/agent-rows.ts';
import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import type { RestoredRow } from '../../../../src/scheduler/state/model/meta-fields.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../../../../src/scheduler/state/model/rows.ts';
import { test } from '../../../helpers/slow.ts';
import { userKey } from '../../../helpers/user-key.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';

const idOf = (number: number): string => String(number).padStart(32, 'a');

function setup() {
  const machine = new Machine();
  const change = (requested: AgentChange): string => {
    const result = machine.submit({ type: 'change-agents', ...requested });
    return result.type === 'refused' ? result.code : 'ok';
  };
  const create = (id: string, limits: Partial<JoinTokenGrant> = {}) =>
    change({ action: 'create-token', token: { id, hash: 'h', tags: {}, ...limits } });
  const join = (tokenId: string, number: number, name = `web${number}`) => {
    const agent = { node: idOf(number), name, key: userKey(number), hasClusterKey: false, isServer: false };
    return change({ action: 'join', tokenId, tokenHash: 'h', ...agent });
  };
  return { machine, change, create, join };
}

test('at the join token limit, the oldest expired or used token is evicted, but never an active one', () => {
  const { machine, create, join } = setup();
  const limitsByToken: Record<number, Partial<JoinTokenGrant>> = {
    3: { usesMax: 1 },
    7: { expiresMs: machine.nowMs + 2_000 },
  };
  for (let number = 0; number < JOIN_TOKENS_MAX; number += 1) {
    machine.nowMs += 1;
    create(`t${number}`, limitsByToken[number]);
  }
  const remainingTokens = () => ['t3', 't7'].filter((id) => machine.state.has(keys.joinToken(id)));
  assert.equal(create('early'), 'overloaded');
  machine.nowMs += MINUTE_MS;
  join('t3', 1);

  assert.deepEqual([create('first'), remainingTokens()], ['ok', ['t7']]);
  assert.deepEqual([create('second'), remainingTokens()], ['ok', []]);
  assert.equal(create('third'), 'overloaded');
});

test('at the maximum number of agent identities, a new agent cannot join until an identity is revoked', {
  slow: true,
}, () => {
  const { change, create, join } = setup();
  create('t');
  for (let number = 0; number < IDENTITIES_MAX; number += 1) assert.equal(join('t', number), 'ok');

  assert.equal(join('t', IDENTITIES_MAX), 'overloaded');
  assert.equal(change({ action: 'revoke', name: 'web7' }), 'ok');
  assert.equal(join('t', IDENTITIES_MAX), 'ok');
});

test('a late `hello` message from a revoked agent does not clear the revocation, but a later start with the cluster key does', () => {
  const { machine, change, create, join } = setup();
  create('t');
  join('t', 1);
  machine.node(idOf(1), { name: 'web1' });
  change({ action: 'revoke', name: 'web1' });

  const revocations = [2, 3].map((boot) => {
    machine.node(idOf(1), { name: 'web1', boot });
    machine.nowMs += 2 * MINUTE_MS;
    return machine.state.get(keys.node(idOf(1)))?.revokedMs !== undefined;
  });

  assert.deepEqual(revocations, [true, false]);
});

test('a restore adds identities and join tokens, except identities whose name is already in use', () => {
  const [oldCluster, { machine, create, join }] = [setup(), setup()];
  oldCluster.create('old', { usesMax: 3 });
  for (const number of [1, 2]) oldCluster.join('old', number);
  const rows = [...oldCluster.machine.rows(), [keys.meta, oldCluster.machine.state.meta] as const]
    .map(([key, row]): RestoredRow => [key, [2, row]])
    .sort(([left], [right]) => (left < right ? -1 : 1));
  create('new');
  join('new', 9, 'web2');

  machine.submit({ type: 'restore', backup: 'b', step: 'begin', level: KNOWN_LEVEL, version: '' });
  machine.submit({ type: 'restore', backup: 'b', step: 'rows', rows });
  machine.submit({ type: 'restore', backup: 'b', step: 'end' });
  machine.apply({ type: 'end-restore', nowMs: machine.nowMs });

  const names = [1, 2, 9].map((number) => machine.state.get(keys.agent(idOf(number)))?.name);
  assert.deepEqual(names, ['web1', undefined, 'web2']);
  assert.equal(machine.state.meta.agents?.identities, 2);
  assert.deepEqual([join('old', 3, 'web1'), join('old', 3), join('old', 4)], ['conflict', 'ok', 'unauthorized']);
});

/** `web1` has joined with the ephemeral token `fleet`, and is online. */
function startFleet() {
  const fixture = setup();
  const { machine, create, join } = fixture;
  for (const id of ['fleet', 'other']) create(id, { maxOfflineMs: MINUTE_MS });
  create('permanent');
  join('fleet', 1);
  machine.node(idOf(1), { name: 'web1' });
  const identity = (number: number) => machine.state.get(keys.agent(idOf(number)));
  const nodeRow = (number: number) => machine.state.get(keys.node(idOf(number)));
  const target = (number: number) => ({ node: idOf(number), session: nodeRow(number)?.session ?? 0 });
  const closeSession = (number: number) =>
    machine.apply({ type: 'close-session', nowMs: machine.nowMs, ...target(number), hasLeft: false });
  const removeNodeRecord = (number: number) =>
    machine.apply({ type: 'forget-nodes', nowMs: machine.nowMs, nodes: [target(number)], keepsLastSeen: true });
  const absence = (number: number) => ({ ...target(number), joinedMs: identity(number)?.joinedMs ?? 0 });
  return { ...fixture, identity, nodeRow, closeSession, removeNodeRecord, absence };
}

test('a joining agent can take over a name only from an offline ephemeral agent that used the same join token', () => {
  const { machine, join, closeSession, identity } = startFleet();
  join('permanent', 9, 'db');
  machine.nowMs += 2 * MINUTE_MS;

  assert.equal(join('fleet', 2, 'web1'), 'overloaded');
  closeSession(1);
  assert.deepEqual([join('other', 2, 'web1'), join('permanent', 2, 'web1')], ['overloaded', 'overloaded']);
  assert.deepEqual([join('fleet', 2, 'db'), join('permanent', 2, 'db')], ['conflict', 'conflict']);
  assert.deepEqual([join('fleet', 2, 'web1'), identity(1)], ['ok', undefined]);
  assert.equal(join('fleet', 3, 'web1'), 'overloaded', 'the replacement is still starting');
  machine.nowMs += MINUTE_MS;
  assert.equal(join('fleet', 3, 'web1'), 'ok');
  assert.equal(machine.state.meta.agents?.identities, 2);
});

test('the expiry of offline agents skips permanent identities, and agents that have reconnected in the meantime', () => {
  const { machine, change, join, closeSession, absence } = startFleet();
  join('permanent', 2);
  closeSession(1);
  const absences = [absence(1), absence(2)];

  machine.node(idOf(1), { name: 'web1' });
  change({ action: 'expire', absences });
  closeSession(1);
  change({ action: 'expire', absences });

  assert.equal(machine.state.meta.agents?.identities, 2);
});

test('an expired agent can join again once its node record is removed, but a revoked agent cannot', () => {
  const { machine, change, join, closeSession, removeNodeRecord, absence, nodeRow } = startFleet();
  closeSession(1);
  change({ action: 'expire', absences: [absence(1)] });

  machine.apply({
    ...(nodeRow(1) as NodeRow),
    type: 'open-session',
    knownLevel: KNOWN_LEVEL,
    nowMs: machine.nowMs,
    isEphemeral: true,
  });
  assert.deepEqual([nodeRow(1)?.isOpen, join('fleet', 1)], [false, 'overloaded']);
  removeNodeRecord(1);
  assert.equal(join('fleet', 1), 'ok');
  change({ action: 'revoke', name: 'web1' });
  assert.deepEqual([join('fleet', 1), join('other', 1)], ['conflict', 'conflict']);
});

test('an agent identity keeps its last-seen time after its node record is removed', () => {
  const { machine, closeSession, removeNodeRecord, identity } = startFleet();
  const closedMs = machine.nowMs;
  closeSession(1);
  machine.nowMs += MINUTE_MS;

  removeNodeRecord(1);

  assert.equal(identity(1)?.lastSeenMs, closedMs);
});
