/**
 * A producer that numbers its idempotency keys has one stored response. `machine.completed` builds the command that the
 * leader would propose, without applying it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { writeSequencedKey } from '../../../../src/jobs/runs/sequenced-key.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';
import { ReleasedMachine } from '../../released-machine.ts';

const producer = '3f1c2a9e-7b40-4c1d-9a55-0e6d8f2b7c31';

function setup(machine = new Machine()) {
  const put = (name: string) => machine.put({ name, executor: 'worker', executorConfig: {} });
  const uid = put('mail');
  const request = (sequence: number, { name = 'mail', runs = [{}] } = {}) =>
    [
      { type: 'run-jobs', name, runs, isLast: true, isUnbatched: true },
      writeSequencedKey({ producer, sequence }),
      machine.nextRequest(),
    ] as const;
  /** Returns the first run's ID, or the error code. */
  const enqueue = (...args: Parameters<typeof request>) => {
    const result = machine.submit(...request(...args));
    checkState(machine);
    const outcome = result.type === 'runs' ? result.runs[0] : result;
    return outcome?.type === 'run' ? outcome.run.id : outcome?.type === 'refused' ? outcome.code : assert.fail();
  };
  return { machine, put, request, enqueue, countRuns: () => machine.openRuns(uid).length };
}

test('a request with a sequence number creates its runs once, and its stored response replaces that of the previous number', () => {
  const { machine, enqueue, countRuns } = setup();
  const before = machine.state.meta.requests;

  for (const sequence of [1, 2, 3]) assert.equal(enqueue(sequence), enqueue(sequence));

  assert.equal(enqueue(3, { runs: [{}, {}] }), 'request-id-reused');
  assert.deepEqual([countRuns(), machine.state.meta.requests - before], [3, 1]);
});

test('a late duplicate of a request with an earlier sequence number has no effect, whether it reaches the leader or the log', () => {
  const { machine, request, enqueue, countRuns } = setup();
  const copy = machine.completed(...request(1));
  assert.ok(copy.type === 'command');
  enqueue(1);
  const second = enqueue(2);

  machine.apply(copy.command);

  assert.deepEqual([enqueue(1), enqueue(2), countRuns()], ['request-id-reused', second, 2]);
});

test('request sequence numbers are tracked per job, and a rejected request does not consume its number', () => {
  const { enqueue, put, machine } = setup();
  enqueue(5);

  assert.equal(enqueue(1, { name: 'other' }), 'not-found');
  const uid = put('other');

  assert.deepEqual(
    [enqueue(1, { name: 'other' })],
    machine.openRuns(uid).map(({ id }) => id),
  );
});

test('a request whose response was stored before level 12 is recognised when it is repeated', () => {
  const machine = new ReleasedMachine(11);
  const { enqueue, countRuns } = setup(machine);
  const ids = [enqueue(1), enqueue(2)];

  machine.upgrade();

  assert.deepEqual([enqueue(2), enqueue(3), countRuns()], [ids[1], enqueue(3), 3]);
});

test('the stored response of a request sequence is kept for ten minutes after the newest request, and then deleted', () => {
  const { machine, enqueue } = setup();
  const wait = (minutes: number) => {
    machine.nowMs += minutes * MINUTE_MS;
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [] });
  };
  enqueue(1);
  wait(9);
  const second = enqueue(2);

  wait(9);
  assert.equal(enqueue(2), second);
  wait(11);

  assert.equal(machine.state.meta.requests, 0);
});
