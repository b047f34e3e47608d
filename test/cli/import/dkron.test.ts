/** In the importer's notes, `place` is the job's name, and `isLeftOut` marks a job that was not imported. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkJobs } from '../../../src/cli/commands/import/run-import.ts';
import { importDkron } from '../../../src/cli/import/dkron.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';

const zones = createIntlZones();

/** A job as Dkron 4 returns it, with all fields. */
function dkronJob(fields: Readonly<Record<string, unknown>> = {}): Readonly<Record<string, unknown>> {
  return {
    id: 'backup',
    name: 'backup',
    displayname: '',
    timezone: '',
    schedule: '0 30 2 * * *',
    owner: '',
    owner_email: '',
    success_count: 0,
    error_count: 0,
    last_success: null,
    last_error: null,
    disabled: false,
    tags: null,
    metadata: null,
    retries: 0,
    dependent_jobs: null,
    parent_job: '',
    processors: {},
    concurrency: 'allow',
    executor: 'shell',
    executor_config: { command: 'date', shell: 'true' },
    status: '',
    next: '0001-01-01T00:00:00Z',
    ephemeral: false,
    starts_at: null,
    expires_at: null,
    ...fields,
  };
}

function read(jobs: readonly object[], serverZones: readonly string[] = ['UTC', 'Europe/Berlin']) {
  return checkJobs(importDkron(jobs, { zones, serverZones }), { zones, nowMs: Date.UTC(2026, 0, 1) });
}

function jobOf(fields: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const { jobs, notes } = read([dkronJob(fields)]);
  assert.equal(jobs.length, 1, JSON.stringify(notes));
  return jobs[0]?.document ?? {};
}

test('a job whose time has passed is imported as a disabled job, and one with a misspelt option is reported', () => {
  const once = {
    name: 'once',
    schedule: '@at 2025-01-01T00:00:00Z',
    executor: 'shell',
    executor_config: { command: 'date' },
  };
  const misspelt = { ...once, name: 'misspelt', executor_config: { command: 'date', cdw: '/tmp' } };

  const { jobs, notes } = checkJobs(importDkron([once, misspelt], { zones, serverZones: ['UTC'] }), {
    zones,
    nowMs: Date.UTC(2026, 0, 1),
  });

  assert.deepEqual(
    jobs.map(({ document }) => [document.name, document['disabled']]),
    [['once', true]],
  );
  assert.match(notes.find(({ isLeftOut }) => isLeftOut)?.text ?? '', /cdw: is not an option of the shell executor/);
});

test('an imported Dkron job keeps its settings and omits default values', () => {
  assert.deepEqual(jobOf({}), {
    name: 'backup',
    schedule: '0 30 2 * * *',
    command: 'date',
    timezone: 'UTC',
    targets: 'all',
  });
  assert.deepEqual(
    jobOf({
      timezone: 'Asia/Tokyo',
      tags: { my_role: 'web:2' },
      processors: { log: { forward: 'true' } },
      concurrency: 'forbid',
      retries: 2,
      executor_config: { command: 'date', timeout: '10s' },
      expires_at: '2031-01-01T00:00:00Z',
    }),
    {
      name: 'backup',
      schedule: '0 30 2 * * *',
      timezone: 'Asia/Tokyo',
      tags: { my_role: 'web:2' },
      processors: { log: { forward: 'true' } },
      concurrency: 'forbid',
      retries: 2,
      executor: 'shell',
      executor_config: { command: 'date', timeout: '10s' },
      expires_at: '2031-01-01T00:00:00Z',
    },
  );
  assert.deepEqual(jobOf({ schedule: '', parent_job: 'other' }), {
    name: 'backup',
    command: 'date',
    parent_job: 'other',
    targets: 'all',
  });
});

test('jobs from early Dkron versions keep their environment variables and get valid names', () => {
  const legacyJob = {
    name: 'Backup DB',
    schedule: '@hourly',
    shell: false,
    command: 'dump --all',
    environment_variables: ['A=1', 'URL=http://x/?a=b'],
    last_host: 'x',
  };
  const child = { name: 'After', schedule: '', parent_job: 'Backup DB', shell: true, command: 'date; ls' };
  const { jobs, notes } = read(
    [legacyJob, child, { name: 'backup-db', schedule: '@daily', shell: true, command: 'a' }],
    ['UTC'],
  );

  assert.deepEqual(
    jobs.map(({ document }) => document),
    [
      {
        name: 'backup-db-2',
        displayname: 'Backup DB',
        schedule: '@hourly',
        timezone: 'UTC',
        executor: 'shell',
        executor_config: { command: 'dump --all' },
        env: { A: '1', URL: 'http://x/?a=b' },
      },
      { name: 'after', displayname: 'After', parent_job: 'backup-db-2', command: 'date; ls', errexit: false },
      { name: 'backup-db', schedule: '@daily', timezone: 'UTC', command: 'a' },
    ].map((job) => ({ targets: 'all', ...job })),
    JSON.stringify(notes),
  );
  assert.match(jobs[0]?.notes.join() ?? '', /Dkron calls it Backup DB.*were dropped: last_host/);
});

