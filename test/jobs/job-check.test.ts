/** Job validation. `faults` are errors that reject the job; `warnings` do not. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fullJob, type Job } from '../../src/jobs/job.ts';
import { checkJob, type JobCheckContext } from '../../src/jobs/job-check.ts';
import { INPUT_BYTES_MAX } from '../../src/jobs/options/function-options.ts';
import { DEFAULT_RETRY } from '../../src/jobs/runs/retry.ts';
import { zoneOf } from '../../src/jobs/schedule/schedule-check.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';

const context: JobCheckContext = {
  zones: createIntlZones(),
  defaultZone: 'UTC',
  executors: ['shell', 'http', 'function'],
  nodes: [true, true, true, false, false].map((isServer) => ({ isServer, tags: { my_role: 'web' } })),
  nowMs: Date.UTC(2026, 0, 1),
};

function job(changes: Partial<Job> = {}): Job {
  return fullJob({
    name: 'job_name',
    schedule: '@every 2m',
    tags: { my_role: 'web:1' },
    executor: 'shell',
    executorConfig: { command: '/bin/true', shell: 'true' },
    ...changes,
  });
}

function invalidFields(changes: Partial<Job>): string[] {
  return checkJob(job(changes), context).faults.map((error) => error.field);
}

test('`catch_up: all` on a job whose runs cannot overlap causes a warning that suggests a backfill', () => {
  const firstWarnings = (['allow', 'forbid', 'queue', 'queue-all', 'replace'] as const).map(
    (concurrency) => checkJob(job({ catchUp: 'all', concurrency }), context).warnings[0] ?? '',
  );

  assert.equal(firstWarnings[0], '');
  for (const warning of firstWarnings.slice(1))
    assert.match(warning, /carillon job backfill job_name .*--missing --skipped/);
});

test('a valid job yields its parsed schedule and no errors or warnings', () => {
  assert.deepEqual(checkJob(job(), context), {
    faults: [],
    warnings: [],
    schedule: { type: 'every', intervalMs: 120_000 },
  });
});

test('each validation error uses the JSON name of its field', () => {
  const shell = (options: Record<string, string>): Partial<Job> => ({ executorConfig: { command: 'x', ...options } });
  const http = (options: Record<string, string>): Partial<Job> => ({ executor: 'http', executorConfig: options });
  const table: readonly (readonly [Partial<Job>, readonly string[]])[] = [
    [{ name: 'Job' }, ['name']],
    [{ name: '' }, ['name']],
    [{ name: 'straße' }, []],
    [{ schedule: '' }, ['schedule']],
    [{ schedule: '61 * * * *' }, ['schedule']],
    [{ schedule: '', parentJob: 'other' }, []],
    [{ schedule: 'nonsense', parentJob: 'other' }, ['schedule']],
    [{ parentJob: 'job_name' }, ['parent_job']],
    [{ parentJob: 'No' }, ['parent_job']],
    [{ timezone: 'Europe/Berlin' }, []],
    [{ timezone: 'Mars/Olympus' }, ['timezone']],
    [{ timezone: 'Mars/Olympus', schedule: '0 0 * * * *' }, ['timezone']],
    [{ schedule: 'TZ=Mars/Olympus 0 0 * * * *' }, ['schedule']],
    [{ schedule: 'TZ=Asia/Tokyo 0 0 * * * *' }, []],
    [{ timezone: 'BST' }, ['timezone']],
    [{ schedule: 'CRON_TZ=BST 0 0 * * * *' }, ['schedule']],
    [{ tags: { my_role: 'web:0' } }, ['tags.my_role']],
    [{ startsAtMs: 5, expiresAtMs: 5 }, ['expires_at']],
    [{ startsAtMs: 5, expiresAtMs: 6 }, []],
    [{ executor: '' }, ['executor']],
    [{ executor: 'kafka' }, ['executor']],
    [{ executorConfig: null }, ['executor_config.command']],
    [{ executorConfig: { command: 5 } }, ['executor_config.command']],
    [{ executorConfig: { command: 'x', env: ['A=1'] } }, ['executor_config.env']],
    [shell({ timeout: '90s', mem_limit: '512MB' }), []],
    [shell({ timeout: '90' }), ['executor_config.timeout']],
    [shell({ timeout: '-5s' }), ['executor_config.timeout']],
    [shell({ mem_limit: 'much' }), ['executor_config.mem_limit']],
    [shell({ timeout: 'x', mem_limit: 'y' }), ['executor_config.timeout', 'executor_config.mem_limit']],
    [http({}), ['executor_config.method', 'executor_config.url']],
    [http({ method: 'GET', url: 'http://localhost:1/' }), []],
    [http({ method: 'G ET', url: 'ftp://x' }), ['executor_config.method', 'executor_config.url']],
    [http({ method: 'GET', url: 'http://', timeout: 'soon' }), ['executor_config.url', 'executor_config.timeout']],
    [{ executor: 'function', executorConfig: { module: 'a.js', input: { deep: [1, null] } } }, []],
    [{ executor: 'function', executorConfig: { input: 5 } }, ['executor_config.module']],
    [
      { executor: 'function', executorConfig: { module: 'a.js', input: 'x'.repeat(INPUT_BYTES_MAX) } },
      ['executor_config.input'],
    ],
    [{ executor: 'function', executorConfig: { module: 'a.js', input: 'x'.repeat(INPUT_BYTES_MAX - 2) } }, []],
  ];
  for (const [changes, expected] of table) {
    assert.deepEqual(invalidFields(changes), expected, JSON.stringify(changes).slice(0, 200));
  }
});

test('a stored default time zone whose name is no longer accepted still works, with a warning', () => {
  const check = checkJob(job({ schedule: '0 3 * * *' }), { ...context, defaultZone: 'AST' });

  assert.deepEqual(check.faults, []);
  assert.match(check.warnings.join(), /^the time zone AST is interpreted as America\/Anchorage/);
  const unknown = checkJob(job({ schedule: '0 3 * * *' }), { ...context, defaultZone: 'Mars/Olympus' });
  assert.match(unknown.faults[0]?.message ?? '', /^'Mars\/Olympus' is not a known time zone/);
});

test('all validation errors are reported together, without warnings', () => {
  const check = checkJob(job({ name: 'X', schedule: '?', tags: null, executor: 'x' }), context);

  assert.deepEqual(
    check.faults.map((error) => error.field),
    ['name', 'schedule', 'executor'],
  );
  assert.deepEqual(check.warnings, []);
  assert.equal(check.schedule, null);
});

test('a count that targets overrides gets a warning', () => {
  assert.match(checkJob(job({ tags: { my_role: 'web:3' }, targets: 1 }), context).warnings.join(), /tags ask for 3/);
});

const WAIT_TEXT = 'wait until one comes, but a scheduled run is missed at the next scheduled time';
const NO_NODE_TEXT = `manual runs are refused; other runs ${WAIT_TEXT}`;

test('a job that no live node can run gets a warning', () => {
  const tags = { my_role: 'web:1', dc: 'dc1' };
  const expected = [`no live node matches the tags my_role=web, dc=dc1: ${NO_NODE_TEXT}`];

  assert.deepEqual(checkJob(job({ tags }), context).warnings, expected);
  assert.deepEqual(checkJob(job({ tags }), { ...context, nodes: null }).warnings, []);
  assert.deepEqual(checkJob(job({ tags: null }), { ...context, nodes: [] }).warnings, [
    `no live node has slots: ${NO_NODE_TEXT}`,
  ]);
  const longTagWarning = checkJob(job({ tags: { dc: 'x'.repeat(5_000) } }), context).warnings.join();
  assert.ok(longTagWarning.length < 400, longTagWarning);
});

for (const [changes, consequence] of [
  [{ schedule: '@manually' }, 'manual runs are refused until one comes'],
  [{ schedule: '@manually', delayMs: 5_000 }, 'runs wait until one comes'],
  [{ schedule: '@at 2027-01-01T00:00:00Z' }, 'manual runs are refused; other runs wait until one comes'],
  [{ parentJob: 'other' }, 'manual runs are refused; other runs wait until one comes'],
  [{ startWithinMs: 5_000 }, 'manual runs are refused; other runs are missed unless one comes within start_within'],
] as const) {
  test(`without a matching node, a job with ${JSON.stringify(changes)} gets the warning: ${consequence}`, () => {
    const [warning] = checkJob(job({ tags: { dc: 'dc1' }, ...changes }), context).warnings;

    assert.equal(warning, `no live node matches the tags dc=dc1: ${consequence}`);
  });
}

test('a job gets a warning if no live node has its executor', () => {
  const executors = [...context.executors, 'backup'];
  const nodes = [{ isServer: true, tags: { my_role: 'web' }, executors }];
  const check = (executor: string, tags: Job['tags'] = null) =>
    checkJob(job({ executor, tags }), { ...context, executors, nodes: [...nodes, ...(context.nodes ?? [])] }).warnings;

  assert.deepEqual(check('backup', { my_role: 'web' }), []);
  assert.deepEqual(checkJob(job({ executor: 'backup', tags: null }), { ...context, executors }).warnings, [
    `no live node has the executor backup: ${NO_NODE_TEXT}`,
  ]);
  assert.deepEqual(checkJob(job({ executor: 'backup' }), { ...context, executors }).warnings, [
    `no live node matches the tags my_role=web and has the executor backup: ${NO_NODE_TEXT}`,
  ]);
  const workerJob = job({ executor: 'worker', executorConfig: {}, tags: null });
  assert.deepEqual(checkJob(workerJob, { ...context, executors: ['worker'] }).warnings, [
    `no worker is connected for this job: runs ${WAIT_TEXT}`,
  ]);
});

test('`on_lost: retry` is valid with a retry policy that sets only a delay, but not with a policy that excludes lost attempts', () => {
  const retry = { ...DEFAULT_RETRY, delayMs: 300_000 };

  assert.deepEqual(invalidFields({ retries: 3, onLost: 'retry', retry }), []);
  assert.equal(invalidFields({ retries: 3, onLost: 'retry', retry: { ...retry, on: ['failed'] } }).length, 1);
});

test('`on_lost: retry` without `retries` is accepted with a warning', () => {
  const warningsOf = (retries: number) => checkJob(job({ onLost: 'retry', retries }), context).warnings;

  assert.match(warningsOf(0).join(), /^on_lost: retry has no effect without retries/);
  assert.deepEqual(warningsOf(1), []);
});

test('calendars that have no effect are accepted with a warning', () => {
  const warningsOf = (changes: Partial<Job>) => checkJob(job(changes), context).warnings.join();
  const calendars = ['uk'];

  assert.equal(warningsOf({ onClosed: 'next' }), 'on_closed: next has no effect without calendars');
  assert.equal(
    warningsOf({ calendars, schedule: '', after: ['load'] }),
    "calendars has no effect on runs triggered by parents: it applies only to the job's own schedule, queue schedules and backfills",
  );
  assert.equal(warningsOf({ calendars, onClosed: 'next' }), '');
});

test('an expression whose day fields classic cron would combine differently is accepted with a warning', () => {
  const table: readonly (readonly [string, string | null])[] = [
    ['0 0 */2 * 1', 'either'],
    ['0 0 1 * */2', 'either'],
    ['0 0 0 */10 * mon-fri', 'either'],
    ['TZ=Europe/Berlin 0 0 */2 * 1', 'either'],
    ['0 0 1,* * 1', 'both'],
    ['0 0 1-31/2 * 1', null],
    ['0 0 13 * 5', null],
    ['0 0 */2 * *', null],
    ['0 0 */1 * 1', null],
    ['0 0 * * */2', null],
    ['0 0 ? * MON', null],
    ['@weekly', null],
    ['TZ=UTC @monthly', null],
  ];
  for (const [schedule, days] of table) {
    const warnings = checkJob(job({ schedule }), context).warnings.join();

    if (days === null) assert.equal(warnings, '', schedule);
    else assert.match(warnings, new RegExp(`fires on days that match ${days} of .*as in Dkron: cron uses`), schedule);
  }
});

