import assert from 'node:assert/strict';
import { test } from 'node:test';
import { skippedTimes, triggersText, withLocalTimes } from '../../../web/format/text.ts';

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

test('the times in a sentence are replaced, whatever their precision and offset', () => {
  const text = "the job's pause lasts from 2020-01-06T09:00:00+01:00 to 2020-01-06T10:00:05.250Z, and that's all";

  assert.match(
    withLocalTimes(text, 'UTC'),
    /from Mon,? 6 Jan 2020, 08:00( UTC)? to Mon,? 6 Jan 2020, 10:00:05( UTC)?, and/,
  );
});

test('quoted input, impossible times, and times to copy are not replaced', () => {
  const at = '2020-01-06T09:00:00Z';
  const texts = [
    `run carillon job backfill sync --from ${at} --to=${at}`,
    `the key "order ${at}" and the schedule '${at}' are wrong`,
    `use @at ${at} or @every 1h from ${at}`,
    `allowed: a time such as 30m or ${at}`,
    `see: carillon job why sync ${at}`,
    'it ended at 2020-13-45T09:00:00Z',
  ];

  for (const text of texts) assert.equal(withLocalTimes(text, 'UTC'), text);
});

test('a time is replaced only if it stands alone as a word', () => {
  const at = '2020-01-06T09:00:00Z';

  for (const word of [`slot-${at}`, `slot:${at}`, `${at}-slot`, `${at}.csv`, `${at}/report`, `${at}x`])
    assert.equal(withLocalTimes(`there is no schedule ${word} here`, 'UTC'), `there is no schedule ${word} here`);
  for (const text of [at, `it ended (${at}).`, `until ${at}: wait`, `at ${at}, or later`])
    assert.doesNotMatch(withLocalTimes(text, 'UTC'), /T09/);
});
