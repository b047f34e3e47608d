import assert from 'node:assert/strict';
import { at } from '../../../api/http-transport.ts';
import { makeRuns } from '../../../api/repairs/failing-queue.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const ofTenant = (tenant: string, count: number, fields = {}) =>
  makeRuns(count, (index) => ({
    concurrency_key: tenant,
    headers: { tenant, 'X-Request-ID': `${tenant}-${index}` },
    ...fields,
  }));

test('the same flags count, list, search, preview and cancel the runs of one customer', async () => {
  const { ok, enqueue } = await virtualCli({ executor: 'worker' });
  const ids = await enqueue(...ofTenant('acme', 12), ...ofTenant('bolt', 2));

  assert.match(
    await ok('run count --phase active --by concurrency-key'),
    /\nacme +12 +0\nbolt +2 +0\n14 runs in total\n$/,
  );
  assert.match(await ok('run list --header x-request-id=acme-7'), new RegExp(`^RUN.*\n${ids[7]} .*\n$`));
  assert.match(await ok('run search bolt --header x-request-id=bolt-1'), new RegExp(`^${ids[13]} .*\n.*\n$`));
  assert.match(
    await ok('run cancel --concurrency-key acme --dry-run'),
    /(mail +waiting +acme .*\n.*){10}and 2 more\ndry run: 12 runs would be cancelled\n$/,
  );
  assert.equal(await ok('run cancel --concurrency-key acme'), '12 runs cancelled\n');
  assert.equal(await ok('run count --phase active'), '2\n');
});

