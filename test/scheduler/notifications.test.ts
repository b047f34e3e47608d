import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../src/base/random.ts';
import type { Happening } from '../../src/jobs/happening.ts';
import type { Job } from '../../src/jobs/job.ts';
import type { Undelivered } from '../../src/messages/notification.ts';
import type { NotificationSubscription } from '../../src/messages/subscriptions.ts';
import type { MessageRow, NotifiedEvent } from '../../src/scheduler/state/model/notification-rows.ts';
import { FrozenMachine } from './frozen-machine.ts';
import { checkState } from './invariants.ts';
import { Machine, MINUTE_MS, NOON_MS } from './machine.ts';

const HOUR_MS = 60 * MINUTE_MS;

function wish(...happenings: readonly Happening[]): NotificationSubscription {
  return { happenings, labels: {}, readers: 'people' };
}

/** A job that is due each minute from 12:01 on. */
function setup(wishes: readonly NotificationSubscription[], changes: Partial<Job> = {}, machine = new Machine()) {
  machine.apply({ type: 'note-wishes', nowMs: machine.nowMs, wishes });
  const target = machine.node('n1');
  const uid = machine.put({ name: 'backup', schedule: '0 * * * * *', ...changes });
  const run = (outcome: 'succeeded' | 'failed', output = '') => {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, [target]);
    machine.finish(`${uid}-s${machine.nowMs}-0-1`, outcome, {
      exitCode: outcome === 'failed' ? 3 : 0,
      outputTail: output,
    });
    checkState(machine);
  };
  return { machine, uid, run, target };
}

function rowsOf(machine: Machine, prefix = 'message/'): [string, MessageRow][] {
  return [...machine.rows()].filter((row): row is [string, MessageRow] => row[0].startsWith(prefix));
}

function news(machine: Machine): NotifiedEvent[] {
  return rowsOf(machine).map(([, { about }]) => about as NotifiedEvent);
}

function happenings(machine: Machine): string[] {
  return news(machine).map(({ happening, failures }) => `${happening} ${failures}`);
}

function settle(machine: Machine, undelivered: readonly Undelivered[] | null): void {
  const settled = rowsOf(machine).map(([key]) => ({ key, undelivered }));
  machine.apply({ type: 'settle-messages', nowMs: machine.nowMs, settled });
  checkState(machine);
}

/** What the leader proposes when the time of checks has come. */
function check(machine: Machine): void {
  const checks = [...machine.rows().keys()].filter((key) => key.startsWith('check/'));
  machine.apply({ type: 'check-times', nowMs: machine.nowMs, checks, slow: [] });
  checkState(machine);
}

test('a run of which nobody wants to be told leaves no message, no event and no other row than before', () => {
  const { machine, run, uid } = setup([]);

  run('failed');
  const { events } = machine;
  run('succeeded');

  assert.deepEqual(rowsOf(machine), []);
  assert.equal(machine.status(uid).told, null);
  assert.equal(machine.state.meta.messages, undefined);
  assert.deepEqual(
    events.map(({ type }) => type),
    ['finished', 'fired', 'run-ended'],
  );
});

test('the message of a failed run has all that a mail needs, also when the job is gone', () => {
  const { machine, run, uid } = setup([wish('failed')], { owner: 'Ann', ownerEmail: 'ann@example.org' });

  run('failed', 'disk full\n');
  machine.submit({ type: 'delete-job', name: 'backup' });

  const [message] = news(machine);
  assert.equal(message?.happening, 'failed');
  assert.equal(message.job.name, 'backup');
  assert.equal(message.job.ownerEmail, 'ann@example.org');
  assert.equal(message.run?.id, `${uid}-s${machine.nowMs}`);
  assert.equal(message.run.exitCode, 3);
  assert.equal(message.run.output, 'disk full\n');
  assert.deepEqual(message.run.nodes, ['n1']);
});

