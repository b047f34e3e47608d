/** `job add`, `update`, `copy` and `export` against real nodes. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text as readAll } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { carillon } from '../cli/cli.ts';
import { type DevNodeOptions, startDevNode, until } from '../helpers/dev-node.ts';
import { shellWords } from '../helpers/shell-words.ts';

async function start(options: DevNodeOptions = {}) {
  const node = await startDevNode(options);
  after(() => node.stop());
  const cli = (line: string, input = '', url = node.url) =>
    carillon(shellWords(line), { env: { CARILLON_URL: url }, input });
  const ok = async (line: string, input = ''): Promise<string> => {
    const { code, out, error } = await cli(line, input);
    assert.equal(code, 0, `${line}: ${out}${error}`);
    return out;
  };
  const fields = async (name: string, names: string): Promise<unknown[]> => {
    const job = JSON.parse(await ok(`job get ${name} --json`));
    return names.split(' ').map((path) => path.split('.').reduce((value, key) => value?.[key], job));
  };
  return { node, cli, ok, fields };
}

const { node, cli, ok, fields } = await start();

test('`job add` uses the defaults, needs no schedule, and never overwrites', async () => {
  await ok("job add dump --command 'true | cat' --run-on-create");

  for (const line of ['job add dump --command date', 'job copy dump dump'])
    assert.match((await cli(line)).error, /already exists.*carillon job update dump\n/);
  assert.deepEqual(await fields('dump', 'targets pipefail schedule'), [1, true, '@manually']);
  assert.match(await ok('run list --job dump'), /\n.*dump/);
});

test('`job copy` warns of a pause that it drops, and a disabled copy can be paused before it runs', async () => {
  await ok("job add held --schedule '@every 1s' --command true");
  await ok('job pause held');

  assert.match(
    (await cli('job copy held renamed --disabled')).error,
    /pause of held was not copied.*job pause renamed/,
  );
  for (const line of ['job pause renamed', 'job enable renamed', 'job delete held']) await ok(line);

  await until('a time is skipped', async () => /paused/.test(await ok('job fires renamed')) || undefined);
  assert.deepEqual(JSON.parse((await node.call('GET', '/v1/runs?job=renamed')).text).items, []);
  await ok('job delete renamed');
});

test('`job update` keeps the pause, the disabled state, secrets and raw JSON', async () => {
  const options = `--executor-config module=a.mjs --executor-config 'input={"n":12345678901234567890,"f":1.0}'`;
  await ok(`job add raw --executor function ${options} --webhook-secret a-long-random-text --label a=1 --disabled`);
  await ok('job pause raw');
  const [paused] = await fields('raw', 'paused');

  assert.equal(await ok('job update raw --metadata b=2'), '~ raw\n    metadata.b  - -> 2\n1 job updated\n');

  assert.deepEqual(await fields('raw', 'paused disabled webhook_secret'), [paused, true, 'a-long-random-text']);
  assert.match(await ok('job export raw'), /input: \{"n":12345678901234567890,"f":1\.0\}\n/);
  assert.match((await cli('job export raw')).error, /webhook_secret looks like a secret/);
});

test('`job update` turns flags off, resets fields, and resolves the defaults again', async () => {
  await ok("job add edit --command 'true | cat' --no-pipefail --disabled --timeout 1m --env A=1 --env B=2");
  await ok('job add parent --command true');

  await ok('job update edit --no-disabled --reset timeout --env A- --tag role=web:2 --after parent');
  const edited = await fields('edit', 'pipefail disabled timeout env targets schedule');
  await ok('job update edit --reset pipefail --reset tags --reset after');

  assert.deepEqual(edited, [false, false, null, { B: '2' }, null, '']);
  assert.deepEqual(await fields('edit', 'pipefail targets schedule'), [true, 1, '@manually']);
});

test('the HTTP options change one header or option at a time, and mistakes change nothing', async () => {
  await ok(`job add ping --http-url ${node.url} --body x --header 'A: 1' --header 'B: 2' --header 'C: 3'`);
  await ok("job update ping --header 'a: 4' --header B- --expect-code 204");
  const before = await ok('job export');

  for (const [line, expected] of [
    ['ping --command date', /has the executor http.*--executor shell/],
    ['ping --reset timeuot', /did you mean timeout/],
    ['ping --env A-', /env has no A/],
    ['ping --timeout soon', /job ping: timeout "soon"/],
    ['ping --after nothing --dry-run', /no parent job nothing/],
    ['ping pong --retries 1', /pong/],
    ['--all --label team=db --retries 1', /--label sets a label here, and does not select/],
    ['--retries 1', /names, --with-label or --all/],
    ['ping', /nothing to change/],
  ] as const) {
    const { code, error } = await cli(`job update ${line}`);
    assert.match(error, expected);
    assert.equal(code, 125);
  }

  assert.equal(await ok('job export'), before);
  assert.deepEqual(await fields('ping', 'executor_config'), [
    { url: node.url, method: 'POST', body: 'x', headers: 'C: 3\na: 4', expectCode: '204' },
  ]);
  await ok('job update ping --executor shell --command date');
  assert.deepEqual(await fields('ping', 'executor_config'), [{ command: 'date', shell: 'true' }]);
});

test('`job update` does not overwrite a change that was made after it read the job', async (t) => {
  await ok('job add race --command true');
  const proxy = createServer(async (request, response) => {
    const { method = '', url = '' } = request;
    if (url.includes('plan')) await node.call('POST', '/v1/jobs/race/toggle');
    const { status, text } = await node.call(method, url, { body: (await readAll(request)) || undefined });
    response.writeHead(status, { 'content-type': 'application/json' }).end(text);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  t.after(() => proxy.close().closeAllConnections());

  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const { code, error } = await cli('job update race --retries 2', '', url);

  assert.match(error, /left as it is; repeat the command/);
  assert.deepEqual([code, ...(await fields('race', 'disabled retries'))], [125, true, 0]);
});

test('a copy and an export keep the defaults and values of a job, whatever the cluster settings', async () => {
  await ok("job put --name old --schedule '0 2 1 6 *' --targets all --command 'true | cat' --env A=no --env B=1.10");
  await ok("job add off --command 'true | cat' --no-pipefail --inputs v=1.10 --retry delay=3s --notify after=1");
  await ok(`job add keys --executor function --executor-config module=a.mjs --executor-config 'input={"2":1,"1":2}'`);
  await ok('queue create mail');
  await ok('cluster set --default-targets all');

  await ok('job copy old new');
  await ok('job update off --retries 1');

  const yaml = 'name: new\nschedule: 0 2 1 6 *\ncommand: true | cat\ntargets: all\nenv:\n  A: "no"\n  B: "1.10"\n';
  assert.equal(await ok('job export new'), yaml);
  assert.deepEqual(await fields('off', 'targets pipefail'), [1, false]);
  for (const line of ['job export', 'job export --json'])
    assert.match(await ok('plan -f -', await ok(line)), /^no change/);
});

test('`job update --all` shows and changes more jobs than fit in a request', async () => {
  const { ok, fields } = await start();
  const command = `echo ${'x'.repeat(10_000)}`;
  const jobs = Array.from({ length: 60 }, (_, n) => ({ name: `j${n}`, schedule: '@manually', command }));
  await ok('job put -', JSON.stringify(jobs));
  await ok('exec -- true');
  await ok('job update j1 j2 --retries 1');

  const shown = await ok('job update --all --retries 1 --dry-run');
  const adopted = await ok('job update --all --retries 1 --defaults 2027');

  assert.match(shown, /^~ j0\n +retries +0 -> 1\n.*\n58 jobs would be updated, 2 unch/s);
  assert.match(adopted, /\n58 jobs updated, 2 unchanged\n$/);
  assert.deepEqual(await fields('j9', 'retries targets'), [1, 1]);
});

test('a change to jobs or their calendar warns once if it skips their next scheduled time', async () => {
  for (const name of ['skip-a', 'skip-b']) await ok(`job add ${name} --schedule '0 3 1 1 *' --command true`);
  await ok('calendar put nights', 'mon-sun 00:00-06:00');
  const warnings = async (line: string, input = '') => (await cli(line, input)).error.match(/^.*skipped.*$/gm) ?? [];
  const warning =
    'warning: 2 jobs (skip-a, skip-b): the next scheduled time will be skipped: calendar nights lists it as closed';

  assert.deepEqual(await warnings('job update skip-a skip-b --calendars nights'), [warning]);
  assert.deepEqual(await warnings('job update skip-a --retries 1'), []);
  assert.deepEqual(await warnings('calendar put nights', 'mon-sun 00:00-07:00'), []);
  assert.deepEqual(await warnings('calendar put nights', 'mon-sun 06:00-24:00'), []);
  assert.deepEqual(await warnings('calendar put nights', '01-01'), [warning]);
  assert.deepEqual(await warnings('job update skip-a --on-closed next'), []);
});

test('`job update` prints an error that several jobs share once, except with `--json`', async () => {
  for (const name of ['same-a', 'same-b']) await ok(`job add ${name} --schedule @yearly --command true`);

  const { code, out, error } = await cli('job update same-a same-b --calendars none');
  const json = await cli('job update same-a same-b --calendars none --json');

  assert.deepEqual([code, out], [125, '0 jobs updated, 2 refused\n']);
  assert.match(error, /^carillon: 2 jobs \(same-a, same-b\): calendars "none": there is no calendar .*\n$/);
  assert.deepEqual(json.error.match(/job same-.:/g), ['job same-a:', 'job same-b:']);
});
