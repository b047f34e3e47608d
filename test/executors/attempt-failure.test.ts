import assert from 'node:assert/strict';
import { test } from 'node:test';
import { failWork, snoozeWork } from '../../src/executors/attempt-failure.ts';
import { REASON_CHARACTERS_MAX } from '../../src/jobs/execution.ts';

test('work that fails has its own words as the reason, cut to what a run keeps, or `failed` if it has none', () => {
  const long = 'x'.repeat(REASON_CHARACTERS_MAX + 1);

  assert.throws(() => failWork(' no rows\n'), { name: 'AttemptFailure', reason: 'no rows', how: 'failed' });
  assert.throws(() => failWork(long), { reason: long.slice(1), message: long });
  assert.throws(() => failWork(' '), { reason: 'failed' });
});

test('work that fails can say when it is tried again, or that it is not', () => {
  assert.throws(() => failWork('busy'), { retryInMs: undefined });
  assert.throws(() => failWork('busy', { retry: '5m' }), { retryInMs: 300_000 });
  assert.throws(() => failWork('gone', { retry: false }), { retryInMs: null });
  assert.throws(() => failWork('busy', { retry: 'soon' }), { name: 'TypeError', message: /retry must be false, or a/ });
});

test('a delay can be a number of milliseconds', () => {
  assert.throws(() => failWork('busy', { retry: 1_500 }), { retryInMs: 1_500 });
  assert.throws(() => snoozeWork(0), { how: 'snoozed', retryInMs: 0 });
  assert.throws(() => snoozeWork(Number.POSITIVE_INFINITY), { retryInMs: 86_400_000 });
  for (const wrong of [-1, Number.NaN]) assert.throws(() => snoozeWork(wrong), TypeError);
});
