/** Records are named cluster-wide values, such as tokens and secrets. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Records } from '../../../../src/scheduler/state/model/record-rows.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { Machine } from '../../machine.ts';

const VIEWER: Records['token'] = { hash: 'a1', role: 'viewer' };

test('saving and deleting records advances the index that servers watch', () => {
  const machine = new Machine();
  const set = (name: string, value: typeof VIEWER | null) =>
    machine.submit({ type: 'set-record', kind: 'token', name, value });

  const results = [set('ann', VIEWER), set('ann', VIEWER), set('bob', VIEWER), set('ann', null), set('ann', null)];

  assert.deepEqual(
    results.map((result) => (result.type === 'refused' ? result.code : result.type)),
    ['record', 'record', 'record', 'record', 'not-found'],
  );
  assert.equal(machine.state.has(keys.record('token', 'ann')), false);
  assert.deepEqual(machine.state.meta.records, { token: 1, index: machine.state.meta.appliedIndex - 1 });
});

test('an invalid record name is rejected with the naming rules', () => {
  const machine = new Machine();

  const result = machine.submit({ type: 'set-record', kind: 'secret', name: 'a/b', value: { sealed: '' } });

  assert.equal(
    result.type === 'refused' && result.message,
    "'a/b' is no name of a secret: letters, digits, _, - and . after a letter or digit; at most 63",
  );
});

test('a create-only request does not overwrite an existing record', () => {
  const machine = new Machine();
  const set = (value: typeof VIEWER) =>
    machine.submit({ type: 'set-record', kind: 'token', name: 'ann', value, isNew: true });

  const results = [set(VIEWER), set({ ...VIEWER, hash: 'b2' })];

  assert.deepEqual(
    results.map((result) => (result.type === 'refused' ? result.code : result.type)),
    ['record', 'conflict'],
  );
  assert.deepEqual(machine.state.get(keys.record('token', 'ann'))?.value, VIEWER);
});
