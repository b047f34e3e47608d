import assert from 'node:assert/strict';
import { test } from 'node:test';
import { writeJob } from '../../../src/api/job-json.ts';
import { readJobDocument } from '../../../src/api/jobs/job-document.ts';
import { unknownFieldsError } from '../../../src/api/jobs/unknown-fields.ts';
import type { CodedError } from '../../../src/base/errors.ts';
import type { Json } from '../../../src/jobs/job.ts';
import { writeInstant } from '../../../src/jobs/schedule/time/instant.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { jobView, NOW_MS } from '../fake-backend.ts';

const CONTEXT = {
  zones: createIntlZones(),
  defaultZone: 'UTC',
  executors: ['shell', 'http', 'function'],
  nodes: null,
  nowMs: NOW_MS,
} as const;

const VALID = {
  name: 'a',
  schedule: '@hourly',
  executor: 'shell',
  executor_config: { command: 'true' },
  tags: { a: 'b' },
};

function read(changes: Record<string, unknown>) {
  return readJobDocument({ ...VALID, ...changes } as Json, CONTEXT);
}

for (const [label, changes, executor, config] of [
  ['a command', { executor: null, executor_config: null, command: 'x' }, 'shell', { command: 'x', shell: 'true' }],
  [
    'a command with the shell executor',
    { executor_config: null, command: 'x' },
    'shell',
    { command: 'x', shell: 'true' },
  ],
  [
    'a command with executor options',
    { executor_config: { cwd: '/' }, command: 'x' },
    'shell',
    { cwd: '/', command: 'x', shell: 'true' },
  ],
  ['a config without shell', {}, 'shell', { command: 'true' }],
  [
    'a function with input',
    { executor: 'function', executor_config: { module: 'm.js', input: { rows: [1, null] } } },
    'function',
    { module: 'm.js', input: { rows: [1, null] } },
  ],
] as const) {
  test(`${label} is parsed as executor ${executor} with the options ${JSON.stringify(config)}`, () => {
    const { job } = read(changes);

    assert.equal(job.executor, executor);
    assert.deepEqual(job.executorConfig, config);
  });
}

test("empty maps, empty strings and Go's zero time in a job document are treated as unset", () => {
  const { job } = read({
    tags: {},
    metadata: {},
    processors: {},
    starts_at: '',
    expires_at: '0001-01-01T00:00:00Z',
    on_lost: '',
  });

  assert.deepEqual(
    [job.tags, job.metadata, job.processors, job.startsAtMs, job.expiresAtMs],
    [null, null, null, null, null],
  );
  assert.equal(job.onLost, 'fail');
});

for (const [zoneSource, changes, expected] of [
  ['of the cluster', {}, '2026-12-24T18:00:00Z'],
  ['of the job', { timezone: 'Europe/Berlin' }, '2026-12-24T17:00:00Z'],
  ['of the schedule', { timezone: 'Europe/Berlin', schedule: 'TZ=Asia/Tokyo 0 3 * * *' }, '2026-12-24T09:00:00Z'],
  [
    'of the job, but an explicit offset wins',
    { timezone: 'Europe/Berlin', starts_at: '2026-12-24T18:00-05:00' },
    '2026-12-24T23:00:00Z',
  ],
] as const) {
  test(`starts_at without an offset is read in the time zone ${zoneSource}`, () => {
    const { job, warnings } = read({ starts_at: '2026-12-24 18:00', ...changes });

    assert.equal(writeInstant(Number(job.startsAtMs)), expected);
    const expectsWarning = !('starts_at' in changes) && 'timezone' in changes;
    assert.equal(
      warnings.filter((text) => /^starts_at .* is interpreted in time zone .*: 2026/.test(text)).length,
      expectsWarning ? 1 : 0,
    );
  });
}

test("a `starts_at` without an offset keeps the stored instant if it matches that instant in UTC or in the job's previous time zone", () => {
  const stored = { schedule: '', startsAtMs: Date.UTC(2026, 11, 24, 17), expiresAtMs: null, zone: 'Europe/Berlin' };
  const table = [
    ['2026-12-24T17:00', '2026-12-24T17:00:00Z'],
    ['2026-12-24T18:00', '2026-12-24T17:00:00Z'],
    ['2026-12-24T19:00', '2026-12-24T10:00:00Z'],
    ['2026-12-24T18:00+09:00', '2026-12-24T09:00:00Z'],
  ] as const;

  for (const [text, expected] of table) {
    const document = { ...VALID, timezone: 'Asia/Tokyo', starts_at: text } as Json;
    const { job, warnings } = readJobDocument(document, { ...CONTEXT, stored });

    assert.equal(writeInstant(Number(job.startsAtMs)), expected, text);
    const keepsStoredTime = warnings.some((warning) => warning.startsWith('starts_at stays 2026-12-24T17:00:00Z'));
    assert.equal(keepsStoredTime, expected.includes('T17'), warnings.join());
  }
});

