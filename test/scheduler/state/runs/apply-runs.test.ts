/** The life cycle of a run. A wait is the record of a run or retry that needs a slot. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AttemptOutcome, UNKNOWN_FINISH } from '../../../../src/jobs/execution.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import type { Target } from '../../../../src/scheduler/state/model/command.ts';
import { finishedRunOf } from '../../../../src/scheduler/state/model/reader.ts';
import type { Wait } from '../../../../src/scheduler/state/model/run-row.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, NOON_MS, SECOND_MS } from '../../machine.ts';

/** A job that has just fired on `nodes` nodes. */
function setup(changes: Partial<Job> = {}, nodes = 1) {
  const machine = new Machine();
  const targets = Array.from({ length: nodes }, (_, number) => machine.node(`n${number}`));
  const uid = machine.put({ schedule: '0 * * * * *', ...changes });
  machine.nowMs += MINUTE_MS;
  machine.fire(uid, targets);
  const run = `${uid}-s${machine.nowMs}`;
  const wait = (ordinal: number | null) => machine.wait(run, ordinal);
  const assign = (ordinal: number | null, to: readonly Target[]) =>
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal, targets: to }] });
  const expire = (ordinal: number | null) =>
    machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run, ordinal }] });
  return { machine, uid, run, targets, target: targets[0] as Target, wait, assign, expire };
}

test('an assignment proposed just before a pause is not applied, for a pending run or a retry', () => {
  const [pending, retried] = [setup({}, 0), setup({ retries: 1 })];
  retried.machine.finish(`${retried.run}-0-1`, 'failed');

  for (const [{ machine, assign, wait }, ordinal] of [
    [pending, null],
    [retried, 0],
  ] as const) {
    const target = machine.node('n9');
    machine.nowMs += SECOND_MS;
    machine.submit({ type: 'set-pause', of: { type: 'all' }, pause: { untilMs: null, reason: '' } });

    assign(ordinal, [target]);

    assert.notEqual(wait(ordinal), undefined);
  }
});

test("a successful attempt completes its run, records the schedule outcome and updates the job's counters", () => {
  const { machine, uid, run } = setup();
  assert.equal(machine.run(run)?.state, 'running');

  machine.nowMs += 3 * SECOND_MS;
  machine.finish(`${run}-0-1`, 'succeeded', { startedAtMs: NOON_MS + MINUTE_MS + 12, exitCode: 0 });

  assert.equal(machine.run(run)?.state, 'succeeded');
  assert.equal(machine.execution(run, 0, 1)?.exitCode, 0);
  assert.equal(machine.fires(uid)[0]?.latenessMs, 12);
  const { status, successCount, errorCount, lastSuccessMs, openRuns } = machine.status(uid);
  assert.deepEqual(
    { status, successCount, errorCount, lastSuccessMs, openRuns },
    { status: 'success', successCount: 1, errorCount: 0, lastSuccessMs: machine.nowMs, openRuns: 0 },
  );
  checkState(machine);
});

test("the outcome of a run's only attempt determines the run state, job status and counters", () => {
  const cases: [AttemptOutcome, string, string, number, number][] = [
    ['succeeded', 'succeeded', 'success', 1, 0],
    ['failed', 'failed', 'failed', 0, 1],
    ['timed-out', 'failed', 'failed', 0, 1],
    ['lost', 'failed', 'failed', 0, 1],
    ['cancelled', 'cancelled', 'failed', 0, 1],
  ];
  for (const [outcome, state, status, successes, errors] of cases) {
    const { machine, uid, run } = setup();

    machine.finish(`${run}-0-1`, outcome);

    const row = machine.status(uid);
    assert.deepEqual(
      [machine.run(run)?.state, row.status, row.successCount, row.errorCount],
      [state, status, successes, errors],
      outcome,
    );
    assert.deepEqual(machine.fireHistory(uid), ['ran 1 12:01:00']);
    checkState(machine);
  }
});

test("a multi-node run's state combines the outcomes on its nodes once all have finished", () => {
  const cases: [AttemptOutcome, AttemptOutcome, string][] = [
    ['succeeded', 'succeeded', 'succeeded'],
    ['succeeded', 'failed', 'partially-failed'],
    ['failed', 'failed', 'failed'],
    ['failed', 'cancelled', 'failed'],
    ['cancelled', 'cancelled', 'cancelled'],
  ];
  for (const [first, second, state] of cases) {
    const { machine, run } = setup({}, 2);

    machine.finish(`${run}-0-1`, first);
    assert.equal(machine.run(run)?.state, 'running');
    machine.finish(`${run}-1-1`, second);

    assert.equal(machine.run(run)?.state, state);
    checkState(machine);
  }
});

