import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Finish } from '../../../../src/jobs/execution.ts';
import { decodeRow, encodeRow } from '../../../../src/scheduler/state/model/row-bytes.ts';
import { findRun } from '../../../../src/scheduler/state/model/run-lookup.ts';
import type { EndedRun } from '../../../../src/scheduler/state/model/run-row.ts';
import { makeFinish } from '../../machine.ts';
import { leadingServer, put } from '../../server.ts';

function succeededRun(finish: Partial<Finish>): EndedRun {
  const server = leadingServer(1);
  const { machine } = server;
  put(server, { targets: 1 });
  server.submit({ type: 'run-job', name: 'job', change: { payload: '{"é":1}' }, terms: { priority: 3, key: 'k' } });
  server.advance(1, ['n1']);
  const execution = server.sentTo('n1', 'execute')[0]?.items[0]?.execution ?? '';
  machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [makeFinish(execution, 'succeeded', finish)] });
  return findRun(machine.state, execution.slice(0, -'-0-1'.length)) as EndedRun;
}

test('a successful run is stored in fewer bytes, and reads back the same', () => {
  for (const finish of [{}, { result: '[1]', outputTail: 'done', outputBytes: 4, startedAtMs: null }]) {
    const packed = succeededRun(finish);
    const { isPacked: _isPacked, ...plain } = packed;

    assert.deepEqual(decodeRow(encodeRow(packed)), { ...plain, isPacked: true });
    assert.match(Buffer.from(encodeRow(plain)).toString(), /^\[2,\{/);
    assert.ok(encodeRow(packed).length < encodeRow(plain).length / 2);
  }
});

test('a run stored in the packed array format decodes to the expected fields, and encodes back to the same bytes', () => {
  const stored = '[4,[["0-5-s7","job","9",1,2,3],{"scheduledAtMs":7},["n1","one",4,5,6,8,10],{"exitCode":0}]]';

  const run = decodeRow<EndedRun>(Buffer.from(stored));

  const { id, session, fence, assignedMs, startedMs, finishedMs } = run.attempt ?? {};
  assert.deepEqual([run.cause, run.group, run.createdMs, run.finishedMs, run.number], ['s', '9', 1, 2, 3]);
  assert.deepEqual([id, session, fence, assignedMs, startedMs, finishedMs], ['0-5-s7-0-1', 4, 5, 6, 8, 10]);
  assert.equal(Buffer.from(encodeRow(run)).toString(), stored);
});