test('a job with a parent job needs no schedule', () => {
  const { job } = read({ schedule: null, parent_job: 'b' });

  assert.deepEqual([job.schedule, job.parentJob], ['', 'b']);
});

test('a job triggered by a webhook or a NATS subject needs no schedule', () => {
  for (const trigger of [{ webhook_secret: 'secret:hook' }, { nats_subjects: ['orders.new'] }]) {
    const { job } = read({ schedule: null, ...trigger });

    assert.equal(job.schedule, '@manually');
  }
});

test('a cron expression that never fires is accepted with a warning', () => {
  const { warnings } = read({ schedule: '0 0 31 2 *' });

  assert.match(warnings.join(), /never fires/);
});

for (const [changes, field, allowed] of [
  [{ name: 7 }, 'name', 'a string'],
  [{ name: 'Upper' }, 'name', /lower-case/],
  [{ name: null }, 'name', /lower-case/],
  [{ schedule: ['@hourly'] }, 'schedule', 'a string'],
  [{ schedule: '61 * * * *' }, 'schedule', /./],
  [{ schedule: '@sometimes' }, 'schedule', /./],
  [{ schedule: null }, 'schedule', /./],
  [{ timezone: 'Mars/Olympus' }, 'timezone', /IANA/],
  [{ disabled: 'yes' }, 'disabled', 'true or false'],
  [{ retries: '3' }, 'retries', 'a whole number from 0 to 4294967295'],
  [{ retries: -1 }, 'retries', 'a whole number from 0 to 4294967295'],
  [{ retries: 1.5 }, 'retries', 'a whole number from 0 to 4294967295'],
  [{ tags: ['web'] }, 'tags', 'an object whose values are strings'],
  [{ tags: { web: 1 } }, 'tags.web', 'a string'],
  [{ tags: { web: 'x:0' } }, 'tags.web', /./],
  [{ metadata: { a: 1 } }, 'metadata.a', 'a string'],
  [{ concurrency: 'sometimes' }, 'concurrency', 'allow, forbid, queue, replace, queue-all'],
  [{ on_lost: 'cry' }, 'on_lost', 'fail, retry'],
  [{ targets: 'most' }, 'targets', 'all, or a whole number from 1 to 1000'],
  [{ targets: 0 }, 'targets', /1/],
  [{ keep_runs: 0 }, 'keep_runs', /1/],
  [{ start_within: 'soon' }, 'start_within', /duration/],
  [{ starts_at: 'tomorrow' }, 'starts_at', /RFC 3339/],
  [{ expires_at: 7 }, 'expires_at', 'a string'],
  [{ executor: 'teleport' }, 'executor', /shell/],
  [{ executor_config: { command: ['date'] } }, 'executor_config.command', 'a string'],
  [{ executor_config: null }, 'executor_config.command', /./],
  [{ executor: 'http', command: 'x' }, 'executor', 'shell, or none'],
  [{ command: 'y' }, 'executor_config.command', 'the same command, or none'],
  [{ command: 'true', executor_config: { shell: 'false' } }, 'executor_config.shell', 'true, or none'],
  [{ processors: { log: { forward: [] } } }, 'processors.log.forward', 'a string'],
] as const) {
  test(`${JSON.stringify(changes)} is a validation error in ${field}`, () => {
    assert.throws(
      () => read(changes),
      (error: CodedError) => {
        const invalidField = error.faults.find((candidate) => candidate.field === field);
        assert.equal(error.code, 'invalid');
        assert.ok(invalidField !== undefined, JSON.stringify(error.faults));
        if (typeof allowed === 'string') assert.equal(invalidField.allowed, allowed);
        else assert.match(invalidField.allowed, allowed);
        assert.ok(error.message.includes(field), error.message);
        return true;
      },
    );
  });
}

test('all validation errors are reported together, with truncated values', () => {
  assert.throws(
    () => read({ name: 'X'.repeat(5_000), timezone: 'Nowhere', retries: -5_000 }),
    (error: CodedError) => {
      assert.deepEqual(error.faults.map((error) => error.field).sort(), ['name', 'retries', 'timezone']);
      assert.ok(JSON.stringify(error.faults).length < 1_000);
      return true;
    },
  );
});

test('a field of the wrong type does not hide errors in other fields', () => {
  const table: readonly (readonly [Record<string, unknown>, readonly string[]])[] = [
    [
      { owner: 5, retries: -1, executor_config: { comand: 'x', timeout: 'long' } },
      ['owner', 'executor_config.comand', 'executor_config.command', 'executor_config.timeout', 'retries'],
    ],
    [{ retries: '3', schedule: '61 * * * *', start_within: '10' }, ['retries', 'schedule', 'start_within']],
    [{ tags: { web: 1 }, name: 'Upper' }, ['name', 'tags.web']],
    // Fields that depend on an invalid one are not validated.
    [{ parent_job: 5, schedule: null }, ['parent_job']],
    [{ after: 'load faild', schedule: null }, ['after']],
    [{ after: 'load failed twice', schedule: null }, ['after']],
    [{ command: ['x'], executor: null, executor_config: null }, ['command']],
    [{ executor: 1, executor_config: { comand: 'x' }, timezone: 'Nowhere' }, ['executor', 'timezone']],
  ];
  for (const [changes, expected] of table) {
    assert.throws(
      () => read(changes),
      (error: CodedError) => {
        assert.deepEqual(error.faults.map((error) => error.field).sort(), [...expected].sort());
        return true;
      },
    );
  }
});

