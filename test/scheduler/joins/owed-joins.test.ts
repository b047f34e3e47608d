/** The cases of rule 5 that the model has no events for. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import { DAY_MS, DIAMOND, graph, HOUR_MS } from '../workflow-graph.ts';

for (const [change, edits, state] of [
  ['gains a parent', { e: 'a', d: 'b, c, e' }, 'incomplete'],
  ['gets only new parents', { e: 'a', f: 'a', d: 'e, f' }, 'incomplete'],
  ['gains a grandparent', { e: 'a', b: 'e' }, 'incomplete'],
  ['gains a parent and is disabled', { e: 'a', d: { after: ['b', 'c', 'e'], disabled: true } }, 'succeeded'],
  ['has a disabled parent', { b: { after: ['a'], disabled: true } }, 'succeeded'],
  ['moves to other workflows', { x: '', y: '', d: 'x, y' }, 'succeeded'],
] as const)
  test(`a workflow run whose join ${change} before a retry ends as ${state}`, () => {
    const { start, end, put, submit, active, advance, view } = graph(DIAMOND);
    const id = start('a');
    for (const name of ['a', 'b', 'c']) end(name, name === 'b' ? 'failed' : 'succeeded');

    for (const [name, job] of Object.entries(edits)) put(name, job);
    submit({ type: 'retry-workflow', workflow: id });
    if (active('b').length > 0) end('b');
    advance(7 * DAY_MS);

    assert.deepEqual([view(id).state, active('d')], [state, []]);
  });

test('a rerun of only a paused parent leaves the join owed until the next retry', () => {
  const { start, end, submit, view, step } = graph(DIAMOND);
  const of = { type: 'job', name: 'b' } as const;
  submit({ type: 'set-pause', of, pause: { untilMs: null, reason: '' } });
  const id = start('a');
  end('a');
  submit({ type: 'set-pause', of, pause: null });
  end('c');
  assert.equal(step(id, 'd')?.isOwed, undefined);

  submit({ type: 'retry-workflow', workflow: id, from: 'b', isAlone: true });
  end('b');

  assert.equal(view(id).state, 'incomplete');
  submit({ type: 'retry-workflow', workflow: id });
  end('d');
  assert.equal(view(id).state, 'succeeded');
});

test('a workflow run does not succeed by waiting in vain for the rest of its cycle', () => {
  const { start, end, advance, view } = graph({ x: '', y: '', b: 'x, y', c: 'x', d: 'b, c' });
  start('x');
  const id = start('y');
  for (const name of ['x', 'y', 'b', 'c']) end(name, name === 'c' ? 'failed' : 'succeeded');

  advance(7 * DAY_MS);

  assert.equal(view(id).state, 'incomplete');
});

test('after `after_timeout`, a run of the missing parent and a retry start the join', () => {
  const d = { after: ['x', 'y'], afterTimeoutMs: HOUR_MS };
  const { start, end, advance, submit, view } = graph({ x: '', y: '', d });
  const id = start('x');
  end('x');
  advance(HOUR_MS);

  start('y');
  end('y');
  submit({ type: 'retry-workflow', workflow: id });
  end('d');

  assert.equal(view(id).state, 'succeeded');
});

test('a join is missed at the deadline of the wait that it has replaced', () => {
  const d = { after: ['x', 'y'], afterTimeoutMs: HOUR_MS, concurrency: 'forbid' } as const;
  const { start, end, advance, step } = graph({ x: '', y: '', d });

  const ids = ['x', 'y', 'x', 'y', 'x', 'x'].map((name) => {
    const id = start(name);
    end(name);
    advance(0.6 * HOUR_MS);
    return id;
  });

  assert.deepEqual([step(ids[5] ?? '', 'd')?.state, step(ids[3] ?? '', 'd')?.isOwed], ['missed', true]);
});

for (const remedy of ['the missing parent runs', 'a newer run takes over', 'it is marked'])
  test(`a join that has waited a week for an independent parent is owed until ${remedy}`, () => {
    const { machine, uid, start, end, advance, submit, view, active } = graph({ x: '', y: '', d: 'x, y' });
    const id = start('x');
    const outcome = () => [view(id).state, statusRow(machine.state, uid('x')).owedJoins?.length ?? 0];
    end('x');
    advance(7 * DAY_MS);
    assert.deepEqual(outcome(), ['incomplete', 1]);

    const parent = remedy === 'the missing parent runs' ? 'y' : 'x';
    if (remedy === 'it is marked') submit({ type: 'mark-step', workflow: id, step: 'd', as: 'skipped', reason: '' });
    else {
      start(parent);
      end(parent);
    }

    assert.deepEqual([...outcome(), active('d').length], ['succeeded', 0, parent === 'y' ? 1 : 0]);
  });
