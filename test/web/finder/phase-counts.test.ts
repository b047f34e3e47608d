import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countText } from '../../../web/finder/phase-counts.ts';
import { verbsFor } from '../../../web/finder/verbs.ts';

test('a partial count is shown as a lower bound, and never as zero', () => {
  const groups = ['waiting', 'delayed', 'missed'].map((value) => ({ value, count: 600, failed_attempts: 0 }));
  const texts = (next: string | null) => ['', 'active', 'failed'].map((phase) => countText({ groups, next }, phase));

  assert.deepEqual(texts(null), ['1,800', '1,200', '0']);
  assert.deepEqual(texts('more'), ['1,800+', '1,200+', '']);
});

test('a bulk write is offered only if a selected run can be in a phase that it changes', () => {
  const verbs = (filter: string, ...present: readonly string[]) => verbsFor(filter, (one) => present.includes(one));

  assert.deepEqual(verbs('', 'succeeded', 'cancelled'), []);
  assert.deepEqual(verbs('active', 'waiting', 'failed'), ['cancel']);
  assert.deepEqual(verbs('', 'delayed', 'failed'), ['cancel', 'now', 'retry', 'discard']);
  assert.deepEqual(verbs('cancelled', 'cancelled'), ['retry']);
  assert.deepEqual(verbs('owed', 'cancelled'), ['retry', 'discard']);
});
