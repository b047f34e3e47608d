/** Runs that a restore or recovery ends are kept failures, whatever their job's retention settings. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../../../src/jobs/job.ts';
import type { RunOverrides } from '../../../../src/jobs/run.ts';
import type { EnqueueOptions } from '../../../../src/jobs/runs/enqueue-options.ts';
import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import type { FailureAction } from '../../../../src/scheduler/state/model/intent.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';

const DAY_MS = 24 * 60 * MINUTE_MS;
const PAYLOAD = { payload: '1', acceptedFor: 'shell' };

function setup(job: Partial<Job>) {
  const machine = new Machine();
  const { state } = machine;
  const node = machine.node('n1', { knownLevel: KNOWN_LEVEL, slots: 100 });
  const uid = machine.put({ timezone: 'Asia/Tokyo', ...job });
  const enqueue = (length: number, change: RunOverrides, terms: EnqueueOptions = {}): string[] =>
    Array.from({ length }, () => {
      const prepared = machine.completed({ type: 'run-job', name: 'job', terms, change });
      assert.ok(prepared.type === 'command' && prepared.command.type === 'run-job');
      const events = machine.apply({ ...prepared.command, targets: [] });
      const result = events.find((event) => event.type === 'answered')?.result;
      assert.ok(result?.type === 'run');
      return result.run.id;
    });
  const start = (runs: string[]): string[] => {
    const items = runs.map((run) => ({ run, ordinal: null, targets: [node] }));
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items });
    return runs;
  };
  const fail = (length: number): void => {
    for (const run of start(enqueue(length, PAYLOAD))) machine.finish(`${run}-0-1`, 'failed');
  };
  const advance = (ms: number): void => {
    machine.nowMs += ms;
    for (let ids = machine.dueTimerIds(); ids.length > 0; ids = machine.dueTimerIds())
      machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids });
    checkState(machine);
  };
  /** Applies the leader's commands at the end of a restore. */
  const restore = (waiting: readonly string[], running: readonly string[] = []): void => {
    machine.nowMs += MINUTE_MS;
    const { nowMs } = machine;
    state.meta = { ...state.meta, restoring: { backup: 'b', after: '', rows: 0, isComplete: true } };
    for (const run of running) machine.finish(`${run}-0-1`, 'lost', { reason: 'restored', reasonCode: 'restored' });
    machine.apply({ type: 'expire', nowMs, waits: waiting.map((run) => ({ run, ordinal: null })), isRestored: true });
    machine.apply({ type: 'end-restore', nowMs });
    advance(0);
  };
  const settle = (action: FailureAction, runs: readonly string[]): readonly string[] => {
    const result = machine.submit({ type: 'settle-failures', name: 'job', action, runs });
    assert.ok(result.type === 'settled');
    checkState(machine);
    return result.outcomes.map(({ type }) => type);
  };
  const counts = () => {
    const { failedRuns: kept, droppedFailures: dropped, expiredFailures: expired } = machine.status(uid);
    return { kept, dropped, expired };
  };
  return { enqueue, start, fail, advance, restore, settle, counts };
}

for (const job of [{ keepRuns: 2 }, { keepRunsForMs: MINUTE_MS }, { keepFailures: 3 }, { keepFailuresForMs: 0 }])
  test(`running, waiting and overdue runs can be retried 13 days after a restore, despite ${Object.keys(job)}`, () => {
    const { enqueue, start, advance, restore, settle } = setup(job);
    const running = start(enqueue(10, PAYLOAD));
    const waiting = [...enqueue(10, PAYLOAD), ...enqueue(10, {})];
    const overdue = enqueue(10, PAYLOAD, { delayMs: 1_000 });

    restore(waiting, running);
    advance(13 * DAY_MS);

    assert.deepEqual(settle('retry', [...running, ...waiting, ...overdue]), Array(40).fill('retried'));
  });

test('other failures keep their own limits between interrupted runs, which expire after 14 days', () => {
  const { enqueue, fail, advance, restore, settle, counts } = setup({ keepFailures: 3, keepFailuresForMs: DAY_MS });
  fail(2);
  const waiting = enqueue(20, PAYLOAD);
  restore(waiting);
  assert.deepEqual(counts(), { kept: 22, dropped: 0, expired: 0 });

  fail(5);
  advance(0);
  assert.deepEqual(counts(), { kept: 23, dropped: 4, expired: 0 });
  settle('discard', waiting.slice(-2));
  advance(2 * DAY_MS);
  assert.deepEqual(counts(), { kept: 18, dropped: 4, expired: 3 });
  advance(12 * DAY_MS + MINUTE_MS);

  assert.deepEqual(counts(), { kept: 0, dropped: 4, expired: 21 });
});
