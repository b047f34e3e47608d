import assert from 'node:assert/strict';
import { test } from 'node:test';
import { statusRow } from '../../../../src/scheduler/state/core/apply-context.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { DAY_MS, graph } from '../../workflow-graph.ts';

test('a delayed workflow run that is started early does not hide the outcome of the next workflow run', () => {
  const { machine, start, end, submit, uid } = graph({ a: '', b: 'a' });
  start('a', { terms: { delayMs: 30 * DAY_MS } });
  submit({ type: 'promote-runs', name: 'a' });
  end('a');
  end('b', 'failed');

  const next = start('a');
  end('a');
  end('b');

  const { latest } = machine.state.get(keys.workflows(uid('a'))) ?? {};
  assert.deepEqual([latest?.id, statusRow(machine.state, uid('b')).status], [next, 'success']);
});

test('a failure that was deleted with the history does not hide the success of a backfill', () => {
  const { machine, start, end, submit, uid } = graph({ a: '' });
  start('a');
  end('a', 'failed');
  submit({ type: 'forget-runs', name: 'a' });

  start('a', { scheduledAtMs: machine.nowMs - DAY_MS });
  end('a');

  assert.equal(statusRow(machine.state, uid('a')).status, 'success');
});