test('a schedule that never fires is accepted with a warning', () => {
  const table: readonly (readonly [Partial<Job>, RegExp | undefined])[] = [
    [{ schedule: '0 0 31 2 *' }, /'0 0 31 2 \*' never fires$/],
    [
      { schedule: '@at 2001-01-01T00:00:00Z' },
      /^the time of '@at 2001-01-01T00:00:00Z' has passed: the job does not run/,
    ],
    [
      { schedule: '', parentJob: 'a', expiresAtMs: Date.UTC(2025, 5, 1) },
      /^expires_at has passed: .* after its parent$/,
    ],
    [{ schedule: '@every 1s', expiresAtMs: Date.UTC(2025, 5, 1) }, /never fires before expires_at$/],
    [{ schedule: '@yearly', expiresAtMs: Date.UTC(2026, 5, 1) }, /never fires before expires_at$/],
    [{ schedule: '@yearly' }, undefined],
    [{ schedule: '@at 2030-01-01T00:00:00Z' }, undefined],
    [{ schedule: '@at 2030-01-01T00:00:00Z', startsAtMs: Date.UTC(2030, 0, 1) }, undefined],
    [{ schedule: '@manually' }, undefined],
  ];
  for (const [changes, expected] of table) {
    const { faults, warnings } = checkJob(job(changes), context);

    assert.deepEqual(faults, []);
    if (expected === undefined) assert.deepEqual(warnings, [], changes.schedule);
    else assert.match(warnings.join(), expected);
  }
});

