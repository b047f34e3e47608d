/** A run's own `start_within` and `expires_in` in the state machine. No timer fires unless a test fires it, as under backpressure. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptOrder } from '../../../../src/dispatcher/orders.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import type { EnqueueOptions } from '../../../../src/jobs/runs/enqueue-options.ts';
import { OLDEST_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import { workOfRun } from '../../../../src/scheduler/state/model/owed-work.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, SECOND_MS } from '../../machine.ts';

const HOUR_MS = 60 * MINUTE_MS;
const WITHIN = { startWithinMs: MINUTE_MS };
const EXPIRES = { expiresInMs: MINUTE_MS };

function queue(job: Partial<Job> = {}) {
  const machine = new Machine();
  const uid = machine.put({ executor: 'worker', executorConfig: {}, targets: 1, ...job });
  const change = { payload: '1', acceptedFor: job.executor ?? 'worker' };
  const enqueue = (terms: EnqueueOptions): string => {
    const result = machine.submit({ type: 'run-job', name: 'job', change, terms });
    return result.type === 'run' ? result.run.id : assert.fail(JSON.stringify(result));
  };
  const advance = (ms: number): void => {
    machine.nowMs += ms;
    machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: machine.dueTimerIds() });
    checkState(machine);
  };
  const assign = (run: string, ordinal: number | null = null, node = 'a'): void =>
    void machine.apply({
      type: 'assign',
      nowMs: machine.nowMs,
      items: [{ run, ordinal, targets: [machine.node(node)] }],
    });
  const hasExpired = (id: string): boolean =>
    machine.run(id)?.state === 'missed' && machine.run(id)?.reason === 'expired';
  const expectExpiryIn = (id: string, ms: number): void => {
    advance(ms - 1);
    assert.equal(hasExpired(id), false, 'expired early');
    advance(1);
    assert.equal(hasExpired(id), true, 'did not expire');
  };
  const replay = (id: string, fields: { isAsScheduled?: true } = {}): string => {
    machine.submit({ type: 'settle-failures', name: 'job', action: 'replay', runs: [id], ...fields });
    return machine.run(id)?.retriedAs ?? assert.fail('the run was not retried');
  };
  return { machine, uid, enqueue, advance, assign, hasExpired, expectExpiryIn, replay };
}

test('a run that finds no slot in time is counted, but is neither a kept failure nor owed', () => {
  const { machine, uid, enqueue, expectExpiryIn } = queue();
  const id = enqueue(WITHIN);

  expectExpiryIn(id, MINUTE_MS);

  const { expiredRuns, failedRuns, lastFailure } = machine.status(uid);
  assert.deepEqual([expiredRuns, failedRuns, lastFailure], [1, 0, null]);
  assert.equal(workOfRun(machine.state, machine.storedRun(id)).state, 'dismissed');
});

test('start_within counts from the end of the delay, even if the run is released late', () => {
  const { enqueue, advance, expectExpiryIn } = queue();
  const id = enqueue({ ...WITHIN, delayMs: HOUR_MS });

  advance(HOUR_MS + 40 * SECOND_MS);

  expectExpiryIn(id, 20 * SECOND_MS);
});

test('the wait behind a concurrency key counts, before and after the run gets its turn', () => {
  const { machine, enqueue, advance, expectExpiryIn } = queue();
  const terms = { concurrencyKey: 'ann' };
  const [first, behind] = [enqueue(terms), enqueue({ ...terms, startWithinMs: 10 * SECOND_MS })];
  const [next, last] = [enqueue({ ...terms, ...WITHIN }), enqueue(terms)];

  expectExpiryIn(behind, 10 * SECOND_MS);
  advance(20 * SECOND_MS);
  machine.submit({ type: 'stop-run', run: first });

  expectExpiryIn(next, 30 * SECOND_MS);
  assert.equal(machine.run(last)?.on, 'slot');
});

test('a pause does not extend it', () => {
  const { machine, enqueue, expectExpiryIn } = queue({ onPause: 'hold' });
  machine.submit({ type: 'set-pause', of: { type: 'all' }, pause: { untilMs: null, reason: '' } });

  expectExpiryIn(enqueue(WITHIN), MINUTE_MS);
});

test('a stale run is not assigned, and absorbs no request with its key, even before its timer has fired', () => {
  const { machine, enqueue, assign, hasExpired } = queue();
  const [waiting, keyed] = [enqueue(WITHIN), enqueue({ ...WITHIN, key: 'k' })];
  machine.nowMs += MINUTE_MS;

  assign(waiting);
  const fresh = enqueue({ key: 'k' });

  checkState(machine);
  assert.deepEqual([waiting, keyed, fresh].map(hasExpired), [true, true, false]);
  assert.deepEqual(machine.openAttempts(), []);
});

test('a node is told the expiry, and a run whose attempt it refuses expires', () => {
  const { machine, enqueue, assign, expectExpiryIn } = queue();
  const id = enqueue(WITHIN);
  const expiryMs = machine.nowMs + MINUTE_MS;
  assign(id);

  assert.equal(attemptOrder(machine.state, `${id}-0-1`)?.startByMs, expiryMs);
  machine.finish(`${id}-0-1`, 'refused', { reason: 'no-slot' });

  expectExpiryIn(id, MINUTE_MS);
});

test('a run on all nodes does not start on a node that has refused it until it was stale', () => {
  const { machine, enqueue, advance, assign, hasExpired } = queue({
    executor: 'shell',
    executorConfig: { command: 'cat' },
    targets: 'all',
  });
  for (const node of ['a', 'b']) machine.node(node);
  const id = enqueue(WITHIN);
  for (const ordinal of [0, 1]) machine.finish(`${id}-${ordinal}-1`, 'refused', { reason: 'no-slot' });
  advance(MINUTE_MS);

  assign(id, 0, 'a');
  assign(id, 1, 'b');

  advance(0);
  assert.deepEqual([hasExpired(id), machine.openAttempts()], [true, []]);
});

test('it does not apply to a retry, or to the manual retry of a failure', () => {
  const { machine, enqueue, advance, assign } = queue({ retries: 1 });
  const id = enqueue(WITHIN);
  assign(id);
  machine.finish(`${id}-0-1`, 'failed');
  advance(HOUR_MS);
  assign(id, 0);

  assert.equal(attemptOrder(machine.state, `${id}-0-2`)?.expires, undefined);
  machine.finish(`${id}-0-2`, 'failed');
  advance(HOUR_MS);
  machine.submit({ type: 'settle-failures', name: 'job', action: 'retry', runs: [id] });

  const retry = machine.run(id)?.retriedAs ?? assert.fail('the run was not retried');
  advance(HOUR_MS);
  assert.equal(machine.run(retry)?.state, 'pending');
});

test('the manual retry of an expired run does not expire', () => {
  for (const terms of [WITHIN, EXPIRES]) {
    const { machine, enqueue, advance, replay } = queue();
    const id = enqueue({ ...terms, retries: 3 });
    advance(HOUR_MS);

    const retry = replay(id);

    advance(HOUR_MS);
    assert.deepEqual([machine.run(retry)?.state, machine.run(retry)?.options], ['pending', { retries: 3 }]);
  }
});

test('below level 18, the manual retry of an expired or purged run counts from its own due time', () => {
  for (const isPurged of [false, true]) {
    const { machine, enqueue, advance, expectExpiryIn, replay } = queue();
    machine.state.meta = { ...machine.state.meta, featureLevel: OLDEST_LEVEL };
    const id = enqueue(WITHIN);
    if (isPurged) machine.submit({ type: 'purge-queue', name: 'job', only: null });
    advance(HOUR_MS);

    expectExpiryIn(replay(id), MINUTE_MS);
  }
});

test('undoing a purge keeps the original expiry, wherever the run waited', () => {
  for (const expiry of [WITHIN, EXPIRES])
    for (const concurrencyKey of [undefined, 'free', 'busy'])
      for (const delayMs of [0, 5 * SECOND_MS, 15 * SECOND_MS, HOUR_MS]) {
        const { machine, enqueue, advance, assign, expectExpiryIn, replay } = queue();
        assign(enqueue({ concurrencyKey: 'busy' }));
        const id = enqueue({ ...expiry, delayMs, ...(concurrencyKey && { concurrencyKey }) });
        advance(10 * SECOND_MS);
        // A delay of 15 s is over at the purge, but its timer has not fired.
        machine.nowMs += 10 * SECOND_MS;
        machine.submit({ type: 'purge-queue', name: 'job', only: null });
        advance(10 * SECOND_MS);

        const retry = replay(id, { isAsScheduled: true });

        expectExpiryIn(retry, delayMs + 30 * SECOND_MS);
      }
});

test('the manual retry of a failed or cancelled run keeps the end of its expires_in', () => {
  const { machine, enqueue, advance, assign, hasExpired, expectExpiryIn, replay } = queue();
  const [failed, cancelled] = [enqueue(EXPIRES), enqueue(EXPIRES)];
  assign(failed);
  machine.finish(`${failed}-0-1`, 'failed');
  machine.submit({ type: 'stop-run', run: cancelled });
  advance(40 * SECOND_MS);

  expectExpiryIn(replay(failed), 20 * SECOND_MS);
  const late = replay(cancelled);
  assign(late);

  assert.deepEqual([hasExpired(late), machine.openAttempts()], [true, []]);
});

const REPEATED_ENDS = {
  failure: ['failed', {}],
  timeout: ['timed-out', {}],
  loss: ['lost', {}],
  snooze: ['failed', { reason: 'snoozed', excuse: 'snooze', retryInMs: SECOND_MS }],
  'hand-back': ['failed', { excuse: 'shutdown' }],
} as const;

for (const [name, [outcome, fields]] of Object.entries(REPEATED_ENDS))
  test(`expires_in ends a run after a ${name}, whether that comes before or after the expiry`, () => {
    const { machine, uid, enqueue, advance, assign, hasExpired, expectExpiryIn } = queue({
      retries: 5,
      onLost: 'retry',
    });
    const [early, late] = [enqueue(EXPIRES), enqueue(EXPIRES)];
    for (const id of [early, late]) assign(id);

    machine.finish(`${early}-0-1`, outcome, fields);
    expectExpiryIn(early, MINUTE_MS);
    assert.equal(machine.run(late)?.phase, 'running');
    machine.finish(`${late}-0-1`, outcome, fields);

    assert.equal(hasExpired(late), true);
    advance(0);
    assert.deepEqual([machine.status(uid).expiredRuns, machine.status(uid).failedRuns], [2, 0]);
  });

test('a run whose next attempt would be too late expires at once, and frees its keys', () => {
  const { machine, enqueue, assign, hasExpired } = queue();
  const id = enqueue({ ...EXPIRES, key: 'k', concurrencyKey: 'ann' });
  const behind = enqueue({ concurrencyKey: 'ann' });
  assign(id);

  machine.finish(`${id}-0-1`, 'failed', { reason: 'snoozed', excuse: 'snooze', retryInMs: MINUTE_MS });

  checkState(machine);
  assert.deepEqual([hasExpired(id), machine.run(behind)?.on], [true, 'slot']);
  assert.notEqual(enqueue({ key: 'k' }), id);
});

test('a retry before the end of expires_in starts despite start_within, and may finish after that end', () => {
  const { machine, enqueue, advance, assign } = queue({ retries: 1 });
  const expiryMs = machine.nowMs + HOUR_MS;
  const id = enqueue({ ...WITHIN, expiresInMs: HOUR_MS });
  assign(id);
  advance(2 * MINUTE_MS);
  machine.finish(`${id}-0-1`, 'failed');
  advance(MINUTE_MS);

  assign(id, 0);

  assert.equal(attemptOrder(machine.state, `${id}-0-2`)?.startByMs, expiryMs);
  advance(2 * HOUR_MS);
  machine.finish(`${id}-0-2`, 'succeeded');
  assert.equal(machine.run(id)?.state, 'succeeded');
});

test('a late retry is not assigned, even before its timer has fired', () => {
  const { machine, enqueue, advance, assign, hasExpired } = queue({ retries: 1 });
  const id = enqueue(EXPIRES);
  assign(id);
  machine.finish(`${id}-0-1`, 'failed');
  advance(10 * SECOND_MS);
  machine.nowMs += MINUTE_MS;

  assign(id, 0);

  assert.deepEqual([hasExpired(id), machine.openAttempts()], [true, []]);
});

test('the last attempt of a run with expires_in fails it as usual', () => {
  const { machine, uid, enqueue, advance, assign } = queue();
  const id = enqueue(EXPIRES);
  assign(id);
  advance(HOUR_MS);

  machine.finish(`${id}-0-1`, 'failed');

  assert.deepEqual([machine.run(id)?.state, machine.status(uid).failedRuns], ['failed', 1]);
});

test('on several nodes, expires_in fails the nodes whose retries are too late', () => {
  const shell = { executor: 'shell', executorConfig: { command: 'cat' }, targets: 'all', retries: 1 } as const;
  const { machine, enqueue, advance } = queue(shell);
  for (const node of ['a', 'b', 'c']) machine.node(node);
  const id = enqueue(EXPIRES);
  machine.finish(`${id}-0-1`, 'failed');
  advance(MINUTE_MS);

  machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run: id, ordinal: 0 }] });
  machine.finish(`${id}-1-1`, 'failed');
  machine.finish(`${id}-2-1`, 'succeeded');

  checkState(machine);
  assert.deepEqual([machine.run(id)?.state, machine.run(id)?.attempts], ['partially-failed', 1]);
});

test('a clock jump that is called off during an attempt does not extend expires_in', () => {
  const { machine, enqueue, advance, assign, hasExpired } = queue({ retries: 1 });
  const apply = machine.apply.bind(machine);
  machine.apply = (command) => apply({ ...command, pendingJumpMs: 2 * HOUR_MS });
  const id = enqueue({ expiresInMs: HOUR_MS });
  machine.apply = apply;
  assign(id);

  for (let passedMs = 0; passedMs < HOUR_MS; passedMs += 10 * SECOND_MS) advance(10 * SECOND_MS);
  machine.finish(`${id}-0-1`, 'failed');

  assert.equal(hasExpired(id), true);
});

test('postponing a run or making it due now moves its expiry, and an update moves it only with an expiry', () => {
  for (const [terms, remainingMs] of [
    [{ onSameKey: 'postpone', delayMs: HOUR_MS }, HOUR_MS + MINUTE_MS],
    [{ onSameKey: 'update', priority: 1 }, 10 * SECOND_MS],
    [{ onSameKey: 'update', startWithinMs: 30 * SECOND_MS }, 30 * SECOND_MS],
    [{ onSameKey: 'update', expiresInMs: 30 * SECOND_MS }, 30 * SECOND_MS],
    [{ onSameKey: 'keep', startWithinMs: 30 * SECOND_MS }, 10 * SECOND_MS],
  ] as const) {
    const { enqueue, advance, expectExpiryIn } = queue();
    const id = enqueue({ ...WITHIN, key: 'k', delayMs: SECOND_MS });
    advance(51 * SECOND_MS);

    assert.equal(enqueue({ key: 'k', ...terms }), id);

    expectExpiryIn(id, remainingMs);
  }
  const { machine, enqueue, expectExpiryIn } = queue();
  const id = enqueue({ ...WITHIN, delayMs: HOUR_MS });
  machine.submit({ type: 'promote-runs', name: 'job', run: id });
  expectExpiryIn(id, MINUTE_MS);
});

test("the job's start_within applies too, and makes a kept failure if it passes first", () => {
  const { machine, uid, enqueue, hasExpired } = queue({ startWithinMs: MINUTE_MS });
  const ids = [enqueue({ startWithinMs: HOUR_MS }), enqueue(WITHIN)];
  machine.nowMs += MINUTE_MS;

  machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: ids.map((run) => ({ run, ordinal: null })) });

  assert.deepEqual([ids.map(hasExpired), machine.status(uid).failedRuns], [[false, true], 1]);
});

test('a run that was enqueued during a pending clock jump can start after it, before its timer has fired', () => {
  const { machine, enqueue, assign } = queue();
  const apply = machine.apply.bind(machine);
  machine.apply = (command) => apply({ ...command, pendingJumpMs: 2 * HOUR_MS });
  const id = enqueue({ startWithinMs: HOUR_MS });
  machine.apply = apply;

  machine.nowMs += 2 * HOUR_MS + MINUTE_MS;
  assign(id);

  assert.equal(machine.run(id)?.state, 'running');
});