test('the message of a failed run counts its attempts, but for those that a node refused', () => {
  const { machine, uid, target } = setup([wish('failed')], { retries: 1 });
  machine.nowMs += MINUTE_MS;
  machine.fire(uid, [target]);
  const run = `${uid}-s${machine.nowMs}`;

  for (const [attempt, outcome] of [
    [1, 'refused'],
    [2, 'failed'],
    [3, 'failed'],
  ] as const) {
    machine.nowMs += 2_000;
    const items = attempt === 1 ? [] : [{ run, ordinal: 0, targets: [target] }];
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items });
    machine.finish(`${run}-0-${attempt}`, outcome);
  }

  assert.deepEqual(
    news(machine).map((told) => told.run?.attempts),
    [2],
  );
});

test('the message of a run on several nodes tells of the failure that came last, wherever it was', () => {
  const { machine, uid, target } = setup([wish('failed')]);
  const targets = [target, machine.node('n2'), machine.node('n3')];
  machine.nowMs += MINUTE_MS;
  machine.fire(uid, targets);
  const run = `${uid}-s${machine.nowMs}`;

  for (const [ordinal, outcome, exitCode] of [
    [2, 'failed', 4],
    [0, 'failed', 5],
    [1, 'succeeded', 0],
  ] as const) {
    machine.nowMs += 2_000;
    machine.finish(`${run}-${ordinal}-1`, outcome, { exitCode, finishedAtMs: machine.nowMs });
  }

  assert.deepEqual(
    news(machine).map((told) => [told.run?.node, told.run?.exitCode, told.run?.nodes]),
    [['n1', 5, ['n1', 'n2', 'n3']]],
  );
});

test('a success after a failure is told as recovered, once, and other successes only where wanted', () => {
  const { machine, run } = setup([wish('failed', 'recovered')]);

  for (const outcome of ['succeeded', 'failed', 'failed', 'succeeded', 'succeeded'] as const) run(outcome);

  assert.deepEqual(happenings(machine), ['failed 1', 'failed 2', 'recovered 2']);
});

test('with `after` people are told from the third failure in a row on, and programs of each', () => {
  const programs: NotificationSubscription = { ...wish('failed'), readers: 'programs' };
  for (const [wishes, told] of [
    [[wish('failed')], ['failed 3', 'failed 4']],
    [[programs], ['failed 1', 'failed 2', 'failed 1', 'failed 2', 'failed 3', 'failed 4']],
  ] as const) {
    const { machine, run } = setup(wishes, { notify: { after: 3 } });

    for (const outcome of ['failed', 'failed', 'succeeded', 'failed', 'failed', 'failed', 'failed'] as const)
      run(outcome);

    assert.deepEqual(happenings(machine), told);
  }
});

test('programs that were told of a failure are told of its end, also if people were told of neither', () => {
  const programs: NotificationSubscription = { ...wish('failed', 'recovered'), readers: 'programs' };
  const { machine, run } = setup([programs, wish('failed', 'recovered')], { notify: { after: 3 } });

  for (const outcome of ['failed', 'succeeded', 'succeeded'] as const) run(outcome);

  assert.deepEqual(
    news(machine).map(({ happening, isForPrograms }) => [happening, isForPrograms]),
    [
      ['failed', true],
      ['recovered', true],
    ],
  );
});

test('a job whose own field says so is told of without any rule of the servers', () => {
  for (const [notify, ownerEmail, count] of [
    [{ to: ['ops@example.org'] }, '', 1],
    [{ on: ['failed'] }, 'ann@example.org', 1],
    [{ on: ['failed'] }, '', 0],
    [{ on: ['missed'], to: ['ops@example.org'] }, '', 0],
  ] as const) {
    const { machine, run } = setup([], { notify, ownerEmail });

    run('failed');

    assert.equal(rowsOf(machine).length, count, JSON.stringify(notify));
  }
});

test('people get ten messages an hour of a job, then one that says how many others there were', () => {
  const { machine, run } = setup([wish('failed')]);

  for (let count = 0; count < 25; count += 1) run('failed');
  assert.equal(rowsOf(machine).length, 10);
  machine.nowMs += HOUR_MS;
  check(machine);
  check(machine);

  const summaries = news(machine).filter(({ happening }) => happening === 'summary');
  assert.deepEqual(
    summaries.map(({ heldBack }) => heldBack),
    [15],
  );
});

