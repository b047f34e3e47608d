/** The node's store holds the results of attempts (`finishes`) and their start records (`marks`). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  finishKey,
  openNodeStore,
  putFinish,
  putStartRecord,
  startRecordKey,
} from '../../../src/executors/results/node-store.ts';
import { UNKNOWN_FINISH } from '../../../src/jobs/execution.ts';
import type { Write } from '../../../src/store/storage.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { MemoryDatabase } from '../../store/memory-storage.ts';

test("a corrupt row in the node's store loses the result of only one attempt", async () => {
  const clock = new VirtualClock();
  const storage = new MemoryDatabase({ label: 'node', clock }).open();
  const finish = putFinish({ ...UNKNOWN_FINISH, execution: 'whole', outcome: 'succeeded', finishedAtMs: 7 });
  const startRecord = putStartRecord({ execution: 'going', fence: 3, startedAtMs: 5, job: 'job', run: 'run' });
  const truncate = (value: Uint8Array) => value.subarray(0, value.length / 2);
  const rows: Write[] = [
    finish,
    startRecord,
    { type: 'put', key: finishKey('torn'), value: truncate(finish.value) },
    { type: 'put', key: finishKey('misdirected'), value: finish.value },
    { type: 'put', key: startRecordKey('torn-mark'), value: truncate(startRecord.value) },
    { type: 'put', key: startRecordKey('misdirected-mark'), value: finish.value },
  ];
  storage.write(rows, () => {});
  clock.advance(1);

  const opening = openNodeStore(storage);
  for (let turn = 0; turn < 9; turn += 1) {
    await null;
    clock.advance(1);
  }
  const { finishes, marks } = await opening;

  assert.deepEqual(
    finishes.map(({ execution }) => execution),
    ['whole'],
  );
  assert.deepEqual(marks.map(({ execution, startedAtMs }) => [execution, startedAtMs]).sort(), [
    ['going', 5],
    ['misdirected', null],
    ['misdirected-mark', null],
    ['torn', null],
    ['torn-mark', null],
  ]);
});

test('an altered result is not delivered, and its attempt counts as lost', async () => {
  const clock = new VirtualClock();
  const storage = new MemoryDatabase({ label: 'node', clock }).open();
  const { key, value } = putFinish({ ...UNKNOWN_FINISH, execution: 'altered', outcome: 'failed', finishedAtMs: 7_000 });
  storage.write([{ type: 'put', key, value: Buffer.from(String(value).replace('7000', '6000')) }], () => {});
  clock.advance(1);

  const opening = openNodeStore(storage);
  for (let turn = 0; turn < 9; turn += 1) {
    await null;
    clock.advance(1);
  }
  const { finishes, marks } = await opening;

  assert.deepEqual([finishes, marks.map(({ execution }) => execution)], [[], ['altered']]);
});