test('a failed attempt is retried on its node after 1, 2, 4 … at most 30 s, and the last attempt determines the outcome', () => {
  const { machine, uid, run, target, wait, assign } = setup({ retries: 7 });
  const delays: number[] = [];
  for (let attempt = 1; attempt <= 7; attempt += 1) {
    machine.finish(`${run}-0-${attempt}`, attempt % 2 === 0 ? 'failed' : 'timed-out');
    const waiting = wait(0) as Wait;
    assert.equal(waiting.node, 'n0');
    assert.equal(waiting.endMs, waiting.fromMs + 10 * MINUTE_MS);
    delays.push(waiting.fromMs - machine.nowMs);
    machine.nowMs = waiting.fromMs;
    assign(0, [target]);
  }
  assert.deepEqual(
    delays,
    [1, 2, 4, 8, 16, 30, 30].map((seconds) => seconds * SECOND_MS),
  );

  machine.finish(`${run}-0-8`, 'succeeded');

  assert.equal(machine.run(run)?.state, 'succeeded');
  assert.deepEqual([machine.status(uid).successCount, machine.status(uid).errorCount], [1, 7]);
  checkState(machine);
});

test('a run fails when an attempt fails and no retries are left', () => {
  const { machine, run, target, assign, wait } = setup({ retries: 1 });
  machine.finish(`${run}-0-1`, 'failed');
  machine.nowMs += SECOND_MS;
  assign(0, [target]);

  machine.finish(`${run}-0-2`, 'failed');

  assert.equal(wait(0), undefined);
  assert.equal(machine.run(run)?.state, 'failed');
});

test('a lost attempt is retried only with `on_lost: retry`, and then on any node', () => {
  for (const onLost of ['fail', 'retry'] as const) {
    const { machine, run, wait } = setup({ retries: 1, onLost });

    machine.finish(`${run}-0-1`, 'lost', { startedAtMs: null });

    if (onLost === 'fail') assert.equal(machine.run(run)?.state, 'failed');
    else assert.equal(wait(0)?.node, null);
    checkState(machine);
  }
});

test('a refused attempt is reassigned without using a retry or counting as an error', () => {
  const { machine, uid, run, target, wait, assign } = setup({ retries: 0, targets: 1 });

  machine.finish(`${run}-0-1`, 'refused');
  const waiting = wait(0) as Wait;
  assert.deepEqual([waiting.node, waiting.attempt, waiting.tries], [null, 2, 0]);
  assert.deepEqual(machine.fireHistory(uid), ['open 1 12:01:00']);
  machine.nowMs = waiting.fromMs;
  assign(0, [target]);
  machine.finish(`${run}-0-2`, 'succeeded');

  assert.equal(machine.run(run)?.state, 'succeeded');
  assert.deepEqual([machine.status(uid).successCount, machine.status(uid).errorCount], [1, 0]);
  checkState(machine);
});

test('a run that its node refuses after its start deadline gets a new deadline if catch-up would still run it', () => {
  const cases: [Partial<Job>, number, number | null][] = [
    [{ startWithinMs: 2 * SECOND_MS }, MINUTE_MS, 2 * SECOND_MS],
    [{ startWithinMs: 2 * SECOND_MS }, MINUTE_MS + 1, null],
    // The most recent scheduled time runs however old it is.
    [{ schedule: '0 1 * * * *', startWithinMs: 10 * MINUTE_MS }, 59 * MINUTE_MS, 10 * MINUTE_MS],
    [{ schedule: '0 1 * * * *', startWithinMs: 10 * MINUTE_MS }, 60 * MINUTE_MS, null],
  ];
  for (const [changes, lateMs, extensionMs] of cases) {
    const { machine, run, wait } = setup(changes);
    machine.nowMs += lateMs;

    machine.finish(`${run}-0-1`, 'refused');

    assert.equal(
      wait(0)?.endMs ?? wait(0)?.untilMs,
      extensionMs === null ? undefined : machine.nowMs + extensionMs,
      JSON.stringify(changes),
    );
    checkState(machine);
  }
});

