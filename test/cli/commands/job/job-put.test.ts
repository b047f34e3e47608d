import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { serve } from '../../cli.ts';

const DOCUMENT = '{"name":"a","schedule":"@hourly","command":"true","tags":{"my_role":"web:1"}}';

test('`job put` reads a job from standard input and prints its next scheduled time', async () => {
  const { cli, backend } = await serve();

  const { code, out, error } = await cli(['job', 'put', '-'], DOCUMENT);

  assert.deepEqual([code, error], [0, '']);
  assert.match(out, /^job a is stored, next .*\(2026-11-25T21:02:00\+09:00\)\n$/);
  assert.equal(backend.stored.get('a')?.job.schedule, '@hourly');
});

test('a warning about a job file is a line of text, or an object with --json', async () => {
  const { cli } = await serve();
  const text = 'name: a\nschedule: "@hourly"\ncommand: date\ntargets: 1\ndisplayname: Report #4\n';

  const [plain, json] = [await cli(['job', 'put', '-'], text), await cli(['job', 'put', '-', '--json'], text)];

  assert.match(plain.error, /^warning: job file -: line 5: #4 starts a comment/);
  assert.match(json.error, /^\{"warning":"job file -: line 5: #4 starts a comment/);
});

test('`job put` reports that it replaced a job, and explains how a job without a next scheduled time is triggered', async () => {
  const { cli, backend, url } = await serve();
  const put = (name: string, ...flags: string[]) =>
    cli(['job', 'put', '--name', name, '--command', 'date', '--targets', '1', ...flags]);
  const submit = backend.submit.bind(backend);
  backend.submit = async (...args) => {
    const result = await submit(...args);
    return result.type === 'job' ? { ...result, job: { ...result.job, nextMs: null } } : result;
  };

  const first = await put('a', '--schedule', '@manually', '--url', url);
  const second = await put('a', '--schedule', '@hourly', '--disabled');
  const child = await put('b', '--parent-job', 'a');
  const hook = await put('c', '--webhook-secret', 'secret:hook');

  assert.equal(first.out, `job a is stored, with no scheduled time; to run it: carillon job run a --url ${url}\n`);
  assert.equal(second.out, 'job a is stored in place of the one before, disabled\n');
  assert.equal(child.out, 'job b is stored, runs after a\n');
  assert.match(hook.out, /^job c is stored, with no scheduled time; its webhook is POST \/v1\/hooks\/c; to run it/);
});

for (const [what, pause, expected] of [
  ['a label-based pause', { label: ['team', 'db'] }, 'but held back: jobs with team=db are paused: it moves'],
  ['a cluster-wide pause', { label: null }, 'but held back: all jobs are paused: it moves'],
  ['its own pause', {}, 'but held back: it is paused: it moves'],
  ['an expired pause', { untilMs: 1 }, undefined],
] as const) {
  test(`"job put" and "job enable" report whether the job is blocked by ${what}`, async () => {
    const { cli, backend } = await serve();
    const submit = backend.submit.bind(backend);
    backend.submit = async (...args) => {
      const result = await submit(...args);
      if (result.type !== 'job') return result;
      const job = { ...result.job, paused: { reason: 'it moves', sinceMs: 0, untilMs: null, ...pause } };
      backend.stored.set('a', job);
      return { ...result, job };
    };

    const put = await cli('job put --name a --schedule @hourly --command date --targets 1'.split(' '));
    const enabled = await cli(['job', 'enable', 'a']);

    if (expected === undefined) assert.match(put.out, /^job a is stored, next /);
    else assert.equal(put.out, `job a is stored, ${expected}\n`);
    assert.equal(enabled.out, `job a is enabled${expected === undefined ? '' : `, ${expected}`}\n`);
  });
}

test('`job put` reads a job from a file, overrides its fields with flags, and prints warnings to stderr', async () => {
  const { cli, backend } = await serve();
  const directory = await mkdtemp(join(tmpdir(), 'carillon-cli-'));
  after(() => rm(directory, { recursive: true }));
  const file = join(directory, 'job.json');
  await writeFile(file, '{"name":"a","schedule":"@hourly","command":"true"}');

  const { code, error } = await cli([
    'job',
    'put',
    file,
    '--schedule',
    '@daily',
    '--retries',
    '2',
    '--metadata',
    'team=core',
  ]);

  assert.equal(code, 0);
  assert.equal(error, '');
  const job = backend.stored.get('a')?.job;
  assert.deepEqual([job?.schedule, job?.retries, job?.metadata], ['@daily', 2, { team: 'core' }]);
});

test('`job put` creates a job from flags alone', async () => {
  const { cli, backend } = await serve();
  const flags =
    '--name b --schedule @manually --command date --tag my_role=web:1 --tag zone=a --targets all --keep-runs 5 --grace 1m --disabled';

  const { code } = await cli(['job', 'put', ...flags.split(' ')]);

  const job = backend.stored.get('b')?.job;
  assert.equal(code, 0);
  assert.deepEqual(
    [job?.tags, job?.targets, job?.keepRuns, job?.graceMs, job?.disabled],
    [{ my_role: 'web:1', zone: 'a' }, 'all', 5, 60_000, true],
  );
});

for (const [what, serialize] of [
  ['a list of jobs', (jobs: readonly object[]) => JSON.stringify(jobs)],
  ['newline-delimited jobs', (jobs: readonly object[]) => jobs.map((job) => `${JSON.stringify(job)}\n`).join('')],
] as const) {
  test(`"job put" stores ${what}, parents first`, async () => {
    const { cli, backend } = await serve();
    const child = (name: string, parent: string) => ({ name, parent_job: parent, command: 'date' });
    const jobs = [child('c', 'b'), child('b', 'a'), { name: 'a', schedule: '@hourly', command: 'date' }];

    const { code, out } = await cli(['job', 'put', '-'], serialize(jobs));

    assert.equal(code, 0);
    assert.deepEqual([...backend.stored.keys()], ['a', 'b', 'c']);
    assert.equal(backend.submissions.length, 1);
    assert.equal(out.split('\n').length, 4);
  });
}

test('`job put` stores the valid jobs of a list, reports the rejected ones, and exits with 125', async () => {
  const { cli, backend } = await serve();
  const job = (name: string, schedule: string) => ({ name, schedule, command: 'date', targets: 1 });

  const misspelt = { name: 'd', shedule: '@hourly', command: 'date' };
  const list = [job('a', '@hourly'), job('b', '61 * * * *'), misspelt, job('c', '@hourly')];
  const { code, out, error } = await cli(['job', 'put', '-'], JSON.stringify(list));

  assert.equal(code, 125);
  assert.deepEqual([...backend.stored.keys()], ['a', 'c']);
  assert.equal(out.split('\n').length, 3);
  assert.match(
    error,
    /^carillon: job b: schedule "61 .*\ncarillon: job d: unknown field shedule .*\ncarillon: 2 jobs are stored, 2 are refused\n$/,
  );
});

test('`job put` aborts a list of jobs on an error that affects them all, and reports how many were stored', async () => {
  const { cli, backend } = await serve();
  const submit = backend.submit.bind(backend);
  backend.submit = async (submission, waitMs) =>
    backend.stored.size > 0
      ? { type: 'failed', code: 'no-leader', message: 'there is no leader' }
      : submit(submission, waitMs);

  const list = Array.from({ length: 502 }, (_, index) => ({
    name: `j${index}`,
    schedule: '@hourly',
    command: 'date',
    targets: 1,
  }));
  const { code, error } = await cli(['job', 'put', '-'], JSON.stringify(list));

  assert.equal(code, 125);
  assert.equal(
    error,
    'carillon: there is no leader\n50 jobs are stored, 0 are refused, 452 are left, from job j50 on: put the list again\n',
  );
});

for (const [text, input] of [
  ['{"rows": 4}', { rows: 4 }],
  ['[1, "a"]', [1, 'a']],
  ['4', 4],
  ['four rows', 'four rows'],
] as const) {
  test(`"job put" parses the function input ${text} as ${JSON.stringify(input)}`, async () => {
    const { cli, backend } = await serve();
    const executorFlags = ['--executor-config', 'module=[a].mjs', '--executor-config', `input=${text}`];

    const put = '--name f --schedule @hourly --executor function --targets 1'.split(' ');
    const { code, error } = await cli(['job', 'put', ...put, ...executorFlags]);

    assert.equal(code, 0, error);
    assert.deepEqual(backend.stored.get('f')?.job.executorConfig, { module: '[a].mjs', input });
  });
}

test('`job put` reads field names case-insensitively', async () => {
  const { cli, backend } = await serve();

  const { code, error } = await cli(
    ['job', 'put', '-'],
    '{"Name":"a","Schedule":"@hourly","Command":"date","Targets":1}',
  );

  assert.deepEqual([code, error], [0, '']);
  assert.equal(backend.stored.get('a')?.job.schedule, '@hourly');
});

for (const [what, flags, config] of [
  ['a time limit', ['--executor-config', 'timeout=5m'], { command: 'old', shell: 'true', env: 'A=1', timeout: '5m' }],
  ['the command', ['--command', 'new'], { command: 'new', shell: 'true', env: 'A=1' }],
  ['the whole config', ['--executor-config', 'command=new'], { command: 'new' }],
] as const) {
  test(`flags of "job put" change ${what} of a job piped from "job get"`, async () => {
    const { cli, backend } = await serve();
    const initialFlags = [
      '--schedule',
      '@hourly',
      '--targets',
      '1',
      '--command',
      'old',
      '--executor-config',
      'env=A=1',
    ];
    await cli(['job', 'put', '--name', 'a', ...initialFlags]);
    const shown = await cli(['job', 'get', 'a', '--json']);

    const { code, error } = await cli(['job', 'put', '-', ...flags], shown.out);

    assert.equal(code, 0, error);
    assert.deepEqual(backend.stored.get('a')?.job.executorConfig, config);
  });
}

test('`job put` warns about previous settings that the new job omits', async () => {
  const { cli, backend } = await serve();
  const put = (...flags: string[]) =>
    cli(['job', 'put', '--name', 'a', '--command', 'date', '--schedule', '@daily', ...flags]);
  await put('--retries', '3', '--tag', 'role=db', '--timeout', '10m', '--targets', '1', '--owner', 'me');

  const replaced = await put('--targets', '2', '--retries', '0');
  const again = await put('--targets', '1');
  const withJsonFlag = await put('--json');

  assert.equal(replaced.error, 'warning: job a: the job lost: owner me, tags role=db, timeout 10m0s\n');
  assert.equal(again.error, '');
  assert.equal(withJsonFlag.error.includes('lost'), false);
  assert.equal(backend.stored.get('a')?.job.timeoutMs, null);
});

test('`job put` warns about dropped settings for each job of a list', async () => {
  const { cli } = await serve();
  const job = (name: string, extraFields = {}) => ({
    name,
    command: 'date',
    schedule: '@daily',
    targets: 1,
    ...extraFields,
  });
  await cli(['job', 'put', '-'], JSON.stringify([job('a', { timeout: '10m' }), job('b', { retries: 3 })]));

  const { code, error } = await cli(
    ['job', 'put', '-'],
    JSON.stringify([job('a'), job('b', { retries: 1 }), job('c')]),
  );

  assert.deepEqual([code, error], [0, 'warning: job a: the job lost: timeout 10m0s\n']);
});