test('Dkron-specific schedules are converted to the same times', () => {
  const table: readonly (readonly [string, string, Readonly<Record<string, unknown>>?])[] = [
    ['tilde', '~ ~ 3 * * *', { schedule: '~ ~ 3 * * *' }],
    // A renamed job keeps its scheduled times.
    ['A', 'TZ=UTC 0 0 ~ ~ ~ *', { schedule: 'TZ=UTC 0 0 17 10 6 *' }],
    [
      'a',
      '@after 2030-01-01T00:00:00Z <PT2H',
      { schedule: '@at 2030-01-01T00:00:00Z', catch_up: 'all', catch_up_within: '2h0m0s' },
    ],
    ['a', '@every 90s', { schedule: '@every 90s', timezone: undefined }],
  ];

  for (const [name, schedule, fields = {}] of table) {
    const job = jobOf({ name, schedule });
    for (const [field, value] of Object.entries(fields)) assert.equal(job[field], value, `${schedule}: ${field}`);
  }
});

test("the servers' time zone is inferred from Dkron's next run times", () => {
  const berlinJob = dkronJob({ next: '2026-12-22T01:30:00Z' });
  const daily = dkronJob({ name: 'daily', schedule: '@daily', timezone: 'Asia/Tokyo', next: '2026-12-21T23:00:00Z' });
  const { jobs, notes } = read([berlinJob, daily]);

  assert.deepEqual(
    jobs.map(({ document }) => document['timezone']),
    ['Europe/Berlin', 'Europe/Berlin'],
  );
  assert.match(jobs[1]?.notes.join() ?? '', /not in Asia\/Tokyo/);
  assert.ok(!notes.some(({ text }) => text.includes('--timezone')));
  assert.match(read([berlinJob], ['Asia/Tokyo']).notes[0]?.text ?? '', /--timezone/);
});

test('a guessed server time zone produces a note, and an explicit one does not', () => {
  const winterJob = dkronJob({ catch_up: 'none', next: '2026-12-22T02:30:00Z' });
  const futureJob = dkronJob({ catch_up: 'none', starts_at: '2027-06-01T12:00:00Z', next: '2027-06-01T12:00:00Z' });

  assert.match(read([winterJob], ['UTC', 'Europe/London']).notes[0]?.text ?? '', /are read in UTC.*--timezone/);
  assert.deepEqual(read([winterJob], ['UTC']).notes, []);
  assert.deepEqual(read([futureJob], ['Europe/London']).notes, []);
});

test('the import prints a note if a dependent job lacks `parent_job`, or if a script would run with a different interpreter', () => {
  const script = { command: '#!/bin/bash -e\ndate', shell: 'true' };
  const parent = dkronJob({ schedule: '@manually', dependent_jobs: ['report', 'gone'], executor_config: script });
  const report = dkronJob({ name: 'report', schedule: '@manually' });

  const { jobs, notes } = read([parent, report], ['UTC']);

  assert.deepEqual(notes, [{ place: 'backup', text: 'Dkron runs report after it: set the parent_job of report' }]);
  assert.match(jobs[0]?.notes.join() ?? '', /Carillon with \/bin\/bash -e$/);
});

test('a job that Dkron cannot run is skipped with the reason, and a plugin job gets a note', () => {
  const { jobs, notes } = read([
    dkronJob({
      name: 'bad',
      executor: 'http',
      executor_config: { method: 'GET', url: 'http://x', expectCode: '200-299' },
    }),
    dkronJob({ name: 'own', executor: 'my-plugin' }),
  ]);

  assert.deepEqual(
    jobs.map(({ document }) => document.name),
    ['own'],
  );
  assert.match(jobs[0]?.notes.join() ?? '', /my-plugin .* --executors-dir/);
  assert.match(
    notes.find(({ place, isLeftOut }) => place === 'bad' && isLeftOut)?.text ?? '',
    /^executor_config\.expectCode "200-299"/,
  );
});

test('a job whose command ends at a shell operator is reported, and no shell is switched on for it', () => {
  const { jobs, notes } = read([dkronJob({ executor_config: { command: 'dump && prune' } })], ['UTC']);

  assert.deepEqual([jobs.length, notes.at(-1)?.isLeftOut], [0, true]);
  assert.match(notes.at(-1)?.text ?? '', /would end before its '&'.*shell: "true"/);
});

test('a job whose name has no letter is omitted', () => {
  for (const name of ['', '!!']) {
    const { jobs, notes } = read([dkronJob({ name })], ['UTC']);
    assert.deepEqual([jobs.length, notes.at(-1)?.isLeftOut], [0, true]);
  }
});

test('input that is not a list of jobs is rejected', () => {
  for (const value of [[1], [null], [{}], 'x'])
    assert.throws(() => importDkron(value, { zones, serverZones: ['UTC'] }));
});
