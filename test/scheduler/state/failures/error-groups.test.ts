import assert from 'node:assert/strict';
import type { Finish } from '../../../../src/jobs/execution.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import { DEFAULT_RETRY } from '../../../../src/jobs/runs/retry.ts';
import { errorGroupOf, groupsOf, MESSAGES_MAX } from '../../../../src/scheduler/state/failures/error-groups.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import type { RowSource } from '../../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { findRun } from '../../../../src/scheduler/state/model/run-lookup.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, makeFinish } from '../../machine.ts';

function setup(changes: Partial<Job> = {}, featureLevel = KNOWN_LEVEL) {
  const machine = new Machine();
  machine.state.meta = { ...machine.state.meta, featureLevel };
  const upgrade = () =>
    machine.apply({ type: 'raise-level', nowMs: machine.nowMs, level: KNOWN_LEVEL, version: '0.18.0' });
  const node = machine.node('n1', { knownLevel: KNOWN_LEVEL });
  const uid = machine.put(changes);
  const start = (): string => {
    const result = machine.submit({ type: 'run-job', name: 'job', change: { payload: '1', acceptedFor: 'shell' } });
    assert.ok(result.type === 'run');
    const { id: run } = result.run;
    if (machine.run(run)?.state === 'pending')
      machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });
    return run;
  };
  const fail = (outputTail: string, more: Partial<Finish> = {}): string => {
    const run = start();
    machine.finish(`${run}-0-1`, 'failed', { exitCode: 1, outputTail, ...more });
    return run;
  };
  const groups = () => groupsOf(machine.state, uid);
  const summary = () => groups().map(({ error, count, messages = {} }) => [error, count, Object.keys(messages).length]);
  const row = (run: string) => findRun(machine.state, run) ?? assert.fail();
  return { machine, upgrade, start, fail, groups, summary, row };
}

test('a thousand failures that differ only in an ID are one group, which counts a bounded number of messages', {
  slow: true,
}, () => {
  const { machine, fail, summary } = setup();

  for (let order = 0; order < 1_000; order += 1) fail(`Error: order ${order}: code "stolen_card"`);
  fail('Error: order 7: code "processing_error"');

  assert.deepEqual(summary(), [
    ['exit code 1: Error: order <n>: code "stolen_card"', 1_000, MESSAGES_MAX],
    ['exit code 1: Error: order <n>: code "processing_error"', 1, 1],
  ]);
  checkState(machine);
});

test('a message is counted until its last failure has left the group', () => {
  const { machine, fail, summary } = setup();
  const runs = ['no user 1', 'no user 1', 'no user 2', 'no user 3'].map((output) => fail(output));

  const counts = runs.slice(0, 3).map((run) => {
    machine.submit({ type: 'settle-failures', name: 'job', action: 'discard', runs: [run] });
    checkState(machine);
    return summary()[0]?.[2];
  });

  assert.deepEqual(counts, [3, 2, 1]);
});

test('`apply` and readers take the recorded error, and never the output', () => {
  const { machine, start, fail, summary, row } = setup();

  const run = fail('Error: from the output', { error: 'a later rule: 7', fingerprint: 'a later rule' });
  const unrecorded = makeFinish(`${start()}-0-1`, 'failed', { exitCode: 2, outputTail: 'Error: from the output' });
  machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: [unrecorded] });

  assert.deepEqual(summary(), [
    ['a later rule', 1, 1],
    ['exit code 2', 1, 1],
  ]);
  assert.equal(errorGroupOf(machine.state, row(run)).error, 'a later rule: 7');
});

test('a snoozed attempt has no error', () => {
  const { machine, fail, row } = setup();

  const run = fail('', { reason: 'snoozed', excuse: 'snooze', retryInMs: MINUTE_MS });

  assert.equal(row(run).attempt?.fingerprint, undefined);
  assert.equal(errorGroupOf(machine.state, row(run)).pattern, 'was snoozed');
});

test('groups from level 17 keep their IDs and errors, and take new failures that have their pattern', () => {
  const { machine, upgrade, fail, groups, summary, row } = setup({}, OLDEST_LEVEL);
  const [stolen = ''] = ['code "stolen_card"', 'code "processing_error"', 'no user 1'].map((output) => fail(output));
  const before = groups();

  upgrade();
  for (const output of ['no user 2', 'code "stolen_card"']) fail(output);

  assert.ok(before.every((group) => !('messages' in group)) && !('fingerprint' in (row(stolen).attempt ?? {})));
  assert.deepEqual(summary(), [
    ['exit code 1: code <text>', 2, 0],
    ['exit code 1: no user <n>', 2, 1],
    ['exit code 1: code "stolen_card"', 1, 1],
  ]);
  assert.deepEqual([groups()[0]?.id, groups()[1]?.id], [before[0]?.id, before[1]?.id]);
  const { group, error } = errorGroupOf(machine.state, row(stolen));
  assert.deepEqual([group, error], [before[0]?.id, 'exit code 1: code "stolen_card"']);
  checkState(machine);
});

test('a run that has been in backoff since level 17 can be started by the group that readers show', () => {
  const { machine, upgrade, fail, row } = setup(
    { retries: 1, retry: { ...DEFAULT_RETRY, delayMs: MINUTE_MS } },
    OLDEST_LEVEL,
  );
  const run = fail('no user 1');
  machine.nowMs += 1;
  upgrade();

  // A reader finds `meta` among the stored rows, where a state that has not been flushed lacks it.
  const reader: Pick<RowSource, 'get'> = {
    get: (key) => (key === keys.meta ? (machine.state.meta as never) : machine.state.get(key)),
  };
  const { group, error } = errorGroupOf(reader, row(run));
  const result = machine.submit({ type: 'promote-runs', name: 'job', group });

  assert.equal(error, 'exit code 1: no user 1');
  assert.ok(result.type === 'promoted' && result.runs === 1, JSON.stringify(result));
});
