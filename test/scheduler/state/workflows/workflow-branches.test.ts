/**
 * Workflow steps that run more than once, because of `after_any` or a retry. `graph` maps each job to its parents, and
 * `DIAMOND` is a → (b, c) → d.
 */
import assert from 'node:assert/strict';
import { STEP_HISTORY_MAX } from '../../../../src/jobs/workflows/workflow.ts';
import { test } from '../../../helpers/slow.ts';
import { DIAMOND, graph, HOUR_MS, parentRuns } from '../../workflow-graph.ts';

type Jobs = Parameters<typeof graph>[0];

/** `d` has two active runs: after `b`, and after `c`. */
function startedTwice(extraJobs: Jobs = {}) {
  const jobs = graph({ ...DIAMOND, d: { after: ['b', 'c'], afterAny: true }, ...extraJobs });
  const id = jobs.start('a');
  const [, b, c] = [jobs.end('a'), jobs.end('b'), jobs.end('c')];
  return { ...jobs, id, b, c };
}

/** `c` has failed and is being retried, while its on-failure job `alarm` is still active. */
function retriedDuringAlarm() {
  const jobs = graph({ ...DIAMOND, alarm: 'c failed', page: 'alarm' });
  const id = jobs.start('a');
  const [, b, c] = [jobs.end('a'), jobs.end('b'), jobs.end('c', 'failed')];
  const other = jobs.start('a');
  for (const job of ['a', 'b']) jobs.end(job);
  jobs.end('c', 'failed');
  jobs.end('alarm', 'failed', other);
  jobs.submit({ type: 'settle-failures', name: 'c', action: 'replay', runs: [c.id] });
  return { ...jobs, id, b };
}

test('each run of an `after_any` job starts a separate branch, and downstream joins do not mix runs from different branches', () => {
  const { id, end, active, view } = startedTwice({ e: 'd', f: 'd', g: 'e, f' });
  for (const job of ['d', 'd']) end(job);

  const [e1, f2] = [end('e'), end('f', 'succeeded', active('f')[1]?.id)];
  assert.deepEqual(active('g'), []);
  const [f1, e2] = [end('f'), end('e')];

  assert.deepEqual(active('g', id).map(parentRuns), [[e1.id, f1.id].sort(), [e2.id, f2.id].sort()]);
  assert.deepEqual([end('g') && view(id).state, end('g') && view(id).state], ['running', 'succeeded']);
});

test('a job that depends on an `after_any` job and on another job runs once, in whatever order they end', () => {
  for (const order of ['xdd', 'dxd', 'ddx']) {
    const { id, end, view, steps } = startedTwice({ x: 'a', e: 'd, x' });

    for (const job of `${order}e`) end(job);

    assert.deepEqual([view(id).state, steps(id)['e']], ['succeeded', 'succeeded'], order);
  }
});

test('a second run of an `after_any` job can be joined with a later run of an independent parent, but its workflow run does not wait', () => {
  const { id, start, end, view, active } = startedTwice({ y: '', e: 'd, y' });
  start('y');
  for (const job of 'yde') end(job);

  const d = end('d');
  assert.equal(view(id).state, 'succeeded');
  start('y');
  const y = end('y');

  assert.deepEqual(active('e').map(parentRuns), [[d.id, y.id].sort()]);
});

test('cancelling a workflow run stops every run of a step, and a retry repeats each run with its original parent run', () => {
  const { id, b, c, submit, active, view } = startedTwice({ deploy: 'd' });

  submit({ type: 'cancel-workflow', workflow: id });
  assert.deepEqual([active('d'), active('deploy'), view(id).state], [[], [], 'cancelled']);
  submit({ type: 'retry-workflow', workflow: id });

  assert.deepEqual(active('d', id).flatMap(parentRuns).sort(), [b.id, c.id].sort());
});

