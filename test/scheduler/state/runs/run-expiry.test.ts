/** A run's own `start_within` in the state machine. No timer fires unless a test fires it, as under backpressure. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptOrder } from '../../../../src/dispatcher/orders.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import type { EnqueueOptions } from '../../../../src/jobs/runs/enqueue-options.ts';
import { workOfRun } from '../../../../src/scheduler/state/model/owed-work.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, SECOND_MS } from '../../machine.ts';

const HOUR_MS = 60 * MINUTE_MS;
const WITHIN = { startWithinMs: MINUTE_MS };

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
  return { machine, uid, enqueue, advance, assign, hasExpired, expectExpiryIn };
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

test('the manual retry of an expired run counts from its own due time', () => {
  const { machine, enqueue, advance, expectExpiryIn } = queue();
  const id = enqueue(WITHIN);
  advance(HOUR_MS);

  machine.submit({ type: 'settle-failures', name: 'job', action: 'replay', runs: [id] });

  expectExpiryIn(machine.run(id)?.retriedAs ?? assert.fail('the run was not retried'), MINUTE_MS);
});

test('postponing a run or making it due now moves its expiry, and an update moves it only with a start_within', () => {
  for (const [terms, remainingMs] of [
    [{ onSameKey: 'postpone', delayMs: HOUR_MS }, HOUR_MS + MINUTE_MS],
    [{ onSameKey: 'update', priority: 1 }, 10 * SECOND_MS],
    [{ onSameKey: 'update', startWithinMs: 30 * SECOND_MS }, 30 * SECOND_MS],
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
