/**
 * The cost of a log entry must stay bounded, however many targets, retries or children a job has. `wishes` are
 * notification subscriptions, and a `happening` is an event type.
 */
import assert from 'node:assert/strict';
import type { Command } from '../../../src/scheduler/state/model/command.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../helpers/slow.ts';
import { assertBounded } from '../count-rows.ts';
import { Machine, makeFinish, SECOND_MS } from '../machine.ts';

const TARGETS = 60;
const ATTEMPTS = 60;

/** A multi-node run whose targets have failed repeatedly, and are all on their last attempt. */
function setup(): { readonly machine: Machine; readonly run: string; readonly uid: string } {
  const machine = new Machine();
  const subscriptions = [{ happenings: ['started', 'failed', 'succeeded'], labels: {}, readers: 'people' }] as const;
  machine.apply({ type: 'note-wishes', nowMs: machine.nowMs, wishes: subscriptions });
  const nodes = Array.from({ length: TARGETS }, (_, index) => machine.node(`n${index}`));
  const uid = machine.put({ name: 'everywhere', retries: ATTEMPTS - 1, keepRuns: 1, keepResultsForMs: 0 });
  const response = machine.submit({ type: 'run-job', name: 'everywhere' });
  const run = response.type === 'run' ? response.run.id : '';
  for (let attempt = 1; attempt < ATTEMPTS; attempt += 1) {
    const finishes = nodes.map((_, ordinal) => makeFinish(`${run}-${ordinal}-${attempt}`, 'failed'));
    machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes });
    machine.nowMs += 31 * SECOND_MS;
    const items = nodes.map((node, ordinal) => ({ run, ordinal, targets: [node] }));
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items });
  }
  assert.equal(machine.run(run)?.attempts, ATTEMPTS);
  return { machine, run, uid };
}

test('finishing a run with thousands of attempts touches few rows, and reports the attempt that determined the outcome', {
  slow: true,
}, () => {
  const { machine, run } = setup();
  for (let ordinal = 0; ordinal < TARGETS - 1; ordinal += 1)
    machine.finish(`${run}-${ordinal}-${ATTEMPTS}`, ordinal === 40 ? 'failed' : 'succeeded', { exitCode: 7 });

  assertBounded(machine, 'finishing the last attempt', () =>
    machine.finish(`${run}-${TARGETS - 1}-${ATTEMPTS}`, 'succeeded', { exitCode: 0 }),
  );

  assert.equal(machine.run(run)?.state, 'partially-failed');
  const notifications = [...machine.rows().values()].flatMap((row) =>
    row.type === 'message' && row.about.type === 'news' ? [row.about] : [],
  );
  const [last] = notifications.filter(({ happening }) => happening === 'failed');
  assert.deepEqual([last?.run?.node, last?.run?.exitCode, last?.run?.attempts], ['n40', 7, ATTEMPTS]);
});

test('stopping a run with thousands of attempts touches a bounded number of rows', { slow: true }, () => {
  const { machine, run } = setup();
  machine.finish(`${run}-0-${ATTEMPTS}`, 'succeeded');

  assertBounded(machine, 'stopping the run', () => void machine.submit({ type: 'stop-run', run }));

  const stopped = machine.events.filter((event) => event.type === 'stopped');
  assert.equal(stopped.length, TARGETS - 1);
});

