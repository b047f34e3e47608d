/** The commands that a new user guesses. Each works without a warning, or its error names a command that does. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'nats';
import { carillon } from '../cli/cli.ts';
import { carillon as spawn, startNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { freeJoinPort } from '../helpers/free-port.ts';
import { findNatsServer, startNatsServer } from '../helpers/nats-server.ts';
import { shellWords } from '../helpers/shell-words.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

const NOISE = /warning|feature.level|data format|older (?:server|version)/i;
const HTTP = ['--http-addr', '127.0.0.1:0'];

test('each task of a first week succeeds with the guess, or with the command that its error names', async (t) => {
  const folder = await temporaryDirectory();
  const [key, rules, file] = [join(folder, 'key'), join(folder, 'rules.json'), join(folder, 'jobs.yaml')];
  const [site, natsAddress] = [await startWebReceiver(), `127.0.0.1:${await freeJoinPort()}`];
  await carillon(['cluster', 'key', key]);
  await writeFile(rules, JSON.stringify({ receivers: { ops: { type: 'webhook', url: site.url } } }), { mode: 0o600 });
  const flags = `--join ${natsAddress} --bootstrap-expect 1 --cluster-key-file ${key} --notifications-file ${rules}`;
  const node = await startNode('server', {
    args: [...HTTP, ...shellWords(`${flags} --node-name a --tag role=batch`)],
    environment: { PATH: `${join(await findNatsServer(), '..')}:/usr/bin:/bin` },
  });
  t.after(() => node.stop().finally(() => site.close()));
  const env = { CARILLON_URL: node.url, CARILLON_TOKEN: (await carillon(['cluster', 'token', key])).out.trim() };
  const cli = (line: string, input = '') => carillon(shellWords(line), { env, input });
  const works = async (line: string, input = ''): Promise<string> => {
    const { code, out, error } = await cli(line, input);
    assert.equal(code, 0, `${line}: ${error}`);
    assert.doesNotMatch(out + error, NOISE, line);
    return out;
  };
  /** Checks that the guess fails with the advice, and returns that with its placeholders filled in. */
  const advised = async (guess: string, advice: string, values: Record<string, string> = {}): Promise<string> => {
    const { code, error } = await cli(guess);
    assert.ok(code === 125 && error.includes(`carillon ${advice}`), `${guess}: ${error}`);
    return advice.replace(/\b[A-Z]+\b/g, (word) => values[word] ?? word);
  };
  const NAME = 'nightly';
  // Warnings about placement use a cached list of nodes.
  const probe = JSON.stringify({ name: 'probe', schedule: '@daily', command: 'true', tags: { role: 'batch' } });
  await until('the server knows its node', async () => (await cli('plan -f -', probe)).error === '' || undefined);

  const script = "--schedule '0 2 1 6 *' --command 'echo done' --tag role=batch";
  await works(`${await advised(`job create nightly ${script}`, 'job add nightly')} ${script}`);
  assert.match(await works('job run nightly --wait'), /done/);

  await works(await advised('secret set API_TOKEN xyz', 'secret set NAME', { NAME: 'API_TOKEN' }), 'long-enough');
  const http = await advised(
    `job create ping --url ${site.url} --method POST --header 'X-Key: secret:API_TOKEN'`,
    "job add NAME --http-url URL --method POST --header 'Name: value'",
    { NAME: 'ping', URL: site.url },
  );
  await works(http.replace('Name: value', 'X-Key: secret:API_TOKEN'));
  await works('job run ping');
  assert.deepEqual(
    site.requests.map(({ method, headers }) => [method, headers['x-key']]),
    [['POST', 'long-enough']],
  );

  const alert = `job update nightly --notify ${site.url}`;
  await works(await advised(alert, 'job update NAME --notify to=RECEIVER', { NAME, RECEIVER: 'ops' }));
  await works("job update nightly --command 'cat /no/such/file | wc'");
  assert.equal((await cli('job run nightly')).code, 1);
  await until('the alert arrives', async () => site.requests[1]);
  const list = await advised('run list --job nightly --status failed', 'run list --job NAME --failed', { NAME });
  const [, run] = /\n(\S+)/.exec(await works(list)) ?? [];
  assert.match(await works(`run logs ${run}`), /No such file/);

  await works(await advised('job edit nightly', 'job update NAME --schedule @daily', { NAME }));
  await works("job update nightly --schedule '0 3 1 6 *' --command true");
  await works('job clone nightly nightly2');
  const names = { NAME: 'nightly2', NEW: 'nightly-db' };
  const rename = await advised(
    'job rename nightly2 nightly-db',
    'job copy NAME NEW && carillon job delete NAME',
    names,
  );
  for (const step of rename.split(' && carillon ')) await works(step);
  await works('job pause nightly');
  await works('job resume nightly');
  await works(`${await advised('job create b --after nightly', 'job add b')} --after nightly --command true`);

  await writeFile(join(folder, 'crontab'), '0 3 * * * /bin/true\n');
  const imported = await cli(`import crontab ${folder}/crontab`);
  assert.deepEqual([imported.code, imported.out.includes('/bin/true')], [0, true]);
  await writeFile(file, await works('job export'));
  const plan = await advised(`apply -f ${file} --dry-run`, 'plan -f FILE', { FILE: file });
  assert.match(await works(plan), /^no change: 4 jobs/);

  const tls = { ca: (await carillon(['cluster', 'ca', key])).out };
  const nats = await connect({ servers: natsAddress, user: 'client', pass: env.CARILLON_TOKEN, tls });
  t.after(() => nats.close());
  const request = async (subject = '', body = '') => (await nats.request(subject, body, { timeout: 20_000 })).string();
  const { detail } = JSON.parse(await request('carillon.jobs.nightly.run', '{}'));
  const [, subject, body] = /nats req (\S+) '(.+)'/.exec(detail) ?? [];
  assert.match(await request(subject, body?.replace('NAME', NAME)), /"state":"succeeded"/);
  const guessed = JSON.parse(await request(subject?.replace(/run$/, 'create'), '{}'));
  const inWords = JSON.stringify({ name: 'in-words', schedule: 'yearly at 9am', command: 'true' });
  assert.equal(JSON.parse(await request(/send it to (\S+)/.exec(guessed.detail)?.[1], inWords)).schedule, '0 9 1 1 *');

  const [, create = ''] = /carillon (token create [^"]+)/.exec((await node.call('GET', '/metrics')).text) ?? [];
  const headers = { Authorization: `Bearer ${(await works(create)).trim()}` };
  assert.match((await node.call('GET', '/metrics', { headers })).text, /HELP carillon_job_last_success.*job-metrics/);
  await works(await advised('token create ci --role read-only', 'token create ci --role viewer'));

  await works('queue create emails --retries 3');
  await works(await advised("queue add emails '{}'", 'queue enqueue NAME --payload TEXT', { NAME: 'emails' }));
  await works(await advised('queue retry emails --failed', 'queue retry NAME --all', { NAME: 'emails' }));

  await works(`backup ${folder}/backup`);
  await works('job delete ping');
  await works(`restore ${folder}/backup --jobs-only`);
  await works('job get ping');
  await works('node drain a');
  assert.doesNotMatch(node.log(), NOISE);
});

test('guessed server options name the commands that start a node and a cluster', async (t) => {
  const nats = await startNatsServer();
  t.after(() => nats.stop());
  assert.match((await spawn(['server', '--dev'])).error, /: carillon dev\n/);
  const { error } = await spawn(shellWords(`server --name a --nats ${nats.url} --bootstrap-expect 3`));
  const [, flags = ''] = /: carillon server (--.+)/.exec(error) ?? assert.fail(error);

  const start = (name: string) =>
    startNode('server', { args: [...HTTP, ...shellWords(flags.replace('NAME', name).replace('URL', nats.url))] });
  const servers = await Promise.all(['a', 'b', 'c'].map(start));

  for (const { out, error } of await Promise.all(servers.map((server) => server.stop('SIGKILL'))))
    assert.doesNotMatch(out + error, NOISE);
});