test('successes hold back no failure, and have a summary of their own', () => {
  const ends: NotificationSubscription = { ...wish('succeeded', 'failed'), to: 'owner' };
  const { machine, run } = setup([ends, wish('failed')], { ownerEmail: 'ann@example.org' });

  for (let count = 0; count < 12; count += 1) run('succeeded');
  run('failed');
  assert.equal(happenings(machine).at(-1), 'failed 1');
  machine.nowMs += HOUR_MS;
  check(machine);

  const { summed, heldBack } = news(machine).at(-1) ?? {};
  assert.deepEqual([summed, heldBack], ['succeeded', 2]);
});

test('a job that names the happenings it wants is not held back by others that its owner would get', () => {
  const ends: NotificationSubscription = { ...wish('succeeded', 'failed'), to: 'owner', isDefault: true };
  const notify = { on: ['failed'], to: ['ops@example.org'] } as const;
  const { machine, run } = setup([ends], { ownerEmail: 'ann@example.org', notify });

  for (let count = 0; count < 12; count += 1) run('succeeded');
  run('failed');

  assert.deepEqual(happenings(machine), ['failed 1']);
});

test('a nominal time that is missed is told, whether a run was made for it or not', () => {
  const { machine, uid } = setup([wish('missed')], { startWithinMs: MINUTE_MS / 2 });

  machine.nowMs += MINUTE_MS;
  machine.fire(uid);
  const run = machine.openRuns(uid)[0]?.id ?? '';
  machine.nowMs += MINUTE_MS / 2;
  machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run, ordinal: null }] });
  machine.nowMs += 10 * MINUTE_MS;
  machine.fire(uid);

  assert.deepEqual(
    news(machine).map(({ reason, count }) => [reason, count]),
    [
      ['no-target', undefined],
      ['window-passed', 9],
    ],
  );
});

test('what a receiver has not got is tried again with growing pauses for a day, and then stands as undelivered', () => {
  const { machine, run } = setup([wish('failed')]);
  const undelivered = [{ receiver: 'mail ops@example.org', error: 'refused' }];
  run('failed');
  const beganMs = machine.nowMs;
  const pauses: number[] = [];

  while (rowsOf(machine).length > 0) {
    const beforeMs = machine.nowMs;
    settle(machine, undelivered);
    const [key = ''] = rowsOf(machine)[0] ?? [];
    if (key === '') break;
    machine.nowMs = Number(key.split('/')[1]);
    pauses.push((machine.nowMs - beforeMs) / MINUTE_MS);
  }

  assert.deepEqual(pauses.slice(0, 8), [1, 2, 4, 8, 16, 32, 60, 60]);
  assert.ok(machine.nowMs - beganMs >= 24 * HOUR_MS && machine.nowMs - beganMs < 26 * HOUR_MS);
  const [[, row] = []] = rowsOf(machine, 'undelivered/');
  assert.deepEqual(row?.undelivered, undelivered);
});

test('a receiver that refuses a message for good is not tried again, and others of the message are', () => {
  const undelivered: readonly Undelivered[] = [
    { receiver: 'gone@example.org', error: '550 no such user', isFinal: true },
    { receiver: 'ops', error: 'refused' },
  ];
  const { machine, run } = setup([wish('failed')]);
  run('failed');

  settle(machine, undelivered);

  const left = ['message/', 'undelivered/'].map((prefix) =>
    rowsOf(machine, prefix).flatMap(([, row]) => row.undelivered?.map(({ receiver }) => receiver) ?? []),
  );
  assert.deepEqual(left, [['ops'], ['gone@example.org']]);
});

