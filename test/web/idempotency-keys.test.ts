import assert from 'node:assert/strict';
import { test } from 'node:test';
import { keyOf, markAnswered } from '../../web/api/idempotency-keys.ts';

test('an order whose answer was lost is recognised when it comes again', () => {
  const first = keyOf('/v1/jobs/report/run', 'run');
  markAnswered(keyOf('/v1/jobs/other/run', 'run'));

  assert.equal(keyOf('/v1/jobs/report/run', 'run').key, first.key);
});

test('disable, enable, disable is three orders, though the answer to the first was lost', () => {
  const first = keyOf('/v1/jobs/report/disable', 'disable');
  markAnswered(keyOf('/v1/jobs/report/enable', 'enable'));

  assert.notEqual(keyOf('/v1/jobs/report/disable', 'disable').key, first.key);
});

test('a second press right after the answer is no second order', () => {
  const first = keyOf('/v1/pause?all=true', 'pause');
  markAnswered(first);

  assert.equal(keyOf('/v1/pause?all=true', 'pause').key, first.key);
  markAnswered(keyOf('/v1/resume?all=true', 'resume'));
  assert.notEqual(keyOf('/v1/pause?all=true', 'pause').key, first.key);
});
