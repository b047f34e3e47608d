import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type AgentChange,
  type AgentRow,
  IDENTITIES_MAX,
  JOIN_TOKENS_MAX,
  type JoinTokenGrant,
} from '../../src/scheduler/state/model/agent-rows.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import type { RestoredRow } from '../../src/scheduler/state/model/meta-fields.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../../src/scheduler/state/model/rows.ts';
import { userKey } from '../helpers/user-key.ts';
import { Machine, MINUTE_MS } from './machine.ts';

const idOf = (number: number): string => String(number).padStart(32, 'a');

function start() {
  const machine = new Machine();
  const change = (wanted: AgentChange): string => {
    const result = machine.submit({ type: 'change-agents', ...wanted });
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

test('at the limit of join tokens the oldest expired or used one makes room, and an active one never does', () => {
  const { machine, create, join } = start();
  const ended: Record<number, Partial<JoinTokenGrant>> = { 3: { usesMax: 1 }, 7: { expiresMs: machine.nowMs + 2_000 } };
  for (let number = 0; number < JOIN_TOKENS_MAX; number += 1) {
    machine.nowMs += 1;
    create(`t${number}`, ended[number]);
  }
  const kept = () => ['t3', 't7'].filter((id) => machine.state.has(keys.joinToken(id)));
  assert.equal(create('early'), 'overloaded');
  machine.nowMs += MINUTE_MS;
  join('t3', 1);

  assert.deepEqual([create('first'), kept()], ['ok', ['t7']]);
  assert.deepEqual([create('second'), kept()], ['ok', []]);
  assert.equal(create('third'), 'overloaded');
});

test('at the limit of identities a join is refused until one is revoked', () => {
  const { change, create, join } = start();
  create('t');
  for (let number = 0; number < IDENTITIES_MAX; number += 1) assert.equal(join('t', number), 'ok');

  assert.equal(join('t', IDENTITIES_MAX), 'overloaded');
  assert.equal(change({ action: 'revoke', name: 'web7' }), 'ok');
  assert.equal(join('t', IDENTITIES_MAX), 'ok');
});

test('a late hello does not clear a revocation, but a later start with the cluster key does', () => {
  const { machine, change, create, join } = start();
  create('t');
  join('t', 1);
  machine.node(idOf(1), { name: 'web1' });
  change({ action: 'revoke', name: 'web1' });

  const marks = [2, 3].map((boot) => {
    machine.node(idOf(1), { name: 'web1', boot });
    machine.nowMs += 2 * MINUTE_MS;
    return machine.state.get<NodeRow>(keys.node(idOf(1)))?.revokedMs !== undefined;
  });

  assert.deepEqual(marks, [true, false]);
});

test('a restore adds identities and join tokens, but no identity whose name the new cluster has given away', () => {
  const [old, { machine, create, join }] = [start(), start()];
  old.create('old', { usesMax: 3 });
  for (const number of [1, 2]) old.join('old', number);
  const rows = [...old.machine.rows(), [keys.meta, old.machine.state.meta] as const]
    .map(([key, row]): RestoredRow => [key, [2, row]])
    .sort(([left], [right]) => (left < right ? -1 : 1));
  create('new');
  join('new', 9, 'web2');

  machine.submit({ type: 'restore', backup: 'b', step: 'begin', level: KNOWN_LEVEL, version: '' });
  machine.submit({ type: 'restore', backup: 'b', step: 'rows', rows });
  machine.submit({ type: 'restore', backup: 'b', step: 'end' });
  machine.apply({ type: 'end-restore', nowMs: machine.nowMs });

  const names = [1, 2, 9].map((number) => machine.state.get<AgentRow>(keys.agent(idOf(number)))?.name);
  assert.deepEqual(names, ['web1', undefined, 'web2']);
  assert.equal(machine.state.meta.agents?.identities, 2);
  assert.deepEqual([join('old', 3, 'web1'), join('old', 3), join('old', 4)], ['conflict', 'ok', 'unauthorized']);
});
