import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../src/jobs/job.ts';
import type { JobResult } from '../../src/scheduler/state/model/intent.ts';
import { checkState } from './invariants.ts';
import { Machine, MINUTE_MS, makeJob, SECOND_MS } from './machine.ts';

function wanted(changes: Partial<Job>, runOnCreate = false) {
  return { job: makeJob(changes), runOnCreate };
}

/** One word for each. */
function put(machine: Machine, jobs: ReturnType<typeof wanted>[], requestId?: string): readonly string[] {
  const result = machine.submit({ type: 'put-jobs', jobs }, requestId);
  assert.ok(result.type === 'jobs', JSON.stringify(result));
  return result.jobs.map(wordOf);
}

function wordOf(put: JobResult): string {
  return put.type === 'job' ? `${put.job.uid} ${put.change}` : put.type;
}

test('a list of jobs is one entry, and each of its jobs has a uid of its own', () => {
  const machine = new Machine();

  const words = put(machine, [wanted({ name: 'a' }), wanted({ name: 'b', parentJob: 'a' }), wanted({ name: 'c' })]);

  assert.deepEqual(words, ['0-1 created', '1-1 created', '2-1 created']);
  assert.deepEqual([machine.state.meta.appliedIndex, machine.state.meta.jobs], [1, 3]);
  checkState(machine);
});

test('a job whose parent is not there is refused, and the others are put', () => {
  const machine = new Machine();

  const words = put(machine, [wanted({ name: 'a', parentJob: 'b' }), wanted({ name: 'b' })]);

  assert.deepEqual(words, ['refused', '1-1 created']);
  checkState(machine);
});

test('a job that is so already is left alone; one that changes closes its chain in the same entry', () => {
  const machine = new Machine();
  const jobs = [wanted({ name: 'a', schedule: '* * * * * *' }), wanted({ name: 'b', schedule: '* * * * * *' })];
  put(machine, jobs);
  machine.nowMs += SECOND_MS;

  const words = put(machine, [jobs[0] as ReturnType<typeof wanted>, wanted({ name: 'b', schedule: '@hourly' })]);

  assert.deepEqual(words, ['0-1 unchanged', '1-1 changed']);
  assert.deepEqual([machine.job('0-1').generation, machine.ledger('0-1')], [1, []]);
  assert.deepEqual([machine.job('1-1').generation, machine.ledger('1-1')], [2, ['open 1 12:00:01']]);
  checkState(machine);
});

test('a job that fired meanwhile is left for later with its children, and the others are put', () => {
  const machine = new Machine();
  put(machine, [wanted({ name: 'a', schedule: '* * * * * *' })]);
  machine.nowMs += SECOND_MS;
  const jobs = [wanted({ name: 'a' }), wanted({ name: 'b', parentJob: 'a' }), wanted({ name: 'c' })];
  const completed = machine.completed({ type: 'put-jobs', jobs });
  assert.ok(completed.type === 'command');

  machine.fire('0-1');
  machine.apply(completed.command);

  const answered = machine.events.find((event) => event.type === 'answered');
  assert.ok(answered?.result.type === 'jobs' && !answered.isStale);
  assert.deepEqual(answered.result.jobs.map(wordOf), ['later', 'later', '2-3 created']);
  assert.equal(machine.job('0-1').generation, 1);
  checkState(machine);
});

test('the second job of a name is put later, after the first', () => {
  const machine = new Machine();

  const words = put(machine, [wanted({ name: 'a' }), wanted({ name: 'a', schedule: '@hourly' })]);

  assert.deepEqual(words, ['0-1 created', 'later']);
  checkState(machine);
});

test('a job with more to catch up than one entry takes is put later', () => {
  const machine = new Machine();
  put(machine, [wanted({ name: 'a', schedule: '* * * * * *', startsAtMs: machine.nowMs })]);
  machine.nowMs += 200 * MINUTE_MS;

  const words = put(machine, [wanted({ name: 'a' }), wanted({ name: 'b' })]);

  assert.match(words.join(), /^(later|0-1 changed),1-2 created$/);
  checkState(machine);
});

test('a repeat gets the same answers, and what was not done may be asked for again', () => {
  const machine = new Machine();
  const jobs = [wanted({ name: 'a' }, true), wanted({ name: 'b', parentJob: 'x' })];

  const first = put(machine, jobs, 'once');
  const again = put(machine, jobs, 'once');

  assert.deepEqual(first, ['0-1 created', 'refused']);
  assert.deepEqual(again, ['0-1 created', 'later']);
  assert.equal(machine.openRuns('0-1').length, 1);
  checkState(machine);
});

test('a job that is in a list twice is run on create once', () => {
  const machine = new Machine();
  machine.node('n1');
  const twin = wanted({ name: 'a' }, true);

  const words = put(machine, [twin, twin, twin]);

  assert.deepEqual(words, ['0-2 created', '0-2 unchanged', '0-2 unchanged']);
  assert.equal(machine.status('0-2').openRuns, 1);
  checkState(machine);
});
