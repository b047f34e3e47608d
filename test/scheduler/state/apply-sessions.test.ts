import assert from 'node:assert/strict';
import { test } from 'node:test';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../../../src/scheduler/state/model/rows.ts';
import { Machine, NOON_MS, SECOND_MS } from '../machine.ts';

function nodeRow(machine: Machine): NodeRow {
  return machine.state.get(keys.node('n1')) as NodeRow;
}

test("a node's open session is replaced only by a session with a higher boot number", () => {
  const machine = new Machine();
  const first = machine.node('n1', { boot: 2 });

  machine.node('n1', { boot: 1 });
  machine.node('n1', { boot: 2 });
  assert.equal(nodeRow(machine).session, first.session);
  assert.deepEqual(machine.events, []);

  machine.node('n1', { boot: 3, tags: { role: 'web' } });
  assert.equal(nodeRow(machine).session, 3 + 1);
  assert.deepEqual(nodeRow(machine).tags, { role: 'web' });
});

test('a node whose session was closed gets a new session without restarting', () => {
  const machine = new Machine();
  const { session } = machine.node('n1');
  machine.apply({ type: 'close-session', nowMs: machine.nowMs, node: 'n1', session, hasLeft: false });
  assert.equal(nodeRow(machine).isOpen, false);

  machine.node('n1');

  assert.equal(nodeRow(machine).isOpen, true);
  assert.notEqual(nodeRow(machine).session, session);
});

test('closing a superseded or unknown session does nothing', () => {
  const machine = new Machine();
  const { session } = machine.node('n1');
  machine.node('n1', { boot: 2 });

  machine.apply({ type: 'close-session', nowMs: machine.nowMs, node: 'n1', session, hasLeft: false });
  machine.apply({ type: 'close-session', nowMs: machine.nowMs, node: 'n2', session, hasLeft: false });

  assert.equal(nodeRow(machine).isOpen, true);
});

test('a closed session records when it closed, and whether the node left or timed out', () => {
  for (const hasLeft of [true, false]) {
    const machine = new Machine();
    const { session } = machine.node('n1');
    const { closedMs: before } = nodeRow(machine);
    machine.nowMs += SECOND_MS;

    machine.apply({ type: 'close-session', nowMs: machine.nowMs, node: 'n1', session, hasLeft });

    assert.equal(before, null);
    assert.deepEqual([nodeRow(machine).closedMs, nodeRow(machine).hasLeft], [NOON_MS + SECOND_MS, hasLeft]);
    assert.deepEqual(machine.events, [{ type: 'session-closed', node: 'n1', session, hasLeft }]);
  }
});

test('a node that has left can open a session only after a restart', () => {
  const machine = new Machine();
  const { session } = machine.node('n1');
  machine.apply({ type: 'close-session', nowMs: machine.nowMs, node: 'n1', session, hasLeft: true });

  machine.node('n1');
  assert.equal(nodeRow(machine).isOpen, false);
  machine.node('n1', { boot: 2 });

  assert.deepEqual([nodeRow(machine).isOpen, nodeRow(machine).closedMs, nodeRow(machine).hasLeft], [true, null, false]);
});

test("a node record is removed only if the command refers to the node's latest session, and that session is closed", () => {
  const machine = new Machine();
  const { nowMs } = machine;
  const close = (node: string, session: number) =>
    machine.apply({ type: 'close-session', nowMs, node, session, hasLeft: false });
  const nodes = [machine.node('gone'), machine.node('open')];
  const older = machine.node('back');
  close('gone', nodes[0]?.session ?? 0);
  close('back', older.session);
  const newer = machine.node('back', { boot: 2 });
  close('back', newer.session);

  machine.apply({ type: 'forget-nodes', nowMs, nodes: [...nodes, older, { node: 'stranger', session: 1 }] });

  assert.deepEqual(machine.events, [{ type: 'node-forgotten', node: 'gone', name: 'gone' }]);
  const remaining = ['gone', 'open', 'back'].filter((node) => machine.state.get(keys.node(node)) !== undefined);
  assert.deepEqual(remaining, ['open', 'back']);
});