test('a run that its node refuses too late for catch-up is missed as `window-passed`', () => {
  const { machine, uid, run } = setup();
  machine.nowMs += 2 * MINUTE_MS;

  machine.finish(`${run}-0-1`, 'refused');

  assert.equal(machine.run(run)?.state, 'missed');
  assert.deepEqual(machine.fireHistory(uid), ['missed:window-passed 1 12:01:00']);
  assert.equal(machine.status(uid).status, '');
  checkState(machine);
});

test("a refused retry is reassigned, even after the run's start deadline", () => {
  const { machine, run, target, wait, assign } = setup({ retries: 1 });
  machine.nowMs += 2 * MINUTE_MS;
  machine.finish(`${run}-0-1`, 'failed');
  machine.nowMs += SECOND_MS;
  assign(0, [target]);

  machine.finish(`${run}-0-2`, 'refused');

  assert.deepEqual([wait(0)?.attempt, wait(0)?.tries], [3, 1]);
  assert.ok((wait(0)?.endMs ?? 0) > machine.nowMs + 9 * MINUTE_MS);
  checkState(machine);
});

test("a retry that keeps being refused fails the run at the retry's own deadline", () => {
  const { machine, run, target, wait, assign } = setup({ retries: 1 });
  machine.finish(`${run}-0-1`, 'failed');
  const untilMs = wait(0)?.endMs as number;

  let attempt = 2;
  for (; wait(0) !== undefined && attempt < 200; attempt += 1) {
    machine.nowMs += 10 * SECOND_MS;
    assign(0, [target]);
    machine.finish(`${run}-0-${attempt}`, 'refused');
  }

  assert.equal(machine.run(run)?.state, 'failed');
  assert.ok(machine.nowMs >= untilMs && machine.nowMs < untilMs + 20 * SECOND_MS);
  checkState(machine);
});

test('a run without a slot is pending until it is assigned', () => {
  const { machine, uid, run, wait, assign } = setup({}, 0);
  assert.equal(machine.run(run)?.state, 'pending');
  assert.equal(wait(null)?.untilMs, machine.nowMs + MINUTE_MS, 'until the next scheduled time');
  const node = machine.node('n9');

  assign(null, [node]);

  assert.equal(machine.run(run)?.state, 'running');
  assert.equal(machine.status(uid).openRuns, 1);
  checkState(machine);
});

test('a pending run is missed as `no-target` at its start deadline, not before', () => {
  const { machine, uid, run, expire } = setup({}, 0);
  machine.nowMs += MINUTE_MS - 1;
  expire(null);
  assert.equal(machine.run(run)?.state, 'pending');

  machine.nowMs += 1;
  expire(null);

  assert.equal(machine.run(run)?.state, 'missed');
  assert.deepEqual(machine.fireHistory(uid), ['missed:no-target 1 12:01:00']);
  assert.deepEqual([machine.status(uid).errorCount, machine.status(uid).status], [0, '']);
  checkState(machine);
});

test('a retry that gets no slot before its deadline fails its run', () => {
  const { machine, uid, run, expire } = setup({ retries: 3 });
  machine.finish(`${run}-0-1`, 'failed');
  machine.nowMs += 11 * MINUTE_MS;

  expire(0);

  assert.equal(machine.run(run)?.state, 'failed');
  assert.deepEqual(machine.fireHistory(uid), ['ran 1 12:01:00']);
  checkState(machine);
});

test('an assignment that cannot be applied emits an event, so that the leader frees its slot', () => {
  const { machine, run, wait, assign } = setup({}, 0);
  const node = machine.node('n1');
  machine.apply({ type: 'close-session', nowMs: machine.nowMs, node: 'n1', session: node.session, hasLeft: false });

  assign(null, [node]);
  assert.deepEqual(machine.events, [{ type: 'waiting', wait: wait(null) }]);
  assert.equal(machine.run(run)?.state, 'pending');

  assign(7, [node]);
  assert.deepEqual(machine.events, [{ type: 'wait-ended', run, ordinal: 7 }]);
  checkState(machine);
});

test('the first of two concurrent assignments wins', () => {
  const { machine, run, assign } = setup({}, 0);
  const first = machine.node('n1');
  const second = machine.node('n2');

  assign(null, [first]);
  assign(null, [second]);

  assert.equal(machine.run(run)?.targets, 1);
  assert.equal(machine.execution(run, 0, 1)?.node, 'n1');
  checkState(machine);
});