test('messages that cannot be delivered leave room for those that can', () => {
  const { machine, uid, target } = setup([wish('failed')]);
  machine.state.meta = {
    ...machine.state.meta,
    messages: { next: 0, due: 12_000, undeliveredFirst: 0, undeliveredNext: 0 },
  };

  machine.nowMs += MINUTE_MS;
  machine.fire(uid, [target]);
  machine.finish(`${uid}-s${machine.nowMs}-0-1`, 'failed');
  const due = rowsOf(machine).map(([key]) => ({ key, undelivered: null }));
  machine.apply({ type: 'settle-messages', nowMs: machine.nowMs, settled: due });

  assert.equal(due.length, 1);
  assert.deepEqual([rowsOf(machine).length, rowsOf(machine, 'undelivered/').length], [0, 1]);
});

test('a message that is delivered leaves nothing, and what two leaders say of it counts once', () => {
  const { machine, run } = setup([wish('failed')]);
  run('failed');
  const [[key = ''] = []] = rowsOf(machine);
  const settled = [{ key, undelivered: [] }];

  machine.apply({ type: 'settle-messages', nowMs: machine.nowMs, settled });
  machine.apply({ type: 'settle-messages', nowMs: machine.nowMs, settled: [{ key, undelivered: null }] });

  checkState(machine);
  assert.deepEqual(rowsOf(machine), []);
  assert.deepEqual(machine.state.meta.messages, { next: 1, due: 0, undeliveredFirst: 0, undeliveredNext: 0 });
});

test('a promise that no run has kept is told once for each nominal time', () => {
  for (const [what, changes, outcomes, told] of [
    ['begins late', { mustStartWithinMs: MINUTE_MS }, [], ['not-started']],
    ['begins in time', { mustStartWithinMs: MINUTE_MS }, ['failed'], []],
    ['fails', { mustSucceedBy: 2 * MINUTE_MS }, ['failed'], ['not-succeeded']],
    ['succeeds', { mustSucceedBy: 2 * MINUTE_MS }, ['succeeded'], []],
    ['by the clock', { mustSucceedBy: '12:03' }, [], ['not-succeeded']],
  ] as const) {
    const { machine, uid, target } = setup([wish('not-started', 'not-succeeded')], changes);
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, outcomes.length === 0 ? [] : [target]);
    for (const outcome of outcomes) machine.finish(`${uid}-s${machine.nowMs}-0-1`, outcome);
    check(machine);
    assert.deepEqual(happenings(machine), [], `${what}: not before its time`);

    machine.nowMs += 2 * MINUTE_MS;
    check(machine);
    check(machine);

    assert.deepEqual(
      news(machine).map(({ happening }) => happening),
      told,
      what,
    );
  }
});

test('a promise that was kept in time is not told, however many runs have failed since', () => {
  const { machine, run } = setup([wish('not-succeeded')], { mustSucceedBy: HOUR_MS });
  for (let count = 0; count < 63; count += 1) run(count === 1 ? 'succeeded' : 'failed');

  check(machine);

  const [first] = news(machine);
  assert.equal((first?.nominalMs ?? 0) - NOON_MS, 3 * MINUTE_MS);
});

test('a promise is broken though a run has begun and succeeded when somebody leads again', () => {
  const { machine, uid, target } = setup([wish('not-started', 'not-succeeded')], {
    schedule: '0 0 * * * *',
    catchUp: 'all',
    mustStartWithinMs: MINUTE_MS,
    mustSucceedBy: 5 * MINUTE_MS,
  });
  machine.nowMs += HOUR_MS + 30 * MINUTE_MS;

  machine.fire(uid, [target]);
  machine.finish(`${machine.openRuns(uid)[0]?.id}-0-1`, 'succeeded');
  check(machine);

  assert.deepEqual(happenings(machine), ['not-started 0', 'not-succeeded 0']);
});

test('a run that its node refuses until it is missed has not begun in time', () => {
  const { machine, uid, target } = setup([wish('not-started')], {
    mustStartWithinMs: MINUTE_MS,
    startWithinMs: MINUTE_MS / 2,
  });
  machine.nowMs += MINUTE_MS;
  machine.fire(uid, [target]);
  const run = machine.openRuns(uid)[0]?.id ?? '';

  machine.finish(`${run}-0-1`, 'refused', { startedAtMs: null });
  machine.nowMs += 2 * MINUTE_MS;
  machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run, ordinal: 0 }] });
  check(machine);

  assert.equal(machine.run(run)?.state, 'missed');
  assert.deepEqual(happenings(machine), ['not-started 0']);
});