test('the time zone comes from the TZ prefix, else the job, else the cluster', () => {
  const prefixed = checkJob(job({ schedule: 'TZ=Asia/Tokyo @daily' }), context).schedule;
  const plain = checkJob(job({ schedule: '@daily' }), context).schedule;
  assert(prefixed !== null && plain !== null);

  assert.equal(zoneOf(prefixed, 'Europe/Berlin', 'UTC'), 'Asia/Tokyo');
  assert.equal(zoneOf(plain, 'Europe/Berlin', 'UTC'), 'Europe/Berlin');
  assert.equal(zoneOf(plain, '', 'America/New_York'), 'America/New_York');
});

test("an argument or environment variable over the kernel's size limit is rejected with that limit", () => {
  const table: readonly (readonly [Record<string, string>, string | null])[] = [
    [{ command: 'x'.repeat(131_071), shell: 'true' }, null],
    [{ command: 'x'.repeat(131_072), shell: 'true' }, 'command'],
    [{ command: 'é'.repeat(65_536), shell: 'true' }, 'command'],
    [{ command: `echo ${'x'.repeat(131_072)}` }, 'command'],
    [{ command: `echo ${'x '.repeat(131_072)}` }, null],
    [{ command: 'env', env: `A=${'x'.repeat(131_070)}` }, 'env'],
  ];
  for (const [executorConfig, option] of table) {
    const { faults } = checkJob(job({ executorConfig }), context);

    assert.deepEqual(
      faults.map(({ field }) => field),
      option === null ? [] : [`executor_config.${option}`],
    );
    assert.ok(JSON.stringify(faults).length < 500);
    if (option !== null) assert.match(faults[0]?.allowed ?? '', /^at most 131071 bytes, the limit of the Linux kernel/);
  }
});

test('a shell script with Windows line endings is accepted with a warning', () => {
  const warningsOf = (command: string, shell: string) =>
    checkJob(job({ executorConfig: { command, shell } }), context).warnings.join();

  assert.match(warningsOf('set -e\r\necho hi\r\n', 'true'), /^command has Windows line endings \(CRLF\)/);
  assert.match(warningsOf('echo hi\r', 'true'), /Windows line endings/);
  assert.equal(warningsOf("printf 'a\rb'\n", 'true'), '');
  assert.equal(warningsOf('echo hi\r\n', 'false'), '');
});

test("a timezone that the schedule's own time zone overrides causes a warning", () => {
  const warningsIn = (timezone: string): readonly string[] =>
    checkJob(job({ schedule: 'TZ=Asia/Tokyo 0 9 * * *', timezone }), context).warnings;

  assert.deepEqual(warningsIn('Europe/Paris'), [
    "the schedule's own time zone Asia/Tokyo overrides the timezone Europe/Paris: to use Europe/Paris, remove the time zone from the schedule",
  ]);
  assert.deepEqual(warningsIn('Asia/Tokyo'), []);
  assert.deepEqual(warningsIn('asia/tokyo'), []);
  assert.deepEqual(warningsIn(''), []);
});