test('a duplicate, unknown or malformed attempt result is counted as late and changes no row', () => {
  const { machine, uid, run } = setup();
  machine.finish(`${run}-0-1`, 'succeeded');
  const ignoredIds = [`${run}-0-1`, `${run}-0-2`, `${run}-1-1`, `${uid}-s12-0-1`, '0-zz-s12-0-1', 'nonsense', ''];
  const before = machine.state.rowHash();

  for (const execution of ignoredIds) {
    machine.finish(execution, 'failed');

    assert.deepEqual(machine.events, [{ type: 'late-finish', execution }]);
  }
  assert.equal(machine.state.rowHash(), before);
  assert.equal(machine.state.meta.lateFinishes, ignoredIds.length);
});

test('run group numbers are unique within a job, even in the same millisecond', () => {
  const machine = new Machine();
  const node = machine.node('n1');
  machine.put();
  const groups = new Set<string>();
  for (let number = 0; number < 5; number += 1) {
    const result = machine.submit({ type: 'run-job', name: 'job' });
    assert.ok(result.type === 'run');
    groups.add(result.run.group);
    if (number === 2) machine.nowMs += 1;
  }

  assert.deepEqual(
    [...groups],
    [`${NOON_MS}000000`, `${NOON_MS}000001`, `${NOON_MS}000002`, `${NOON_MS + 1}000000`, `${NOON_MS + 1}000001`],
  );
  assert.ok(node.session > 0);
});

test('children run when their parent succeeds, unless they are disabled or forbid an overlap', () => {
  for (const outcome of ['succeeded', 'failed'] as const) {
    const { machine, run } = setup();
    const child = machine.put({ name: 'child', parentJob: 'job', schedule: '' });
    const disabled = machine.put({ name: 'off', parentJob: 'job', schedule: '', disabled: true });
    const busy = machine.put({ name: 'busy', parentJob: 'job', schedule: '', concurrency: 'forbid' });
    machine.submit({ type: 'run-job', name: 'busy' });

    machine.finish(`${run}-0-1`, outcome);

    const started = [child, disabled, busy].map(
      (uid) => machine.openRuns(uid).filter(({ cause }) => cause === 'p').length,
    );
    assert.deepEqual(started, outcome === 'succeeded' ? [1, 0, 0] : [0, 0, 0]);
    checkState(machine);
  }
});

test('child runs that would exceed the pending run limit are shed', () => {
  const { machine, run } = setup();
  machine.submit({ type: 'set-settings', settings: { pendingRunsMax: 1 } });
  const first = machine.put({ name: 'first', parentJob: 'job', schedule: '' });
  const second = machine.put({ name: 'second', parentJob: 'job', schedule: '' });

  machine.finish(`${run}-0-1`, 'succeeded');

  assert.equal(machine.openRuns(first).length, 1);
  assert.equal(machine.openRuns(second).length, 0);
  assert.deepEqual(machine.fireHistory(second), ['missed:shed 1 12:01:00']);
  checkState(machine);
});

test("an ephemeral job is deleted on its first success, and the run's result is still reported", () => {
  const { machine, uid, run } = setup({ ephemeral: true, retries: 1 });
  machine.finish(`${run}-0-1`, 'failed');
  assert.equal(machine.uid('job'), uid);
  machine.nowMs += SECOND_MS;
  machine.apply({
    type: 'assign',
    nowMs: machine.nowMs,
    items: [{ run, ordinal: 0, targets: [{ node: 'n0', session: 1 }] }],
  });

  machine.finish(`${run}-0-2`, 'succeeded');

  const ended = machine.events.find((event) => event.type === 'run-ended');
  assert.deepEqual(
    ended?.type === 'run-ended' && finishedRunOf(machine.state, ended)?.executions.map(({ id, state }) => [id, state]),
    [
      [`${run}-0-1`, 'failed'],
      [`${run}-0-2`, 'succeeded'],
    ],
  );
  const job = ended?.type === 'run-ended' ? finishedRunOf(machine.state, ended)?.job : null;
  assert.deepEqual([job?.successCount, job?.errorCount, job?.status], [1, 1, 'success']);
  assert.equal(machine.uid('job'), undefined);
  checkState(machine);
});

test("a manual run ignores `concurrency: forbid` and the job's validity period", () => {
  const { machine, uid } = setup({ concurrency: 'forbid', startsAtMs: NOON_MS, expiresAtMs: NOON_MS + MINUTE_MS });
  machine.nowMs += 10 * MINUTE_MS;

  assert.equal(machine.submit({ type: 'run-job', name: 'job' }).type, 'run');
  assert.equal(machine.openRuns(uid).length, 2);
});

