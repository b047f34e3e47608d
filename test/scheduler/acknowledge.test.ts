import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../../src/jobs/caller.ts';
import { executionIdOf } from '../../src/jobs/ids.ts';
import { jobView } from '../../src/scheduler/state/model/reader.ts';
import { Machine, MINUTE_MS } from './machine.ts';

const ANN: Caller = { door: 'http', name: 'ann' };
const BOB: Caller = { door: 'http', name: 'bob' };

function world() {
  const machine = new Machine();
  const uid = machine.put({ name: 'backup', schedule: '* * * * *', targets: 1 });
  const node = machine.node('n1');
  const take = (by: Caller, untilMs: number | null = machine.nowMs + 10 * MINUTE_MS) => {
    machine.caller = { by };
    return machine.submit({ type: 'take-job', name: 'backup', untilMs });
  };
  const taken = () => jobView(machine.state, machine.job(uid)).taken;
  const run = (outcome: 'failed' | 'succeeded') => {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, [node]);
    machine.finish(executionIdOf(machine.openRuns(uid)[0]?.id as string, 0, 1), outcome);
  };
  return { machine, take, taken, run };
}

test('somebody is on a job until it succeeds, through further failures', () => {
  const { take, taken, run } = world();

  take(ANN);
  run('failed');
  assert.deepEqual(taken()?.by, ANN);
  run('succeeded');

  assert.equal(taken(), undefined);
});

test('nobody else gets on a job that is taken, until its time is over or it is released', () => {
  const { machine, take, taken } = world();
  take(ANN);

  const second = take(BOB);
  assert.deepEqual([second.type, taken()?.by], ['refused', ANN]);
  machine.nowMs += 10 * MINUTE_MS;
  take(BOB);
  assert.deepEqual(taken()?.by, BOB);
  take(ANN, null);

  assert.equal(taken(), undefined);
});