for (const [changes, message] of [
  [{ name: undefined }, /^job: name: is missing; allowed: lower-case/],
  [{ name: '' }, /^job: name: is missing; allowed: lower-case/],
  [{ start_within: '10' }, /^job a: start_within "10": has no unit; allowed: 10s, 10m or 10h$/],
  [{ grace: '2h' }, /^job a: grace .*: is out of range; allowed: a duration from 0s to 1h$/],
  [{ start_within: '-5s' }, /^job a: start_within "-5s": is below 0s; allowed: /],
  [{ start_within: '0s' }, /^job a: start_within "0s": is too short; allowed: a duration of at least 1s$/],
  [{ start_within: '500ms' }, /^job a: start_within "500ms": is too short; allowed: a duration of at least 1s$/],
  [{ notify: { on: 'failed, late' } }, /^job a: notify\.on "late": is not allowed; allowed: a list of started, /],
  [{ retries: '3' }, /^job a: retries "3": is a string; allowed: a whole number from 0 to 4294967295$/],
  [
    { executor: null },
    /^job a: executor: either a command or an executor is required; allowed: shell, http, function$/,
  ],
] as const) {
  test(`${JSON.stringify(changes)} is rejected with advice`, () => {
    assert.throws(() => read(changes), { message });
  });
}

test('a serialised job parses back to the same job', () => {
  const original = read({
    displayname: 'A',
    timezone: 'Europe/Berlin',
    targets: 3,
    start_within: '1m30s',
    grace: '5s',
    retries: 1,
    on_lost: 'retry',
    starts_at: '2026-12-01T00:00:00.5Z',
    processors: { log: { forward: 'true' } },
  }).job;

  const reparsed = readJobDocument(writeJob({ ...jobView('a'), job: original }, NOW_MS) as Json, CONTEXT);

  assert.deepEqual(reparsed.job, original);
  assert.deepEqual(reparsed.warnings, []);
});

test('field names are case-insensitive, as in Dkron, but a field cannot be given twice', () => {
  const { job } = read({ Disabled: true, Owner_Email: 'a@b', Success_Count: 3 });

  assert.deepEqual([job.disabled, job.ownerEmail, job.tags], [true, 'a@b', { a: 'b' }]);
  assert.throws(() => read({ Tags: { a: 'c' } }), /Tags: is not a field of a job/);
});

test('built-in keywords are case-insensitive, but custom executor names are not', () => {
  const context = { ...CONTEXT, executors: [...CONTEXT.executors, 'Greet'] };
  const parseWithExecutor = (executor: string) =>
    readJobDocument({ ...VALID, executor, concurrency: ' Forbid' }, context).job;

  assert.deepEqual(
    [parseWithExecutor('Shell ').executor, parseWithExecutor('Shell ').concurrency],
    ['shell', 'forbid'],
  );
  assert.equal(parseWithExecutor('Greet').executor, 'Greet');
});

test('a rejection lists misspelt fields first, since they may be the cause', () => {
  const typo = { field: 'shedule', value: null, allowed: 'schedule', message: 'is not a field of a job' };

  assert.throws(
    () => read({ schedule: undefined, shedule: '@hourly', colour: 'red' }),
    (error: CodedError) => {
      const [first, ...rest] = error.faults;
      assert.deepEqual([first, rest.map(({ field }) => field)], [typo, ['colour', 'schedule']]);
      assert.match(error.message, /^job a: shedule: is not a field of a job; allowed: schedule \(and 2 more\)$/);
      return true;
    },
  );
});

test('the CLI rejects unknown fields before it sends a job', () => {
  assert.match(
    String(unknownFieldsError({ name: 'a', comand: 'x', colour: 'red' }, 'job file a.json')),
    /^CodedError: job file a\.json: unknown fields comand \(did you mean command\?\), colour; fields of a job: name, /,
  );
  assert.equal(unknownFieldsError({ ...VALID, status: 'success', next: null }, 'job file a.json'), undefined);
});

test("Dkron's @after schedule is converted to an @at schedule with a catch-up window", () => {
  const { job } = read({ schedule: '@after 2030-01-31T09:30:00Z <PT2H' });
  const { job: onTime } = read({ schedule: '@after 2030-01-31T09:30:00+01:00 <PT0S' });

  assert.deepEqual([job.schedule, job.catchUp, job.catchUpWithinMs], ['@at 2030-01-31T09:30:00Z', 'all', 7_200_000]);
  assert.deepEqual([onTime.schedule, onTime.catchUp], ['@at 2030-01-31T09:30:00+01:00', 'none']);
});