test('a run on all nodes does not fail because a node left before starting its attempt', () => {
  const cases: [Partial<Job>, string, boolean, string][] = [
    [{ targets: 'all' }, 'draining', false, 'succeeded'],
    [{ targets: 'all' }, 'node-gone', false, 'succeeded'],
    [{ targets: 'all' }, 'session', true, 'succeeded'],
    [{ targets: 'all' }, 'never-started', true, 'succeeded'],
    [{ targets: 'all' }, 'session', false, 'partially-failed'],
    [{ targets: 'all' }, 'no-slot', false, 'partially-failed'],
    [{ targets: 2 }, 'draining', true, 'partially-failed'],
  ];
  for (const [changes, reason, hasLeft, state] of cases) {
    const { machine, run, target, expire } = setup(changes, 2);
    machine.finish(`${run}-0-1`, 'refused', { reason });
    if (hasLeft) machine.apply({ type: 'close-session', nowMs: machine.nowMs, ...target, hasLeft });
    machine.finish(`${run}-1-1`, 'succeeded');
    assert.equal(machine.run(run)?.state, 'running');
    machine.nowMs += MINUTE_MS;

    expire(0);

    assert.equal(machine.run(run)?.state, state, `${JSON.stringify(changes)} ${reason}`);
    checkState(machine);
  }
});

test('a run on all nodes partially fails if a restarted node is back before the start deadline and matches the tags, but has no slot', () => {
  const cases: [Record<string, string>, number, string][] = [
    [{ role: 'web' }, SECOND_MS, 'partially-failed'],
    [{ role: 'web' }, SECOND_MS - 1, 'succeeded'],
    [{ role: 'db' }, MINUTE_MS, 'succeeded'],
  ];
  for (const [tags, returnMs, state] of cases) {
    const { machine, run, target, expire } = setup({ targets: 'all', tags: { role: 'web' } }, 2);
    machine.finish(`${run}-0-1`, 'refused', { reason: 'draining' });
    machine.apply({ type: 'close-session', nowMs: machine.nowMs, ...target, hasLeft: true });
    machine.finish(`${run}-1-1`, 'succeeded');
    machine.nowMs += MINUTE_MS - returnMs;
    machine.node(target.node, { boot: 2, tags });
    machine.nowMs += returnMs;

    expire(0);

    assert.equal(machine.run(run)?.state, state, `${JSON.stringify(tags)} ${returnMs}`);
    checkState(machine);
  }
});

test('a run on all nodes waits two minutes for a draining node, but the full start_within for a slot', () => {
  const { machine, run, target, wait, assign } = setup({ targets: 'all', startWithinMs: 10 * MINUTE_MS }, 2);
  const firedMs = machine.nowMs;

  machine.finish(`${run}-0-1`, 'refused', { reason: 'draining' });
  assert.equal(wait(0)?.untilMs, firedMs + 2 * MINUTE_MS);
  machine.nowMs += MINUTE_MS;
  assign(0, [target]);
  machine.finish(`${run}-0-2`, 'refused', { reason: 'no-slot' });

  assert.equal(wait(0)?.endMs, firedMs + 10 * MINUTE_MS);
  checkState(machine);
});

test('a run on all nodes is missed if every node leaves before starting it', () => {
  const { machine, uid, run, expire } = setup({ targets: 'all' }, 2);
  for (const ordinal of [0, 1]) machine.finish(`${run}-${ordinal}-1`, 'refused', { reason: 'draining' });
  machine.nowMs += MINUTE_MS;

  for (const ordinal of [0, 1]) expire(ordinal);

  assert.deepEqual(machine.fireHistory(uid), ['missed:no-target 1 12:01:00']);
  checkState(machine);
});

test('an attempt result from an untrusted agent is accepted only if that agent was assigned the attempt', () => {
  const { machine, run } = setup();
  const execution = `${run}-0-1`;
  const reportAs = (reporter: string) => {
    const finish = {
      ...UNKNOWN_FINISH,
      execution,
      reporter,
      outcome: 'succeeded',
      finishedAtMs: machine.nowMs,
    } as const;
    machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [finish] });
    return machine.execution(run, 0, 1)?.state;
  };

  assert.deepEqual([reportAs('n1'), reportAs('n0')], ['assigned', 'succeeded']);
});
