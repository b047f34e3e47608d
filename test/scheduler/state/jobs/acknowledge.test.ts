/**
 * Acknowledging a failing job. The command is `take-job`, and the stored field is `taken`. A caller's `door` is its
 * transport.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../../../../src/jobs/caller.ts';
import { attemptIdOf } from '../../../../src/jobs/ids.ts';
import { jobView } from '../../../../src/scheduler/state/model/reader.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';

const ANN: Caller = { door: 'http', name: 'ann' };
const BOB: Caller = { door: 'http', name: 'bob' };

function setup() {
  const machine = new Machine();
  const uid = machine.put({ name: 'backup', schedule: '* * * * *', targets: 1 });
  const node = machine.node('n1');
  const acknowledge = (by: Caller, untilMs: number | null = machine.nowMs + 10 * MINUTE_MS) => {
    machine.caller = { by };
    return machine.submit({ type: 'take-job', name: 'backup', untilMs });
  };
  const acknowledgement = () => jobView(machine.state, machine.job(uid)).taken;
  const run = (outcome: 'failed' | 'succeeded') => {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, [node]);
    machine.finish(attemptIdOf(machine.openRuns(uid)[0]?.id as string, 0, 1), outcome);
  };
  return { machine, acknowledge, acknowledgement, run };
}

test('a job stays acknowledged through further failures, until it succeeds', () => {
  const { acknowledge, acknowledgement, run } = setup();

  acknowledge(ANN);
  run('failed');
  assert.deepEqual(acknowledgement()?.by, ANN);
  run('succeeded');

  assert.equal(acknowledgement(), undefined);
});

test('an acknowledged job cannot be claimed by another user until the acknowledgement expires or is cleared', () => {
  const { machine, acknowledge, acknowledgement } = setup();
  acknowledge(ANN);

  const second = acknowledge(BOB);
  assert.deepEqual([second.type, acknowledgement()?.by], ['refused', ANN]);
  machine.nowMs += 10 * MINUTE_MS;
  acknowledge(BOB);
  assert.deepEqual(acknowledgement()?.by, BOB);
  acknowledge(ANN, null);

  assert.equal(acknowledgement(), undefined);
});
