/** Everyday tasks succeed by the first guess, or by following the advice that the guess gets. */
import assert from 'node:assert/strict';
import { at } from '../../../api/http-transport.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

async function withTeams() {
  const node = await virtualCli();
  for (const [name, team] of Object.entries({ invoices: 'billing', dunning: 'billing', thumbnails: 'web' }))
    await node.ok(`job add ${name} --schedule @daily --command true --label team=${team} --timeout 5m`);
  const field = (path: string) =>
    Promise.all(['dunning', 'invoices', 'thumbnails'].map((name) => node.get(`/v1/jobs/${name}`, path)));
  const names = async (flags: string) =>
    (JSON.parse(await node.ok(`job list ${flags} --json`)) as { name: string }[]).map(({ name }) => name);
  return { ...node, field, names };
}

function advisedCommand(text: string): string {
  return /carillon ((?:job|run) [^\n;]+)$/m.exec(text)?.[1] ?? assert.fail(`no command in: ${text}`);
}

test('job update --label advises --with-label, which changes only the jobs with that label', {
  slow: true,
}, async () => {
  const { cli, ok, field } = await withTeams();
  const guess = await cli('job update --label team=billing --timeout 30m');
  const flags = /--with-label \S+/.exec(guess.error)?.[0];
  const before = await field('timeout');

  const dryRun = await ok(`job update ${flags} --timeout 30m --dry-run`);
  const afterDryRun = await field('timeout');
  const updated = await ok(`job update ${flags} --timeout 30m`);

  assert.notEqual(guess.code, 0);
  assert.match(dryRun, /^2 jobs would be updated$/m);
  assert.deepEqual(afterDryRun, before);
  assert.match(updated, /^2 jobs updated$/m);
  assert.deepEqual(await field('timeout'), ['30m0s', '30m0s', '5m0s']);
});

test('--with-label selects by the old label while --label sets the new one', { slow: true }, async () => {
  const { ok, field } = await withTeams();

  await ok('job update --with-label team=billing --label team=finance');

  assert.deepEqual(await field('metadata.team'), ['finance', 'finance', 'web']);
});

test('job update refuses a selector that matches nothing or is ambiguous, and changes nothing', {
  slow: true,
}, async () => {
  const { cli, field } = await withTeams();
  const before = await field('modified_index');

  for (const [flags, message] of [
    ['--with-label team=biling', /no job has the label team=biling/],
    ['--with-label team=billing --with-label tier=1', /no job has the labels team=billing and tier=1/],
    ['--with-label team=billing --with-label team=web', /--with-label: team is given twice/],
    ['--with-label team', /--with-label team: write name=value/],
    ['--with-label=', /--with-label is empty/],
    ['--with-label team=billing thumbnails', /specify either job names, --with-label or --all/],
    ['--with-label team=billing --all', /specify either job names, --with-label or --all/],
    ['--selector team=billing', /use --with-label/],
  ] as const) {
    const { code, error } = await cli(`job update ${flags} --timeout 30m`);

    assert.notEqual(code, 0, flags);
    assert.match(error, message);
  }
  assert.deepEqual(await field('modified_index'), before);
});

test('job list --search still matches names, and points to the jobs that use the text', { slow: true }, async () => {
  const { cli, post, names } = await withTeams();
  await post('/v1/jobs', { name: 'dump', schedule: '@daily', command: 'pg_dump -h DB1.example.com' });
  await post('/v1/jobs', { name: 'vacuum', schedule: '@daily', command: 'psql', env: { PGHOST: 'db1.example.com' } });
  const request = { method: 'GET', url: 'https://db1.example.com/ping' };
  await post('/v1/jobs', { name: 'ping', schedule: '@daily', executor: 'http', executor_config: request });

  const guess = await cli('job list --search db1.Example.com');

  assert.equal(guess.out, 'no jobs\n');
  assert.match(guess.error, /3 jobs have/);
  assert.deepEqual(await names(advisedCommand(guess.error).replace('job list ', '')), ['dump', 'ping', 'vacuum']);
  assert.deepEqual(await names('--search db1.example.com'), []);
  assert.deepEqual(await names('--uses db1 --search ping'), ['ping']);
  assert.equal((await cli('job list --search invoices')).error, '');
});