test('a workflow step with several runs fails if one run fails, and a retry repeats only the failed run', () => {
  const { id, c, end, submit, step, view, machine } = startedTwice();
  const [first, second] = [end('d'), end('d', 'failed')];
  assert.deepEqual([view(id).state, step(id, 'd')?.run], ['failed', second.id]);

  submit({ type: 'retry-workflow', workflow: id });
  const third = end('d');

  assert.deepEqual(
    [view(id).state, parentRuns(third), machine.run(second.id)?.retriedAs],
    ['succeeded', [c.id], third.id],
  );
  assert.deepEqual(
    step(id, 'd')?.history.map(({ run }) => run),
    [first.id, second.id, third.id],
  );
});

test('repeated retries run an after_any job once per parent, and keep a bounded history', { slow: true }, () => {
  const { id, end, submit, step, view, machine } = startedTwice();
  for (const job of 'dd') end(job, 'failed');

  for (let count = 0; count < STEP_HISTORY_MAX + 2; count += 1) {
    submit({ type: 'retry-workflow', workflow: id, from: 'a' });
    for (const job of count % 2 === 0 ? 'acbdd' : 'abcdd') end(job);
    assert.equal(view(id).state, 'succeeded');
  }

  const rows = [...machine.rows().values()].filter((row) => row.type === 'step');
  const longest = Math.max(...rows.map(({ earlier = [] }) => earlier.length));
  assert.deepEqual([rows.length, longest, step(id, 'd')?.history.length], [6, STEP_HISTORY_MAX, STEP_HISTORY_MAX]);
});

test('a step retried while its on-failure job is running is joined with its sibling in the same workflow run, and the on-failure job continues', () => {
  const { id, b, end, view, step } = retriedDuringAlarm();

  const [c, d] = [end('c'), end('d')];
  assert.deepEqual([parentRuns(d), view(id).state], [[b.id, c.id].sort(), 'running']);
  const alarm = end('alarm');
  end('page', 'failed', id);

  assert.equal(view(id).state, 'succeeded');
  assert.deepEqual([step(id, 'alarm')?.reason, step(id, 'alarm')?.history[0]?.run], ['not-needed', alarm.id]);
});

test('a step that fails again starts its on-failure job again, and cancelling the workflow run stops both runs of that job', () => {
  const { id, end, active, submit } = retriedDuringAlarm();

  end('c', 'failed');
  assert.equal(active('alarm', id).length, 2);
  submit({ type: 'cancel-workflow', workflow: id });

  assert.deepEqual([active('alarm'), active('page')], [[], []]);
});

test('a replayed run of an on-failure job belongs to the original workflow run, even if its parent has since succeeded', () => {
  const { start, end, submit, view } = graph({ a: '', alarm: 'a failed' });
  const id = start('a');
  const [, alarm] = [end('a', 'failed'), end('alarm', 'failed')];
  submit({ type: 'retry-workflow', workflow: id });
  end('a');

  submit({ type: 'settle-failures', name: 'alarm', action: 'replay', runs: [alarm.id] });

  assert.deepEqual([view(id).state, end('alarm').workflow?.id, view(id).state], ['running', id, 'succeeded']);
});

test('a replayed run keeps its logical time even if the workflow run is no longer retained', () => {
  const { start, end, submit, advance } = graph({ a: { keepRuns: 1 }, b: 'a' });
  const [first] = [1, 2].map(() => start('a') && end('a') && end('b', 'failed'));
  advance(2 * HOUR_MS);
  assert.ok(first);

  submit({ type: 'settle-failures', name: 'b', action: 'replay', runs: [first.id] });

  const { workflow } = end('b');
  assert.deepEqual([workflow?.id === first.workflow?.id, workflow?.logicalMs], [false, first.workflow?.logicalMs]);
});

test('replaying a failed run is rejected until the failure has been propagated to its child jobs', () => {
  const children = Array.from({ length: 50 }, (_, index) => [`child-${index}`, 'a']);
  const { start, active, machine, check } = graph({ a: '', ...Object.fromEntries(children) });
  const id = start('a');
  const run = active('a')[0]?.id as string;
  machine.finish(`${run}-0-1`, 'failed');
  const replay = () => machine.submit({ type: 'settle-failures', name: 'a', action: 'replay', runs: [run] });

  const earlyReplay = replay();
  check();
  replay();

  assert.deepEqual([earlyReplay.type === 'refused' && earlyReplay.code, active('a', id).length], ['overloaded', 1]);
});