test('a run that has ended in time keeps the promise, though nobody led who could hear of its end', () => {
  const { machine, uid, target } = setup([wish('not-succeeded')], { mustSucceedBy: 2 * MINUTE_MS });
  machine.nowMs += MINUTE_MS;
  machine.fire(uid, [target]);
  const finishedAtMs = machine.nowMs + MINUTE_MS;
  machine.nowMs += HOUR_MS;

  machine.finish(`${machine.openRuns(uid)[0]?.id}-0-1`, 'succeeded', { finishedAtMs });
  check(machine);

  assert.deepEqual(happenings(machine), []);
});

test('a job has one row for all its promises, few of them however often it fails, and none when it is deleted', () => {
  for (const mustSucceedBy of [24 * HOUR_MS, '11:30'] as const) {
    const { machine, run, uid } = setup([wish('not-succeeded')], { mustSucceedBy });
    const checks = () =>
      [...machine.rows().values()].flatMap((row) => (row.type === 'check' ? [row.checks.length] : []));
    run('failed');
    run('succeeded');
    assert.deepEqual(checks(), []);

    for (let count = 0; count < 100; count += 1) run('failed');
    assert.deepEqual(checks(), [typeof mustSucceedBy === 'string' ? 1 : 7]);
    machine.submit({ type: 'delete-job', name: 'backup' });

    checkState(machine);
    assert.deepEqual([checks(), machine.uid('backup')], [[], undefined], uid);
  }
});

test('servers have the same state when a child is triggered twice in one moment, before and after a start', () => {
  const { machine } = setup([wish('not-started')], { name: 'parent', schedule: '@manually' });
  machine.put({
    name: 'child',
    schedule: '',
    parentJob: 'parent',
    concurrency: 'forbid',
    mustStartWithinMs: MINUTE_MS,
  });
  const trigger = () => {
    machine.submit({ type: 'run-job', name: 'parent' });
    const [run] = machine.openRuns(machine.uid('parent') ?? '');
    machine.finish(`${run?.id}-0-1`, 'succeeded');
    checkState(machine);
  };
  trigger();
  trigger();

  machine.flush();
  machine.crash(seededRandom(1), 'prefix');

  trigger();
});

test('processors get the output of each execution of jobs that were put since level 7', () => {
  const processors = { log: { forward: 'true' } };
  for (const machine of [new FrozenMachine(6), new Machine()]) {
    const isOld = machine instanceof FrozenMachine;
    const { run, uid } = setup([], { processors }, machine);
    if (isOld) machine.upgrade();

    run('failed', 'one\n');

    const outputs = rowsOf(machine).map(([, { about }]) => about);
    assert.equal(outputs.length, isOld ? 0 : 1);
    if (isOld) continue;
    const [output] = outputs;
    assert.ok(output?.type === 'output');
    assert.equal(output.id, `${uid}-s${machine.nowMs}-0-1`);
    assert.deepEqual([output.exitCode, output.output, output.processors], [3, 'one\n', processors]);
  }
});

test('a job of an earlier level gets its processors when it is put again, even as it is', () => {
  const machine = new FrozenMachine(6);
  const { run } = setup([], { processors: { log: {} } }, machine);
  machine.upgrade();
  machine.submit({ type: 'toggle-job', name: 'backup', disabled: true });
  machine.submit({ type: 'toggle-job', name: 'backup', disabled: false });
  run('succeeded');
  assert.equal(rowsOf(machine).length, 0, 'a toggle is no put');
  const { job } = machine.job(machine.uid('backup') ?? '');

  const changes = [1, 2].map(() => {
    const put = machine.submit({ type: 'put-jobs', jobs: [{ job, runOnCreate: false }] });
    return put.type === 'jobs' && put.jobs[0]?.type === 'job' ? put.jobs[0].change : put;
  });
  run('succeeded');

  assert.deepEqual(changes, ['changed', 'unchanged']);
  assert.equal(rowsOf(machine).length, 1);
});
