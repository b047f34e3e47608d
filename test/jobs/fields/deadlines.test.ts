import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ValidationError } from '../../../src/base/errors.ts';
import { fieldWarnings } from '../../../src/jobs/field-warnings.ts';
import { notify } from '../../../src/jobs/fields/notify.ts';
import { succeedBy } from '../../../src/jobs/fields/run-fields.ts';
import { fullJob } from '../../../src/jobs/job.ts';
import { checkDeadlines, recipientWarnings } from '../../../src/jobs/job-check.ts';
import type { Json } from '../../../src/jobs/values/field-types.ts';

function errorsOf(fieldType: typeof succeedBy | typeof notify, value: Json): string[] {
  const errors: ValidationError[] = [];
  fieldType.read(value, 'field', errors);
  return errors.map(({ field, message }) => `${field} ${message}`);
}

test('must_succeed_by accepts a duration or a time of day, and normalises it', () => {
  for (const [input, parsed, formatted] of [
    ['2h', 7_200_000, '2h0m0s'],
    ['6:30', '06:30', '06:30'],
    [' 23:05 ', '23:05', '23:05'],
    ['', undefined, undefined],
  ] as const) {
    const value = succeedBy.read(input, 'field', []);
    assert.equal(value, parsed, input);
    if (value !== undefined) assert.equal(succeedBy.write(value), formatted);
  }
  assert.deepEqual(errorsOf(succeedBy, '24:00'), ['field is not a time']);
  assert.deepEqual(errorsOf(succeedBy, '06:30 tomorrow'), ['field is not a time']);
  assert.deepEqual(errorsOf(succeedBy, 'soon'), ['field is not a duration']);
  assert.deepEqual(errorsOf(succeedBy, '9000h'), ['field is out of range']);
  assert.deepEqual(errorsOf(succeedBy, 630), ['field has no unit']);
});

test('the `notify` field normalises comma-separated strings to lists, and rejects invalid fields', () => {
  const value = notify.read(
    { on: 'Failed, missed', to: ' ops, ann@example.org,ops ', after: '3', slower_than: '10m' },
    'notify',
    [],
  );

  assert.deepEqual(value, {
    on: ['failed', 'missed'],
    to: ['ops', 'ann@example.org'],
    after: 3,
    slowerThanMs: 600_000,
  });
  assert.deepEqual(notify.write(value ?? {}), {
    on: ['failed', 'missed'],
    to: ['ops', 'ann@example.org'],
    after: 3,
    slower_than: '10m0s',
  });
  assert.deepEqual(errorsOf(notify, { to: [], on: ['broken'], when: 1 }), [
    'field.to is not allowed',
    'field.on is not allowed',
    'field.when is not known',
  ]);
  assert.equal(notify.read({}, 'notify', []), undefined);
});

test('the `notify` field parses recipients with display names and various separators', () => {
  for (const [input, to] of [
    ['Ann <ann@example.org>', ['ann@example.org']],
    ['ops; ann@example.org bob@example.org', ['ops', 'ann@example.org', 'bob@example.org']],
    [
      ['"Doe, Jane" <jane@example.org>', 'ann@example.org; ops', ''],
      ['jane@example.org', 'ann@example.org', 'ops'],
    ],
  ] as const)
    assert.deepEqual(notify.read({ to: input, on: ['FAILED', 'not_started'] }, 'notify', []), {
      to,
      on: ['failed', 'not-started'],
    });
  assert.deepEqual(errorsOf(notify, { to: [7, 'ops'] }), ['field.to is not allowed']);
});

test('saving a job reports deadlines and notifications that can have no effect', () => {
  const job = (changes: object) => fullJob({ name: 'job', ...changes });

  assert.deepEqual(
    checkDeadlines(job({ parentJob: 'other', mustSucceedBy: '06:30' })).map(({ field }) => field),
    ['must_succeed_by'],
  );
  assert.deepEqual(checkDeadlines(job({ parentJob: 'other', mustSucceedBy: 1_000 })), []);
  assert.match(fieldWarnings(job({ mustStartWithinMs: 1 })).join(), /^must_start_within has no effect on manual/);
  assert.deepEqual(recipientWarnings(job({ notify: { on: ['failed'] } })), [
    'notify has no recipient: set owner_email, or notify.to',
  ]);
  assert.deepEqual(recipientWarnings(job({ notify: { after: 3 } })), []);
});
