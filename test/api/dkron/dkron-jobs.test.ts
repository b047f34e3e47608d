import assert from 'node:assert/strict';
import { test } from 'node:test';
import { writeJob } from '../../../src/api/job-json.ts';
import { readJobDocument } from '../../../src/api/jobs/job-document.ts';
import { EXECUTORS } from '../../../src/jobs/executor-kinds/executor-kinds.ts';
import type { Json } from '../../../src/jobs/job.ts';
import { readHttpOptions } from '../../../src/jobs/options/http-options.ts';
import { readShellOptions } from '../../../src/jobs/options/shell-options.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { jobView, NOW_MS } from '../fake-backend.ts';
import { DKRON_EXAMPLES } from './dkron-examples.ts';

const CONTEXT = {
  zones: createIntlZones(),
  defaultZone: 'UTC',
  executors: Object.keys(EXECUTORS),
  nodes: null,
  nowMs: NOW_MS,
} as const;

const SHELL = { name: 'a', schedule: '@manually', executor: 'shell', executor_config: { command: 'date' } };

/** Returns a job as it reads back after being saved. */
function roundTrip(changes: Record<string, unknown>) {
  const { job, warnings } = readJobDocument({ ...SHELL, ...changes } as Json, CONTEXT);
  return { job: writeJob({ ...jobView('a'), job }, NOW_MS) as Record<string, unknown>, warnings };
}

function parseHttpOptions(options: Record<string, string>) {
  const parsed = readHttpOptions({ method: 'GET', url: 'http://localhost/', ...options });
  assert.ok(parsed.type === 'options', JSON.stringify(parsed));
  return parsed.options;
}

test("a Dkron client's job reads back unchanged, so that Terraform plans no change", () => {
  for (const fields of [
    { concurrency: '' },
    { concurrency: 'forbid' },
    { retries: 5_000 },
    { retries: 4_294_967_295 },
    { schedule: '0 0 3 * * *\n' },
    { executor_config: { command: 'date', timeout: '0s', env: '', cwd: '' } },
    { processors: { log: { forward: '' } } },
  ]) {
    const { job } = roundTrip(fields);

    for (const [field, value] of Object.entries(fields)) assert.deepEqual(job[field], value, field);
  }
  assert.equal(roundTrip({ concurrency: null }).job['concurrency'], 'allow');
});

for (const [executor, config] of Object.entries(DKRON_EXAMPLES)) {
  test(`the ${executor} job from Dkron's manual is accepted unchanged`, () => {
    const { job, warnings } = roundTrip({ executor, executor_config: config });

    assert.deepEqual(warnings, []);
    assert.deepEqual(job['executor_config'], config);
  });
}

test('null within a map is an empty value, as in Dkron', () => {
  const { job } = roundTrip({
    tags: { web: null },
    metadata: { team: null },
    processors: { log: null, files: { forward: null } },
    executor_config: { command: 'date', env: null },
  });

  assert.deepEqual(job['tags'], { web: '' });
  assert.deepEqual(job['metadata'], { team: '' });
  assert.deepEqual(job['processors'], { log: {}, files: { forward: '' } });
  assert.deepEqual(job['executor_config'], { command: 'date', env: '' });
});

test('non-string options are stored as strings, which Dkron clients can read', () => {
  const { job } = roundTrip({
    executor: 'http',
    executor_config: {
      method: 'GET',
      url: 'http://localhost/',
      timeout: 30,
      debug: true,
      headers: { Accept: 'text/plain' },
    },
  });

  assert.deepEqual(job['executor_config'], {
    method: 'GET',
    url: 'http://localhost/',
    timeout: '30',
    debug: 'true',
    headers: '{"Accept":"text/plain"}',
  });
});

test('retries above the maximum cause a warning', () => {
  assert.deepEqual(roundTrip({ retries: 1_000 }).warnings, []);
  assert.deepEqual(roundTrip({ retries: 1_001 }).warnings, ['retries 1001: a run is retried at most 1000 times']);
});

test('HTTP headers are accepted in each common notation', () => {
  const expected = [
    ['Accept', 'text/plain'],
    ['X-Url', 'http://a:1/'],
  ];
  for (const headers of [
    '["Accept: text/plain", "X-Url:http://a:1/", ""]',
    '{"Accept": "text/plain", "X-Url": "http://a:1/"}',
    'Accept: text/plain\r\nX-Url: http://a:1/\n',
  ]) {
    assert.deepEqual(parseHttpOptions({ headers }).headers, expected, headers);
  }
  assert.deepEqual(parseHttpOptions({ headers: '{"A": ["1", "2,3"]}' }).headers, [
    ['A', '1'],
    ['A', '2,3'],
  ]);
  assert.deepEqual(parseHttpOptions({ headers: '{"X-Number": 1}' }).headers, [['X-Number', '1']]);
  for (const headers of ['[]', '{}', ' ']) assert.deepEqual(parseHttpOptions({ headers }).headers, [], headers);
});

test('a timeout is given in seconds or as a duration, and 0 disables it', () => {
  const timeoutsMs = ['30', '1.5', '0.0001', '10s', '2m', '100000', '0', '0s'].map(
    (timeout) => parseHttpOptions({ timeout }).timeoutMs,
  );
  const shell = readShellOptions({ command: 'date', timeout: '0s' });

  assert.deepEqual(timeoutsMs, [30_000, 1_500, 1, 10_000, 120_000, 100_000_000, 2_147_483_647, 2_147_483_647]);
  assert.equal(shell.type === 'options' && shell.options.timeoutMs, null);
});

test("expectCode may have Dkron's trailing comma, and other separators", () => {
  for (const expectCode of ['200, 206,', '200 206', '200;206']) {
    assert.deepEqual([...parseHttpOptions({ expectCode }).codesExpected], ['200', '206'], expectCode);
  }
});

test('invalid HTTP options are rejected with the allowed values', () => {
  for (const [option, value, allowed] of [
    ['headers', 'Accept', /lines of "Name: value"/],
    ['headers', '["Accept"]', /lines of "Name: value"/],
    ['headers', '{"Accept": [["a"]]}', /lines of "Name: value"/],
    ['headers', '[not json', /lines of "Name: value"/],
    ['timeout', '-1', /seconds, such as 30, or a duration/],
    ['timeout', '1..5', /seconds, such as 30, or a duration/],
    ['timeout', '1000h', /at most 24 days/],
    ['expectCode', '200-299', /status codes/],
  ] as const) {
    const parsed = readHttpOptions({ method: 'GET', url: 'http://localhost/', [option]: value });

    assert.ok(parsed.type === 'faults', `${option} ${value}`);
    assert.match(parsed.faults.map((error) => error.allowed).join(), allowed);
  }
});
