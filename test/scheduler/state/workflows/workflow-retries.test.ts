/** Retrying and cancelling workflow runs. `graph` maps each job to its parents, and `DIAMOND` is a → (b, c) → d. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findWorkflow } from '../../../../src/scheduler/state/model/workflow-views.ts';
import { NOON_MS } from '../../machine.ts';
import { DAY_MS, DIAMOND, graph, HOUR_MS, parentRuns } from '../../workflow-graph.ts';

/** A run of the workflow a → (b, c) → d → e, in which `b` has failed. */
function failedWorkflow(extraJobs: Parameters<typeof graph>[0] = {}) {
  const jobs = graph({ ...DIAMOND, e: 'd', ...extraJobs });
  const id = jobs.start('a');
  const [a, b, c] = [jobs.end('a'), jobs.end('b', 'failed'), jobs.end('c')];
  return { ...jobs, id, a, b, c };
}

test('a workflow retry reruns the failed job and its descendants with the original logical time and parent runs', () => {
  const { id, a, b, c, advance, submit, end, view, machine } = failedWorkflow();
  advance(DAY_MS);

  const result = submit({ type: 'retry-workflow', workflow: id });
  const [retried, d] = [end('b'), end('d'), end('e')];

  assert.deepEqual(result, { type: 'workflow', workflow: id, job: 'a', steps: 3 });
  assert.deepEqual([parentRuns(retried), parentRuns(d)], [[a.id], [retried.id, c.id].sort()]);
  assert.deepEqual([d.workflow?.logicalMs, view(id).state, view(id).retries], [NOON_MS, 'succeeded', 1]);
  assert.equal(machine.run(b.id)?.retriedAs, retried.id);
});

test("a workflow retry from the root job keeps the root's payload, and no join uses a run from before the retry", () => {
  const { start, end, submit, active } = graph(DIAMOND);
  const change = { executor: 'shell', executorConfig: { payload: '31' } };
  const id = start('a', { change });
  for (const job of ['a', 'b', 'c', 'd']) end(job);

  submit({ type: 'retry-workflow', workflow: id, from: 'a' });
  const [a, b] = [end('a'), end('b')];
  assert.deepEqual(active('d'), []);
  const c = end('c');

  assert.deepEqual([a.change, a.workflow?.id], [change, id]);
  assert.deepEqual(active('d').map(parentRuns), [[b.id, c.id].sort()]);
});

test('retrying a workflow run whose root job was missed runs that job for the missed scheduled time', () => {
  const { advance, fire, active, submit } = graph({ a: { schedule: '0 0 * * * *', catchUp: 'none' }, m: 'a missed' });
  advance(1.5 * HOUR_MS);
  fire('a');
  const workflow = active('m')[0]?.workflow?.id as string;
  submit({ type: 'cancel-workflow', workflow });

  submit({ type: 'retry-workflow', workflow });

  assert.deepEqual(
    active('a', workflow).map((run) => run.scheduledAtMs),
    [NOON_MS + HOUR_MS],
  );
});

test('a workflow retry is refused while a job that it would reset is running, or if there is nothing to retry', () => {
  const { id, submit, end } = failedWorkflow({ alarm: 'b failed' });
  const refusal = (from?: string) => {
    const result = submit({ type: 'retry-workflow', workflow: id, ...(from === undefined ? {} : { from }) });
    return result.type === 'refused' ? result.message : '';
  };

  assert.match(refusal(), /job 'alarm' has not finished/);
  assert.match(refusal('nobody'), /has not reached a job 'nobody'/);
  end('alarm');
  assert.equal(refusal(), '');
  for (const job of ['b', 'd', 'e']) end(job);
  assert.match(refusal(), /no job of workflow run .* has failed/);
});

test("replaying a step's run continues its workflow run, and keeps its parents", () => {
  const { id, a, b, c, submit, end } = failedWorkflow();

  submit({ type: 'settle-failures', name: 'b', action: 'replay', runs: [b.id] });
  const [retried, d] = [end('b'), end('d')];

  assert.deepEqual([parentRuns(retried), parentRuns(d), d.workflow?.id], [[a.id], [retried.id, c.id].sort(), id]);
});

test('a replayed run stays in its workflow run even if a descendant is still running', () => {
  const { id, b, c, submit, end, advance } = failedWorkflow({ alarm: 'b failed' });
  advance(HOUR_MS);

  submit({ type: 'settle-failures', name: 'b', action: 'replay', runs: [b.id] });
  const [retried, d] = [end('b'), end('d')];

  assert.equal(d.workflow?.id, id);
  assert.deepEqual([parentRuns(d), d.workflow?.logicalMs], [[retried.id, c.id].sort(), NOON_MS]);
});

