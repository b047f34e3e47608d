import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CodedError } from '../../src/base/errors.ts';
import { convertFormat1 } from '../../src/migrations/convert-format-1.ts';
import { loadLevel17Replayer } from '../../src/migrations/replayers.ts';
import { readRowHash } from '../../src/scheduler/state/core/overlay.ts';
import { readMeta } from '../../src/scheduler/state/core/state.ts';
import { OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { putRows } from '../../src/store/async-storage.ts';
import { FrozenMachine } from '../scheduler/frozen-machine.ts';
import { newStorage, storageOf } from './format-1-state.ts';

test('a state that needs several batches converts to the same rows as in one batch, and ends at level 11', async (t) => {
  const machine = new FrozenMachine(10);
  machine.put();
  const runs = Array.from({ length: 100 }, (_, at) => ({ terms: { concurrencyKey: `key-${at % 7}` } }));
  for (let request = 0; request < 25; request += 1)
    machine.submit({ type: 'run-jobs', name: 'job', runs, isLast: true });
  const destination = newStorage();
  const write = t.mock.method(destination, 'write');

  await convertFormat1(await storageOf(machine), destination);

  machine.convert();
  assert.ok(write.mock.callCount() > 1);
  assert.equal(readRowHash(destination), machine.state.rowHash());
  assert.deepEqual(readMeta(destination), { ...machine.state.meta, featureLevel: 11 });
});

test("rows that do not match their hash fail the conversion, with this program's error class", async () => {
  const machine = new FrozenMachine(10);
  machine.put();
  const source = await storageOf(machine);
  await putRows(source, [{ key: 'name/other', value: Buffer.from('[2,{"type":"name","uid":"0-1"}]') }]);

  const error = await convertFormat1(source, newStorage()).catch((thrown: unknown) => thrown);

  assert.ok(error instanceof CodedError);
  assert.equal(error.code, 'storage-failed');
});

test('a replayer can apply the entry that raises the level to the oldest supported one; if not, pin the next release', () => {
  const newest = loadLevel17Replayer();
  const state = newest.openState(newStorage());

  newest.apply(state, { index: 1, term: 1 }, { type: 'raise-level', nowMs: 0, level: OLDEST_LEVEL, version: '' });

  assert.equal(state.meta.featureLevel, OLDEST_LEVEL);
});
