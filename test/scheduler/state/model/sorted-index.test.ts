import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobRow, patchStatus } from '../../../../src/scheduler/state/core/apply-context.ts';
import { State } from '../../../../src/scheduler/state/core/state.ts';
import { type KeyOfKind, keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { entriesOf, readIndex } from '../../../../src/scheduler/state/model/sorted-index.ts';
import { fc } from '../../../helpers/seed.ts';
import { Machine } from '../../machine.ts';
import { sourceOfRows } from '../../row-lists.ts';

const SET = 'set' as KeyOfKind<'page'>;
const entryOf = (number: number) => String(number).padStart(5, '0');
const range = (from: number, count: number) => Array.from({ length: count }, (_, offset) => entryOf(from + offset));

function machineWith(entries: Iterable<string>): Machine {
  const machine = new Machine();
  for (const entry of entries) machine.state.index(SET).add(entry);
  return machine;
}

function applyAndRollBack(state: State, change: () => void): void {
  const failing = () => {
    change();
    throw new Error('planted');
  };
  assert.throws(() => state.transact(failing), /planted/);
}

test('an index is a sorted set whose rows do not depend on the order of changes, flushes or rollbacks', async () => {
  const step = fc.record({
    action: fc.constantFrom('add', 'add', 'delete'),
    from: fc.nat(4_000),
    count: fc.nat(1_500),
    ending: fc.constantFrom('none', 'flush', 'rollback'),
  });
  const property = fc.property(fc.array(step, { minLength: 4 }), (steps) => {
    const machine = new Machine();
    const { state } = machine;
    const model = new Set<string>();

    for (const { action, from, count, ending } of steps) {
      const change = () => range(from, count).map((entry) => state.index(SET)[action](entry));
      if (ending === 'rollback') {
        applyAndRollBack(state, change);
        continue;
      }
      assert.deepEqual(
        change(),
        range(from, count).map((entry) => model.has(entry) === (action === 'delete')),
      );
      for (const entry of range(from, count)) model[action](entry);
      if (ending === 'flush') machine.flush();
    }

    const sorted = [...model].sort();
    assert.deepEqual(machine.rows(), machineWith(sorted.toReversed()).rows());
    for (const source of [state, sourceOfRows(machine.rows())]) {
      const read = (isReversed: boolean) => [...entriesOf(source, SET, { prefix: '01', after: '01500', isReversed })];
      assert.deepEqual([...entriesOf(source, SET)], sorted);
      assert.deepEqual(
        read(false),
        sorted.filter((entry) => entry > '01500' && entry < '02'),
      );
      assert.deepEqual(read(true), sorted.filter((entry) => entry > '01' && entry < '01500').reverse());
    }
  });
  await fc.assert(property, { numRuns: 20 });
});

test('a read from disk is repeated if a flush replaces pages in the middle of it', () => {
  const versions = [machineWith(range(0, 3_000)).rows(), machineWith(range(2_000, 1_000)).rows()];

  for (let flushAt = 1; flushAt < 8; flushAt += 1) {
    let reads = 0;
    const get = <Row>(key: string) => {
      const appliedIndex = Number(++reads > flushAt);
      return (key === keys.meta ? { appliedIndex } : versions[appliedIndex]?.get(key)) as Row;
    };

    assert.match(readIndex({ get }, SET, (index) => index.first('', '01234')) ?? '', /^(01234|02000)$/);
  }
});

test('in-place updates of job counters can be rolled back, and never mutate a row from an earlier log entry', () => {
  const machine = new Machine();
  const uid = machine.put();
  const earlier = machine.status(uid);

  patchStatus(machine.state, uid, { successCount: 1 });
  applyAndRollBack(machine.state, () => patchStatus(machine.state, uid, { successCount: 2, errorCount: 3 }));

  assert.deepEqual(machine.status(uid), { ...earlier, successCount: 1 });
  assert.equal(earlier.successCount, 0);
});

test('`removeUnread` deletes a row without reading it from disk, keeps the state hash correct, and can be rolled back', (context) => {
  const machine = new Machine();
  const row = jobRow(machine.state, machine.put());
  assert.ok(row !== undefined);
  const hashWithoutRow = machine.state.rowHash();
  machine.state.put('copy', row);
  const hash = machine.state.seal('copy');
  machine.flush();
  const [state, other] = [new State(machine.state.storage), new State(machine.state.storage)];
  const reads = context.mock.method(state.storage, 'get');

  state.removeUnread('copy', hash);
  assert.equal(reads.mock.callCount(), 0);
  applyAndRollBack(other, () => other.removeUnread('copy', hash));

  assert.deepEqual([state.get('copy'), state.rowHash()], [undefined, hashWithoutRow]);
  assert.deepEqual([other.get('copy'), other.rowHash()], [row, machine.state.rowHash()]);
});
