import assert from 'node:assert/strict';
import { test } from 'node:test';
import { skippedTimes, triggersText } from '../../../web/format/text.ts';

test('a time skipped by DST is shown with the clock change', () => {
  const time = { local: '2027-03-28T02:30:00', utc: '2027-03-28T01:00:00Z', clock_change: 'from 02:00 to 03:00' };

  assert.equal(
    skippedTimes({ left_out: [{ ...time, count: 1 }] }),
    ' 2027-03-28 02:30 is skipped: the clocks change from 02:00 to 03:00.',
  );
  assert.equal(skippedTimes({ left_out: [] }), '');
});

test('a job that events start is not described as only on demand', () => {
  const textOf = (fields: object): string => triggersText('only on demand', { schedule: '@manually', ...fields });

  assert.equal(textOf({}), 'Only on demand');
  assert.equal(textOf({ nats_stream: 'ORDERS', nats_subjects: ['a.>'] }), 'On messages in the stream ORDERS');
  assert.equal(textOf({ nats_subjects: ['a.>'] }), 'On NATS messages to a.>');
  assert.equal(triggersText('hourly', { schedule: '@hourly', webhook: '/h' }), 'Hourly, and on webhook deliveries');
});