for (const outcome of ['succeeded', 'failed'] as const)
  test(`retention incrementally purges a run that ${outcome} after thousands of attempts`, { slow: true }, () => {
    const { machine, run, uid } = setup();
    const finishes = Array.from({ length: TARGETS }, (_, ordinal) =>
      makeFinish(`${run}-${ordinal}-${ATTEMPTS}`, outcome),
    );
    machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes });
    const runAgain = () => {
      const next = machine.submit({ type: 'run-job', name: 'everywhere' });
      const id = next.type === 'run' ? next.run.id : '';
      for (let ordinal = 0; ordinal < TARGETS; ordinal += 1)
        assertBounded(machine, 'finishing an attempt', () => machine.finish(`${id}-${ordinal}-1`, outcome));
    };
    machine.put({ name: 'everywhere', keepRuns: 1, keepResultsForMs: 0 });
    // The newest run is kept, and the newest older one that failed.
    runAgain();
    runAgain();

    const purge: Command = { type: 'purge', nowMs: machine.nowMs, uid };
    assert.ok(machine.state.has(keys.purge(uid)));
    while (machine.state.has(keys.purge(uid))) assertBounded(machine, 'a purge', () => void machine.apply(purge));

    const key = run.slice(run.lastIndexOf('-') + 1);
    assert.deepEqual(
      [...machine.rows().keys()].filter((row) => row.includes(`/${key}`)),
      [],
    );
  });

test('deleting a job while a large run is being purged does not rescan runs removed long ago', { slow: true }, () => {
  const machine = new Machine();
  const node = machine.node('n1');
  const uid = machine.put({ retries: 250, keepRuns: 1, keepResultsForMs: 0 });
  const startRun = () => {
    const response = machine.submit({ type: 'run-job', name: 'job' });
    return response.type === 'run' ? response.run.id : '';
  };
  for (let runs = 0; runs < 2_000; runs += 1) machine.finish(`${startRun()}-0-1`, 'succeeded');
  const large = startRun();
  for (let attempt = 1; attempt <= 250; attempt += 1) {
    machine.finish(`${large}-0-${attempt}`, 'failed');
    machine.nowMs += 31 * SECOND_MS;
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run: large, ordinal: 0, targets: [node] }] });
  }
  machine.finish(`${large}-0-251`, 'failed');
  machine.put({ keepRuns: 1, keepResultsForMs: 0 });
  for (let runs = 0; runs < 3; runs += 1) machine.finish(`${startRun()}-0-1`, 'failed');
  assert.ok(machine.state.has(keys.purge(uid)));

  machine.submit({ type: 'delete-job', name: 'job' });

  let purges = 0;
  for (; machine.state.has(keys.purge(uid)); purges += 1) machine.apply({ type: 'purge', nowMs: machine.nowMs, uid });
  assert.ok(purges <= 3, `${purges} entries`);
  assert.deepEqual(
    [...machine.rows().keys()].filter((row) => row.includes(uid)),
    [],
  );
});

test('skipping many scheduled times because of an overlap does not reread all attempts of the active run for each', () => {
  const machine = new Machine();
  const nodes = Array.from({ length: TARGETS }, (_, index) => machine.node(`n${index}`));
  const uid = machine.put({ schedule: '* * * * * *', concurrency: 'forbid', catchUp: 'all' });
  machine.nowMs += SECOND_MS;
  machine.fire(uid, nodes);
  machine.nowMs += 100 * SECOND_MS;

  assertBounded(machine, 'firing the job', () => machine.fire(uid));

  assert.equal(machine.fireHistory(uid).at(-1), 'skipped:overlap 100 12:00:02-12:01:41');
});

test('deleting a job does not look up the job, its payloads and its backfills again for each run', (context) => {
  const runs = 50;
  const machine = new Machine();
  machine.node('n1');
  const uid = machine.put();
  for (let count = 0; count < runs; count += 1) machine.submit({ type: 'run-job', name: 'job' });
  assert.equal(machine.status(uid).openRuns, runs);
  const spies = [context.mock.method(machine.state, 'get'), context.mock.method(machine.state, 'has')];

  machine.submit({ type: 'delete-job', name: 'job' });

  const jobKeys: string[] = [keys.job(uid), keys.payloads(uid), keys.backfills(uid)];
  const reads = spies
    .flatMap(({ mock }) => mock.calls.map((call) => call.arguments[0]))
    .filter((key) => jobKeys.includes(key));
  assert.ok(!machine.state.has(keys.purge(uid)));
  assert.ok(reads.length < runs, `${reads.length} reads`);
});