test('a search of commands finds neither masked secrets nor jobs outside the scope', { slow: true }, async () => {
  const { call, post, token } = await withTeams();
  const job = { schedule: '@daily', command: 'curl https://me:hunter2@db1/', env: { API_KEY: 'sesame' } };
  await post('/v1/jobs', { ...job, name: 'ours', metadata: { team: 'billing' } });
  await post('/v1/jobs', { ...job, name: 'theirs', metadata: { team: 'web' } });
  await token('root', { role: 'admin' });
  const viewer = await token('reader', { role: 'viewer', labels: { team: 'billing' } });
  const found = async (text: string) =>
    ((await call('GET', `/v1/jobs?uses=${text}`, undefined, viewer)).json as unknown[]).map((one) => at(one, 'name'));

  assert.deepEqual([await found('db1'), await found('hunter'), await found('sesame')], [['ours'], [], []]);
});

test('job export says that it omits a pause, and how to repeat it', { slow: true }, async () => {
  const { cli, ok, names } = await withTeams();
  await ok('job pause invoices');

  const [paused, running] = [await cli('job export invoices'), await cli('job export dunning')];
  await ok('job delete invoices --yes');
  await cli('job put -', paused.out);
  const arrived = await names('--paused');
  await ok(advisedCommand(paused.error));

  assert.match(paused.error, /job invoices: the export omits the pause/);
  assert.equal(running.error, '');
  assert.deepEqual([arrived, await names('--paused')], [[], ['invoices']]);
});

test('job skip advises a pause that ends by itself, not job stop', { slow: true }, async () => {
  const { cli, ok, get } = await withTeams();

  const { code, error } = await cli('job skip invoices');
  const [, until] = /carillon job pause NAME --until (\S+) /.exec(error) ?? [];
  await ok(`job pause invoices --until ${until}`);

  assert.notEqual(code, 0);
  assert.doesNotMatch(error, /stop/);
  assert.match(String(await get('/v1/jobs/invoices', 'paused.until')), /T06:00/);
});

test('run list --search advises run search, which finds the run', { slow: true }, async () => {
  const { cli, ok, enqueue } = await virtualCli();
  const [id = ''] = await enqueue({ payload: { order: 4711 } });

  const { error } = await cli('run list --search 4711');

  assert.doesNotMatch(error, /--batch/);
  assert.ok((await ok(advisedCommand(error).replace('TEXT', '4711'))).includes(id));
});

test('guesses at paused and stale jobs lead to the flags that list them', { slow: true }, async () => {
  const { cli, ok, names, cluster, settle } = await withTeams();
  cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  for (const name of ['thumbnails', 'dunning']) await ok(`job run ${name} --no-wait`).then(settle);
  await ok('job pause invoices');
  const advised = async (guess: string) => names(advisedCommand((await cli(guess)).error).replace('job list ', ''));

  assert.deepEqual(await advised('job list --status paused'), ['invoices']);
  assert.deepEqual((await advised('job list --not-run-since 14d')).slice(0, 2), ['thumbnails', 'dunning']);
});

test('guesses at --format, run list --sort and job pause --from get advice that works', { slow: true }, async () => {
  const { cli, ok } = await withTeams();

  for (const command of ['job stats', 'job upcoming', 'audit']) {
    assert.match((await cli(`${command} --format csv`)).error, /use --json/);
    assert.equal(typeof JSON.parse((await ok(`${command} --json`)).split('\n')[0] ?? ''), 'object');
  }
  assert.match(await ok(advisedCommand((await cli('run list --sort duration')).error)), /\ninvoices /);
  const { error } = await cli('job pause invoices --from 2026-01-05');
  const [, put = '', update = ''] = /carillon (calendar .*), then carillon (.*)/.exec(error) ?? assert.fail(error);
  const fill = (line: string) => line.replace('CALENDAR', 'freeze').replace('NAME', 'invoices').replace('FILE', '-');
  assert.equal((await cli(fill(put), '2026-01-05\n2026-01-06\n')).code, 0);
  await ok(fill(update));
  assert.match(await ok('job upcoming --label team=billing'), /\ninvoices .* 2 skipped/);
});

test('job stats explains an unknown sort field, and a ranking by change without an earlier period', {
  slow: true,
}, async () => {
  const { cli } = await withTeams();

  const unknown = await cli('job stats --sort failures');

  assert.match(unknown.error, /--sort failures: .*success_rate/);
  assert.doesNotMatch(unknown.error, /_sort/);
  for (const sort of ['change', 'success-rate-change'])
    assert.match((await cli(`job stats --sort ${sort}`)).error, /nothing could be ranked/);
  assert.equal((await cli('job stats --sort runs')).error, '');
});
