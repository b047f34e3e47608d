/**
 * Idempotent requests. A client retry keeps its request ID and gets a new call ID; an internal resend keeps both.
 * `machine.completed` builds the command that the leader would propose, without applying it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, makeJob, NOON_MS } from '../../machine.ts';

test('a repeated request gets the original response and has no effect, whether the leader or the state machine detects the repeat', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put();
  const prepared = machine.completed({ type: 'run-job', name: 'job' }, 'one');
  const first = machine.submit({ type: 'run-job', name: 'job' }, 'one');

  const atLeader = machine.submit({ type: 'run-job', name: 'job' }, 'one');
  if (prepared.type === 'command') machine.apply(prepared.command);

  assert.ok(first.type === 'run');
  assert.deepEqual(atLeader, first);
  const [inLog] = machine.events;
  assert.deepEqual(inLog?.type === 'answered' && inLog.result, first);
  assert.equal(machine.openRuns(machine.uid('job') as string).length, 1);
});

test('a repeated delete returns the original success', () => {
  const machine = new Machine();
  machine.put();
  const first = machine.submit({ type: 'delete-job', name: 'job' }, 'one');

  const repeated = machine.submit({ type: 'delete-job', name: 'job' }, 'one');

  assert.equal(first.type, 'job');
  assert.deepEqual(repeated, first);
});

test('a repeated delete does not delete a new job with the same name', () => {
  const machine = new Machine();
  machine.put();
  machine.submit({ type: 'delete-job', name: 'job' }, 'one');
  const uid = machine.put();

  machine.submit({ type: 'delete-job', name: 'job' }, 'one');

  assert.equal(machine.uid('job'), uid);
});

test('reusing a request ID with a different body is rejected', () => {
  const machine = new Machine();
  const put = (owner: string) =>
    machine.submit({ type: 'put-job', job: makeJob({ owner }), runOnCreate: false }, 'one');
  put('ann');

  const other = put('bob');

  assert.equal(other.type === 'refused' && other.code, 'request-id-reused');
  assert.equal(machine.job(machine.uid('job') as string).job.owner, 'ann');
});

test('in-flight copies of a rejected request are rejected too, but the client can retry it', () => {
  const machine = new Machine();
  const intent = { type: 'delete-job', name: 'job' } as const;
  const copy = machine.completed(intent, 'one');
  assert.equal(machine.submit(intent, 'one').type, 'refused');
  machine.put();

  assert.equal(machine.submit(intent, 'one').type, 'refused');
  assert.ok(copy.type === 'command');
  machine.apply(copy.command);
  assert.notEqual(machine.uid('job'), undefined);

  assert.equal(machine.submit(intent, 'one', 'another-call').type, 'job');
  assert.equal(machine.uid('job'), undefined);
});

test('a stored response expires after ten minutes of logged time', () => {
  const machine = new Machine();
  machine.submit({ type: 'set-settings', settings: { defaultTargets: 1 } }, 'one');
  machine.nowMs = NOON_MS + 10 * MINUTE_MS - 1;
  machine.node('n1');
  assert.equal(machine.state.meta.requests, 1);

  machine.nowMs += 1;
  machine.node('n2');

  assert.equal(machine.state.meta.requests, 0);
  checkState(machine);
});

test('a delayed copy of a request has no effect after a clock jump, which counts once however many entries carry it', () => {
  const machine = new Machine();
  const intent = { type: 'delete-job', name: 'job' } as const;
  assert.equal(machine.submit(intent, 'one').type, 'refused');
  const jumps = [[machine.nowMs, machine.nowMs + 11 * MINUTE_MS]] as const;
  machine.nowMs += 11 * MINUTE_MS;
  for (const _copy of [1, 2]) machine.apply({ type: 'note-wishes', nowMs: machine.nowMs, wishes: [], jumps });
  machine.put();

  machine.nowMs += 10 * MINUTE_MS - 1;
  assert.equal(machine.submit(intent, 'one').type, 'refused');
  assert.deepEqual(machine.state.meta.jumps, jumps);
  machine.nowMs += 1;
  assert.equal(machine.submit(intent, 'one').type, 'job');
});

test('expired responses are removed faster than new ones are added', () => {
  const machine = new Machine();
  for (let number = 0; number < 100; number += 1) machine.put({ name: `job-${number}` });
  machine.nowMs += 10 * MINUTE_MS;

  for (let number = 0; number < 40; number += 1) machine.put({ name: `job-${number}` });

  assert.equal(machine.state.meta.requests, 40);
  checkState(machine);
});

test('a request ID deduplicates while its run is active, and for ten minutes afterwards', () => {
  const machine = new Machine();
  machine.node('n1');
  const uid = machine.put();
  const run = () => machine.submit({ type: 'run-job', name: 'job' }, 'one');
  const first = run();
  assert.ok(first.type === 'run');

  for (let hours = 0; hours < 3; hours += 1) {
    machine.nowMs += 60 * MINUTE_MS;
    // The first round repeats the request without a log entry in between.
    if (hours > 0) machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [] });
    const repeated = run();
    assert.deepEqual([repeated.type === 'run' && repeated.run.id, machine.status(uid).openRuns], [first.run.id, 1]);
  }
  machine.finish(`${first.run.id}-0-1`, 'succeeded');
  machine.nowMs += 9 * MINUTE_MS;
  run();
  assert.equal(machine.status(uid).openRuns, 0);
  machine.nowMs += 21 * MINUTE_MS;
  machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [] });
  assert.equal(machine.state.meta.requests, 0);
  run();

  assert.equal(machine.status(uid).openRuns, 1);
  checkState(machine);
});

test('a request ID reused every 15 minutes runs the job each time', () => {
  const machine = new Machine();
  machine.node('n1');
  const uid = machine.put({ keepRuns: 1 });

  for (let time = 1; time <= 5; time += 1) {
    const created = machine.submit({ type: 'run-job', name: 'job' }, 'refresh', `call-${time}`);
    assert.ok(created.type === 'run');
    machine.nowMs += 2 * MINUTE_MS;
    machine.finish(`${created.run.id}-0-1`, 'succeeded');
    for (let minute = 2; minute < 15; minute += 1) {
      machine.nowMs += MINUTE_MS;
      machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [] });
      checkState(machine);
    }
    assert.equal(machine.status(uid).finishedNext, time);
  }
});

test('a copy of a rejected request is rejected, even if an expired response for its ID is still stored', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put();
  const intent = { type: 'run-job', name: 'job' } as const;
  const created = machine.submit(intent, 'one', 'call-1');
  machine.nowMs += 5 * MINUTE_MS;
  machine.finish(`${created.type === 'run' && created.run.id}-0-1`, 'succeeded');
  machine.nowMs += 5 * MINUTE_MS;
  machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [] });
  machine.nowMs += 6 * MINUTE_MS;
  const copy = machine.completed(intent, 'one', 'call-2');
  machine.submit({ type: 'toggle-job', name: 'job', disabled: true });
  assert.equal(machine.submit(intent, 'one', 'call-2').type, 'refused');
  machine.submit({ type: 'toggle-job', name: 'job', disabled: false });

  assert.ok(copy.type === 'command');
  machine.apply(copy.command);

  assert.equal(machine.openRuns(machine.uid('job') as string).length, 0);
  checkState(machine);
});

test('a request ID reused after ten minutes runs the job again', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put();
  const run = { type: 'run-job', name: 'job' } as const;
  const first = machine.submit(run, 'nightly', 'call-1');
  assert.ok(first.type === 'run');
  machine.finish(`${first.run.id}-0-1`, 'succeeded');
  machine.nowMs += 10 * MINUTE_MS;

  const second = machine.submit(run, 'nightly', 'call-2');

  assert.ok(second.type === 'run');
  assert.notEqual(second.run.id, first.run.id);
  assert.equal(machine.openRuns(machine.uid('job') as string).length, 1);
  checkState(machine);
});

test('a reused request ID gets a new run ID, even if the first run has been removed', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ keepRuns: 1 });
  const run = (requestId: string): string => {
    const result = machine.submit({ type: 'run-job', name: 'job' }, requestId, machine.nextRequest());
    assert.ok(result.type === 'run');
    machine.finish(`${result.run.id}-0-1`, 'succeeded');
    return result.run.id;
  };
  const first = run('nightly');
  run('other');
  machine.nowMs += 10 * MINUTE_MS;

  const second = run('nightly');

  assert.notEqual(second, first, 'the node would mistake the attempt for a finished one');
});

test('a request ID expires on time after a burst of requests followed by an idle period', () => {
  const machine = new Machine();
  machine.node('n1');
  for (let number = 0; number < 50; number += 1) machine.put({ name: `job-${number}` });
  const run = { type: 'run-job', name: 'job-0' } as const;
  const first = machine.submit(run, 'nightly', 'call-1');
  assert.ok(first.type === 'run');
  machine.finish(`${first.run.id}-0-1`, 'succeeded');
  machine.nowMs += 10 * MINUTE_MS;

  const second = machine.submit(run, 'nightly', 'call-2');

  assert.ok(second.type === 'run');
  assert.notEqual(second.run.id, first.run.id);
  checkState(machine);
});

function withJob(): Machine {
  const machine = new Machine();
  machine.node('n1');
  machine.put();
  return machine;
}

test('a client retry is flagged as repeated, but an internally duplicated request is not', () => {
  const machine = withJob();
  const intent = { type: 'run-job', name: 'job' } as const;
  const first = machine.submit(intent, 'one', 'call');

  const copy = machine.submit(intent, 'one', 'call');
  const repeat = machine.submit(intent, 'one', 'another-call');

  assert.deepEqual(copy, first);
  assert.deepEqual(repeat, { ...first, isRepeated: true });
});

test('a repeated request with `retryOf` retries a failed run once, but never an active or successful run', () => {
  const machine = withJob();
  const intent = { type: 'run-job', name: 'job' } as const;
  const startRun = (call: string, retryOf?: string) => {
    const result = machine.submit(intent, 'one', call, retryOf);
    assert.ok(result.type === 'run');
    return [result.run.id, result.isRepeated === true] as const;
  };
  const [first] = startRun('call-1');

  const whileActive = startRun('call-2', first);
  machine.finish(`${first}-0-1`, 'failed');
  const withoutRetryOf = startRun('call-3');
  const [second, isRepeated] = startRun('call-4', first);
  const duplicateRetry = startRun('call-5', first);
  machine.finish(`${second}-0-1`, 'succeeded');
  const afterSuccess = startRun('call-6', second);

  assert.deepEqual(
    [whileActive, withoutRetryOf],
    [
      [first, true],
      [first, true],
    ],
  );
  assert.notEqual(second, first);
  assert.deepEqual([isRepeated, duplicateRetry, afterSuccess], [false, [second, true], [second, true]]);
  checkState(machine);
});

test('in-flight copies of a rejected retry request are rejected too', () => {
  const machine = withJob();
  const intent = { type: 'run-job', name: 'job' } as const;
  const first = machine.submit(intent, 'one', 'call-1');
  assert.ok(first.type === 'run');
  machine.finish(`${first.run.id}-0-1`, 'failed');
  machine.submit({ type: 'toggle-job', name: 'job', disabled: true }, 'two');
  assert.equal(machine.submit(intent, 'one', 'call-2', first.run.id).type, 'refused');

  machine.submit({ type: 'toggle-job', name: 'job', disabled: false }, 'three');

  assert.equal(machine.submit(intent, 'one', 'call-2', first.run.id).type, 'refused');
  assert.equal(machine.submit(intent, 'one', 'call-3', first.run.id).type, 'run');
});