test('retrying one parent of an `after_any` job does not repeat the run that the other parent triggered', () => {
  const { start, end, submit, active } = graph({ ...DIAMOND, d: { after: ['b failed', 'c failed'], afterAny: true } });
  const id = start('a');
  end('a');
  for (const job of ['b', 'c']) end(job, 'failed');
  for (const job of ['d', 'd']) end(job);

  submit({ type: 'retry-workflow', workflow: id, from: 'b' });
  end('b');

  assert.deepEqual(active('d'), []);
});

test('cancelling a workflow run stops its active runs and cancels every descendant, and the workflow run can then be retried', () => {
  const { start, end, submit, steps, view, active } = graph({ ...DIAMOND, e: 'd', cleanup: 'd ended' });
  const [id, other] = [start('a'), start('a')];
  for (const job of ['a', 'a', 'b']) end(job);

  submit({ type: 'cancel-workflow', workflow: id });

  const cancelled = { c: 'cancelled', d: 'cancelled', e: 'cancelled', cleanup: 'cancelled' };
  assert.deepEqual([steps(id), view(id).state], [{ a: 'succeeded', b: 'succeeded', ...cancelled }, 'cancelled']);
  assert.equal(active('c', other).length, 1);
  submit({ type: 'retry-workflow', workflow: id });
  for (const job of ['c', 'd', 'e', 'cleanup']) end(job, 'succeeded', id);
  assert.equal(view(id).state, 'succeeded');
});

test('a parent run from a cancelled workflow run is not paired with a later run of another parent', () => {
  const { start, end, submit, active } = graph({ x: '', y: '', d: 'x, y' });
  const id = start('x');
  end('x');

  submit({ type: 'cancel-workflow', workflow: id });
  start('y');
  end('y');

  assert.deepEqual(active('d'), []);
});

test('cancelling and retrying a workflow run applies to all its jobs, even if they do not fit in one log entry', () => {
  const children = Array.from({ length: 130 }, (_, index) => [`child-${index}`, 'a']);
  const { start, end, submit, view } = graph({ a: '', ...Object.fromEntries(children) });
  const id = start('a');
  end('a');

  submit({ type: 'cancel-workflow', workflow: id });
  assert.equal(view(id).counts.cancelled, 130);
  submit({ type: 'retry-workflow', workflow: id });

  assert.equal(view(id).counts.active, 130);
});

test('a root job keeps `keep_runs` successful workflow runs, which do not evict a failed workflow run', () => {
  const { start, end, advance, machine } = graph({ a: { keepRuns: 2, keepResultsForMs: 0 }, b: 'a' });
  const ids = (['failed', 'succeeded', 'succeeded', 'succeeded', 'succeeded'] as const).map((outcome) => {
    const id = start('a');
    end('a');
    end('b', outcome);
    return id;
  });

  advance(HOUR_MS);

  const isRetained = ids.map((id) => findWorkflow(machine.state, id) !== undefined);
  assert.deepEqual(isRetained, [true, false, false, true, true]);
});

test('the workflow runs of a deleted root job are removed after an hour', () => {
  const { start, end, submit, advance, machine } = graph({ a: '', b: 'a' });
  start('a');
  for (const job of ['a', 'b']) end(job);

  for (const name of ['b', 'a']) submit({ type: 'delete-job', name });
  advance(2 * HOUR_MS);

  assert.deepEqual(
    [...machine.rows().keys()].filter((key) => /workflow|step|later|timers|trigger/.test(key)),
    [],
  );
});

test('a cancellation does not rewrite the workflow run for each finished step', (context) => {
  const alarms = Object.fromEntries(Array.from({ length: 50 }, (_, number) => [`alarm-${number}`, 'a failed']));
  const { start, end, submit, view, machine } = graph({ a: '', b: 'a', ...alarms });
  const id = start('a');
  end('a');
  const put = context.mock.method(machine.state, 'put');

  submit({ type: 'cancel-workflow', workflow: id });

  const writes = put.mock.calls.filter(({ arguments: [, row] }) => row.type === 'workflow').length;
  assert.ok(writes > 0 && writes < 10, `${writes} writes`);
  assert.equal(view(id).counts.unneeded, 50);
});
