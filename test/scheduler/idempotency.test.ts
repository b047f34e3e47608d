import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkState } from './invariants.ts';
import { Machine, MINUTE_MS, makeJob, NOON_MS } from './machine.ts';

test('a repeat gets the first answer, at the leader and in the log, and has no second effect', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put();
  const completed = machine.completed({ type: 'run-job', name: 'job' }, 'one');
  const first = machine.submit({ type: 'run-job', name: 'job' }, 'one');

  const atLeader = machine.submit({ type: 'run-job', name: 'job' }, 'one');
  if (completed.type === 'command') machine.apply(completed.command);

  assert.ok(first.type === 'run');
  assert.deepEqual(atLeader, first);
  const [inLog] = machine.events;
  assert.deepEqual(inLog?.type === 'answered' && inLog.result, first);
  assert.equal(machine.openRuns(machine.uid('job') as string).length, 1);
});

test('a repeated delete is a success, as the first', () => {
  const machine = new Machine();
  machine.put();
  const first = machine.submit({ type: 'delete-job', name: 'job' }, 'one');

  const again = machine.submit({ type: 'delete-job', name: 'job' }, 'one');

  assert.equal(first.type, 'job');
  assert.deepEqual(again, first);
});

test('a repeated delete does not delete the job that has the name by now', () => {
  const machine = new Machine();
  machine.put();
  machine.submit({ type: 'delete-job', name: 'job' }, 'one');
  const uid = machine.put();

  machine.submit({ type: 'delete-job', name: 'job' }, 'one');

  assert.equal(machine.uid('job'), uid);
});

test('the same id with another body is refused', () => {
  const machine = new Machine();
  const put = (owner: string) =>
    machine.submit({ type: 'put-job', job: makeJob({ owner }), runOnCreate: false }, 'one');
  put('ann');

  const other = put('bob');

  assert.equal(other.type === 'refused' && other.code, 'request-id-reused');
  assert.equal(machine.job(machine.uid('job') as string).job.owner, 'ann');
});

test('a call that was refused is refused for all its copies; the client may ask again', () => {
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

test('an answer is dropped after ten minutes of logged time', () => {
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

test('old answers go faster than new ones come', () => {
  const machine = new Machine();
  for (let number = 0; number < 100; number += 1) machine.put({ name: `job-${number}` });
  machine.nowMs += 10 * MINUTE_MS;

  for (let number = 0; number < 40; number += 1) machine.put({ name: `job-${number}` });

  assert.equal(machine.state.meta.requests, 40);
  checkState(machine);
});

test('an id counts while its run goes on, and for ten minutes after its end', () => {
  const machine = new Machine();
  machine.node('n1');
  const uid = machine.put();
  const run = () => machine.submit({ type: 'run-job', name: 'job' }, 'one');
  const first = run();
  assert.ok(first.type === 'run');

  for (let hours = 0; hours < 3; hours += 1) {
    machine.nowMs += 60 * MINUTE_MS;
    // Also where the leader has logged nothing since.
    if (hours > 0) machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [] });
    const again = run();
    assert.deepEqual([again.type === 'run' && again.run.id, machine.status(uid).openRuns], [first.run.id, 1]);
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

test('an id that is used each quarter of an hour runs the job each time', () => {
  const machine = new Machine();
  machine.node('n1');
  const uid = machine.put({ keepRuns: 1 });

  for (let time = 1; time <= 5; time += 1) {
    const made = machine.submit({ type: 'run-job', name: 'job' }, 'refresh', `call-${time}`);
    assert.ok(made.type === 'run');
    machine.nowMs += 2 * MINUTE_MS;
    machine.finish(`${made.run.id}-0-1`, 'succeeded');
    for (let minute = 2; minute < 15; minute += 1) {
      machine.nowMs += MINUTE_MS;
      machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [] });
      checkState(machine);
    }
    assert.equal(machine.status(uid).finishedNext, time);
  }
});

test('a copy of a refused call is refused, also where an old answer to the same id is still there', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put();
  const intent = { type: 'run-job', name: 'job' } as const;
  const made = machine.submit(intent, 'one', 'call-1');
  machine.nowMs += 5 * MINUTE_MS;
  machine.finish(`${made.type === 'run' && made.run.id}-0-1`, 'succeeded');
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

test('an id that is used again after ten minutes runs the job again', () => {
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

test('an id that is used again runs the job anew also where its first run is kept no longer', () => {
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

  assert.notEqual(second, first, 'its node would take its execution for one that is over');
});

test('an id that is used again after many calls at once and a silence runs the job again', () => {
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

test('a repeat says so; the copies of one call do not', () => {
  const machine = withJob();
  const intent = { type: 'run-job', name: 'job' } as const;
  const first = machine.submit(intent, 'one', 'call');

  const copy = machine.submit(intent, 'one', 'call');
  const repeat = machine.submit(intent, 'one', 'another-call');

  assert.deepEqual(copy, first);
  assert.deepEqual(repeat, { ...first, isRepeated: true });
});

test('a run that has failed is tried again once, by whoever names it, and one that goes on or succeeds is not', () => {
  const machine = withJob();
  const intent = { type: 'run-job', name: 'job' } as const;
  const begin = (call: string, again?: string) => {
    const result = machine.submit(intent, 'one', call, again);
    assert.ok(result.type === 'run');
    return [result.run.id, result.isRepeated === true] as const;
  };
  const [first] = begin('call-1');

  const early = begin('call-2', first);
  machine.finish(`${first}-0-1`, 'failed');
  const plain = begin('call-3');
  const [second, isRepeated] = begin('call-4', first);
  const late = begin('call-5', first);
  machine.finish(`${second}-0-1`, 'succeeded');
  const done = begin('call-6', second);

  assert.deepEqual(
    [early, plain],
    [
      [first, true],
      [first, true],
    ],
  );
  assert.notEqual(second, first);
  assert.deepEqual([isRepeated, late, done], [false, [second, true], [second, true]]);
  checkState(machine);
});

test('a further try that was refused is refused for all copies of its call', () => {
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