test('`run delete` needs IDs or --yes, and reports what is lost and what is left', { slow: true }, async () => {
  const { cli, ok, enqueue } = await virtualCli();
  const [other] = await enqueue(...ofTenant('bolt', 1), ...ofTenant('acme', 2));
  await enqueue(...ofTenant('acme', 1, { delay: '1h' }));

  for (const line of [
    'run delete',
    'run delete --job mail --yes',
    'run delete --header= --yes',
    `run delete ${other} --all`,
  ])
    assert.notEqual((await cli(line)).code, 0, line);
  assert.match((await cli('run delete --header tenant=acme')).error, /would delete 2 runs .* add --yes/);
  assert.match(await ok('run delete --header tenant=acme --dry-run'), /2 runs would be deleted \(2 open failures, 0 p/);
  assert.match(await ok(`run delete ${other} --dry-run`), /1 run would be deleted/);
  const { out, error } = await cli('run delete --header tenant=acme --yes');

  assert.deepEqual([out, await ok(`run delete ${other}`)], ['2 runs deleted\n', `run ${other} deleted\n`]);
  assert.match(error, /not deleted: 1 active run/);
  assert.equal(await ok('run count --phase finished'), '0\n');
});

test('`run count --by node` shows the failing worker first, with its tags', { slow: true }, async () => {
  const { ok, post, enqueue } = await virtualCli({ executor: 'worker' });
  await enqueue({}, {}, {}, {});
  const worker = { worker: 'a'.repeat(32), jobs: ['mail'], slots: 1, tags: { version: '2.1' }, wait: '1s' };
  let answer = (await post('/v1/work', worker)).json;
  if (at(answer, 'start.0') === undefined)
    answer = (await post('/v1/work', { ...worker, place: at(answer, 'place') })).json;
  const runs = [{ execution: at(answer, 'start.0.execution'), ended: true, error: 'broken' }];
  await post('/v1/work', { ...worker, place: at(answer, 'place'), runs });
  await enqueue({}, {});

  assert.match(await ok('run count --job mail --by node --limit 1'), /\nworker-\w+ +2 +1 +version=2\.1\n6 runs/);
});

test('a job alone can be previewed, and an empty selection gets a hint', { slow: true }, async () => {
  const { cli, ok, enqueue } = await virtualCli({ executor: 'worker' });
  await enqueue(...ofTenant('acme', 2));

  assert.match(await ok('run cancel --job mail --dry-run'), /2 runs would be cancelled/);
  for (const verb of ['list', 'count', 'cancel']) {
    assert.match((await cli(`run ${verb} --key acme`)).error, /try --concurrency-key/, verb);
    assert.match((await cli(`run ${verb} --node w`)).error, /run count --by node/, verb);
  }
  assert.equal(await ok('run count --phase active'), '2\n');
  assert.equal(await ok('run list --phase delayed'), 'no runs\n');
});

test('`job list --paused` finds a paused queue', async () => {
  const { ok } = await virtualCli({ executor: 'worker' });
  assert.equal(await ok('job list --paused'), 'no jobs\n');
  await ok('queue pause mail --hold');
  assert.match(await ok('job list --paused'), /\nmail /);
});

test('an incomplete or contradictory command changes nothing', { slow: true }, async () => {
  const { cli, ok, enqueue } = await virtualCli({ metadata: { team: 'web' } });
  const [delayed, failed] = await enqueue({ delay: '1h' }, { payload: 'x' });
  const lines = [
    ...['cancel', 'now', 'discard'].flatMap((verb) => [verb, `${verb} --job mail`, `${verb} --label team=web`]),
    ...[`cancel ${delayed}`, `now ${delayed}`, `retry ${failed}`].flatMap((line) => [
      `${line} --dry-run`,
      `${line} --all`,
    ]),
    ...['now --delayed', 'retry --all --limit 1', 'cancel --phase delayd', 'cancel --job mail --concurrency-key='],
    'cancel --header a=1 --header b=2',
  ];

  for (const line of lines) assert.equal((await cli(`run ${line}`)).code, 125, line);

  assert.equal(await ok('run cancel --job mail --phase delayed'), '1 run cancelled\n');
  assert.equal(await ok('run discard --job mail --all'), '1 run discarded\n');
});

for (const [line, count, done] of [
  ['run retry --header tenant=acme', 3, /^3 runs retried\n$/],
  ['run retry --job mail --limit 2', 2, /^(.* is retried as .*\n){2}$/],
  ['run discard --concurrency-key bolt', 1, /^1 run discarded\n$/],
  ['run now --concurrency-key k', 2, /^2 runs made due\n$/],
  ['run now --job mail --key k', 3, /^3 runs of job mail are due now/],
  ['queue retry mail --key acme', 3, /^retried 3 failed runs/],
  ['queue discard mail --all', 4, /^discarded 4 failed runs/],
  ['queue purge mail --only delayed --no-wait', 4, /^cancell\w+ 4 runs/],
] as const)
  test(`\`${line}\` changes as many runs as its dry run has counted`, { slow: true }, async () => {
    const { ok, enqueue } = await virtualCli();
    const delayed = [{ key: 'k' }, ...ofTenant('k', 2), {}].map((run) => ({ ...run, delay: '1h' }));
    await enqueue(...ofTenant('acme', 3, { payload: 'x' }), ...ofTenant('bolt', 1, { payload: 'x' }), ...delayed);

    const { matched, sample } = JSON.parse(await ok(`${line} --dry-run --json`));

    assert.deepEqual([matched, sample.length], [count, count]);
    assert.match(await ok(line), done);
  });

test('`workflow retry --dry-run` lists the failed workflow runs without retrying them', async () => {
  const { ok, call, enqueue, settle, started } = await virtualCli();
  await call('PUT', '/v1/jobs/report', { command: 'true', after: 'mail' });
  await enqueue({});

  const out = await ok('workflow retry --job mail --date 2026-01-01..2026-12-31 --dry-run');
  await settle();

  assert.match(out, /would be retried\n$/);
  assert.equal(started().length, 1);
});

test('`run list` follows a scan through any number of pages, and shows its progress', { slow: true }, async () => {
  const { cli, enqueue } = await virtualCli({ executor: 'worker' }, (url) => url.replace(/limit=\d+/, 'limit=1'));
  await enqueue(...ofTenant('acme', 30));

  const { out, error } = await cli('run list --header tenant=acme --limit 50');

  assert.equal(out.match(/ mail /g)?.length, 30);
  assert.match(error, /^1 matched so far, 1 of about 30 scanned\n$/);
});

test('`plan`, `apply --prune` and `queue delete` say what goes with a job', { slow: true }, async () => {
  const { cli, ok, enqueue } = await virtualCli({ metadata: { team: 'web' } });
  await enqueue({ payload: 'x' }, { delay: '1h' }, { delay: '1h' });
  await ok('queue schedule mail ada --schedule @daily');
  const contents = /2 active runs, 1 finished run, 1 kept failure, 1 schedule\n/;

  for (const verb of ['plan', 'apply'])
    assert.match((await cli(`${verb} -f - --prune --label team=web`, '[]')).error, contents);
  assert.match(await ok('job delete mail --dry-run'), contents);
  const { out, error } = await cli('queue delete mail');
  assert.equal(out, 'queue mail is deleted\n');
  assert.match(error, contents);
});

test('no flag changes the selection unnoticed', async () => {
  const { cli, ok, enqueue } = await virtualCli({ executor: 'worker' });
  await enqueue(...ofTenant('acme', 2, { delay: '1h' }));
  const output = async (line: string) => JSON.stringify(await cli(line));

  assert.match(await output('run cancel --text bolt --text acme'), /only once/);
  assert.match(await output('run list --job mail --since 1h'), /delayed runs are omitted/);
  assert.match(await output('run now --job mail --key acme --phase delayed'), /try --concurrency-key/);
  assert.match(await ok('run now --job mail --key acme --all'), /^2 runs/);
});

test('`run retry --all` reports the failures that retention has dropped', async () => {
  const { cli, enqueue } = await virtualCli({ keep_runs: 1, keep_failures: 1 });
  await enqueue(...makeRuns(5, (payload) => ({ payload })));

  const result = await cli('run retry --all');

  assert.match(JSON.stringify(result), /job mail has dropped \d failed runs/);
  assert.equal(result.code, 1);
});
