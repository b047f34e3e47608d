import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import type { Messages } from '../../src/api/notifications/schemas.ts';
import type { Attention } from '../../src/api/problems/schemas.ts';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startMailServer } from '../helpers/mail-server.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

const KEY = 'T0p-s3cret-key';
const EVENTS = ['--on', 'all-problems'];
const [hook, mails, directory] = await Promise.all([
  startWebReceiver(({ path, headers }) =>
    path.startsWith('/broken') ? [401, `no ${headers.authorization}`] : [200, ''],
  ),
  startMailServer({ refuses: { 'gone@example.org': '550 no such user', 'echo@example.org': `550 not with ${KEY}` } }),
  temporaryDirectory(),
]);
after(() => Promise.all([hook.close(), mails.close()]));

async function runJob(node: DevNode, name: string, extra: object = {}): Promise<void> {
  await node.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', command: 'exit 3', ...extra } });
  assert.equal((await node.call('POST', `/v1/jobs/${name}/run`)).status, 200);
}

async function put(node: DevNode, name: string, body: object): Promise<void> {
  const { status, text } = await node.call('PUT', `/v1/receivers/${name}`, { body });
  assert.equal(status, 200, text);
}

function received(start: string, pattern: RegExp): Promise<unknown> {
  return until(`${start} gets ${pattern}`, async () =>
    hook.requests.find(({ path, body }) => path.startsWith(start) && pattern.test(body)),
  );
}

const textAt = async (node: DevNode, path: string): Promise<string> => (await node.call('GET', path)).text;

test('one command sets up alerts, whose credentials appear nowhere, and which survive a restart and a restore', async () => {
  const node = await startDevNode();
  const [password, backup] = [join(directory, 'password'), join(directory, 'backup.gz')];
  await writeFile(password, `${KEY}\n`);
  const smtp = `--mail-host 127.0.0.1 --mail-port ${mails.port} --mail-username me --mail-password-file ${password}`;
  assert.match(await textAt(node, '/v1/doctor'), /carillon notification add/);

  await put(node, 'prod', { type: 'webhook', url: `${hook.url}/prod`, secret: KEY, labels: { env: 'prod' } });
  await runJob(node, 'at-once', { metadata: { env: 'prod' } });
  await received('/prod', /at-once/);
  const slack = await node.cli('notification', 'add', 'ops', '--slack', `${hook.url}/ops/${KEY}`, ...EVENTS);
  const email = await node.cli(
    'notification',
    'add',
    'ann',
    '--email',
    'ann@example.org',
    ...smtp.split(' '),
    ...EVENTS,
  );
  await put(node, 'named', { type: 'webhook', url: `${hook.url}/named`, on: 'none' });
  await runJob(node, 'backup');
  await runJob(node, 'backup', { command: 'true' });
  await runJob(node, 'thief', { env: { URL: 'secret:ops' }, command: 'echo $URL', notify: { to: ['named'] } });

  assert.deepEqual([slack.code, email.code], [0, 0], slack.error + email.error);
  assert.match(slack.out, /failed, recovered, .*cluster-problem, cluster-recovered\na test notification was delivered/);
  assert.equal((await mails.next()).login, `me ${KEY}`);
  await until('the email arrives', async () =>
    mails.mails.find(({ text }) => text.includes('[Carillon] backup failed')),
  );
  await received(`/ops/${KEY}`, /backup failed/);
  await received('/ops', /backup .*(recovered|again)/);
  await received('/named', /thief.*secret|secret.*thief/);
  assert.deepEqual(
    hook.requests.map(({ path }) => path).filter((path) => !path.startsWith('/ops')),
    ['/prod', '/named'],
  );
  assert.match(await textAt(node, '/v1/doctor'), /all servers have the same channels/);
  assert.equal((await node.cli('backup', backup)).code, 0);
  const [audit, { out: list }] = [await textAt(node, '/v1/audit'), await node.cli('notification', 'list')];
  assert.match(audit, /receiver-set/);
  assert.match(list, /^prod +webhook +127\.0\.0\.1:\d+ +env=prod +failed,/m);
  const shown = [audit, await textAt(node, '/v1/messages'), slack.out, node.log(), gunzipSync(await readFile(backup))];
  assert.deepEqual(
    shown.filter((text) => text.includes(KEY)),
    [],
  );

  await node.stop();
  const restarted = await startDevNode({ directory: node.directory });
  await runJob(restarted, 'restarted');
  await received('/ops', /restarted failed/);
  await restarted.stop();

  const other = await startDevNode();
  assert.match((await other.cli('restore', backup)).error, /receiver ops: .* key that this server lacks: add it again/);
  await put(other, 'ann', { type: 'slack', url: `${hook.url}/again` });
  await runJob(other, 'added');
  await received('/again', /added failed/);
  assert.match(await textAt(other, '/v1/doctor'), /receiver ops: it is encrypted/);
  await other.stop();
  await writeFile(join(other.directory, 'secrets.key'), await readFile(join(node.directory, 'secrets.key')));
  const restored = await startDevNode({ directory: other.directory });
  await runJob(restored, 'restored');
  await received('/ops', /restored failed/);
  await restored.stop();
});

test('undelivered notifications need attention until they are dismissed, and again after the next one', async () => {
  const node = await startDevNode({
    args: `--mail-host 127.0.0.1 --mail-port ${mails.port} --mail-from a@example.org`.split(' '),
  });
  const undelivered = async () => (JSON.parse(await textAt(node, '/v1/attention')) as Attention).undelivered;
  const untilCount = (count: number) =>
    until(`${count} are undelivered`, async () => (await undelivered())?.count === count || undefined);
  const added = await node.cli(
    'notification',
    'add',
    'ops',
    '--webhook',
    `${hook.url}/broken`,
    '--header',
    `Authorization: Bearer ${KEY}`,
  );
  await put(node, 'gone', { type: 'email', to: 'gone@example.org', on: 'all-problems' });

  await runJob(node, 'first');
  await untilCount(2);

  assert.equal(added.code, 1);
  assert.match(added.error, /the test notification failed: status 401: no \*\*\* \*\*\*/);
  assert.match(
    (await node.cli('run', 'failures')).out,
    /\(notifications\) +2 undelivered .*carillon notification list/,
  );
  assert.match(await textAt(node, '/v1/doctor'), /1 notification could not be delivered/);
  assert.equal((await node.cli('notification', 'dismiss')).code, 0);
  assert.equal(await undelivered(), undefined);
  assert.doesNotMatch(await textAt(node, '/v1/doctor'), /could not be delivered/);
  assert.equal((await node.call('GET', '/v1/messages')).body['waiting'], 1);
  assert.equal((await node.cli('notification', 'delete', 'gone')).out, 'gone is deleted\n');
  await runJob(node, 'second');
  await untilCount(1);
  assert.match(
    (await node.cli('notification', 'delete', 'ops')).error,
    /1 pending notification .*notification dismiss/,
  );
  await node.cli('notification', 'dismiss');
  assert.equal(await undelivered(), undefined);
  await node.stop();
});

test('deleting a receiver warns of the jobs that refer to it', async (t) => {
  const node = await startDevNode();
  t.after(() => node.stop());
  const receiver = { type: 'webhook', url: `${hook.url}/referred`, on: 'none' };
  for (const name of ['used', 'unused']) await put(node, name, receiver);
  const job = { schedule: '@manually', command: 'exit 3', notify: { to: ['used'] } };
  await node.call('PUT', '/v1/jobs', { body: [...'abcdef'].map((name) => ({ name, ...job })) });

  assert.equal((await node.cli('notification', 'delete', 'unused')).error, '');
  assert.match((await node.cli('notification', 'delete', 'used')).error, /used .* 6 jobs \(a, b, c, d, e, and more\)/);

  await put(node, 'used', receiver);
  await node.call('POST', '/v1/jobs/a/run');
  await received('/referred', /failed/);
});

test('a receiver in the rules file takes precedence, and invalid or excess receivers are refused', async () => {
  const rules = join(directory, 'rules');
  const [file, valid] = [
    { type: 'slack', url: `${hook.url}/file` },
    { type: 'slack', url: `${hook.url}/${KEY}` },
  ];
  const email = { type: 'email', to: 'a@example.org' };
  await writeFile(rules, JSON.stringify({ receivers: { file } }));
  const node = await startDevNode({ args: ['--notifications-file', rules] });
  const listed = async () => (JSON.parse(await textAt(node, '/v1/messages')) as Messages).receivers;
  const refuse = async (name: string, body: object, pattern: RegExp): Promise<void> => {
    const reply = await node.call('PUT', `/v1/receivers/${name}`, { body });
    assert.match(String(reply.body['detail']), pattern);
    assert.ok(!reply.text.includes(KEY), reply.text);
  };

  await refuse('file', valid, /takes precedence: choose another name/);
  await refuse('owner', valid, /owner_email/);
  await refuse('a@b', valid, /is no name of a receiver/);
  for (const [body, pattern] of [
    [{ type: 'nats' }, /type: is not known/],
    [{ type: 'slack' }, /url: /],
    [{ ...valid, url_file: rules }, /unknown field: url_file; allowed: /],
    [{ ...valid, url: `file:///${KEY}` }, /url: is not valid/],
    [{ ...valid, url: `${hook.url}/{{${KEY}}}` }, /url: is not valid/],
    [{ ...valid, url: `${valid.url}${'a'.repeat(16_384)}` }, /too large/],
    [{ ...valid, type: 'webhook', headers: KEY }, /headers: is not valid/],
    [{ ...valid, type: 'webhook', secret: 'secret:key' }, /refers to a secret/],
    [{ ...valid, on: 'faild' }, /did you mean failed/],
    [{ ...valid, labels: { a: 'a'.repeat(250) } }, /labels.*(too large|long)/],
    [email, /mail_host: is missing/],
    [{ ...email, to: 'a@example.org, b@example.org' }, /to: is not valid/],
    [{ ...email, mail_host: '127.0.0.1:25' }, /without a port/],
    [{ ...email, mail_host: '127.0.0.1', mail_password: KEY }, /mail_username: is missing/],
  ] as const)
    await refuse('ops', body, pattern);
  assert.equal(await listed(), undefined);
  for (let index = 0; index < 32; index += 1) await put(node, `r${index}`, valid);
  await refuse('excess', valid, /32 receivers already/);
  assert.match((await node.call('DELETE', '/v1/receivers/file')).text, /remove it there/);
  assert.equal((await node.call('POST', '/v1/messages/test?receiver=typo')).status, 404);
  const { token } = (await node.call('POST', '/v1/tokens/team', { body: { role: 'operator', jobs: 'a*' } })).body;
  const scoped = { headers: { authorization: `Bearer ${token}` } };
  assert.deepEqual(Object.keys((await node.call('GET', '/v1/messages', scoped)).body), [
    'given_up',
    'waiting',
    'items',
  ]);
  for (const action of ['dismiss', 'test?receiver=r0'])
    assert.equal((await node.call('POST', `/v1/messages/${action}`, scoped)).status, 403);

  await writeFile(rules, JSON.stringify({ receivers: { r0: file } }));
  process.kill(node.pid, 'SIGHUP');

  assert.match(await until('the clash is listed', async () => (await listed())?.[0]?.problem), /takes precedence/);
  await node.call('POST', '/v1/messages/test?receiver=r0');
  assert.equal(hook.requests.at(-1)?.path, '/file');
  assert.equal((await node.call('DELETE', '/v1/receivers/r0')).status, 200);
  assert.equal((await node.call('POST', '/v1/messages/test')).items.length, 32);
  await node.stop();
});

test('the problems that reach nobody are named, and one command widens a receiver without its credentials', async () => {
  const node = await startDevNode();
  const doctor = async () =>
    (await node.cli('doctor')).out.split('\n').filter((line) => / notifications .*(nobody|same channels)/.test(line));
  const added = await node.cli('notification', 'add', 'ops', '--slack', `${hook.url}/wide`, '--on', 'failed,started');
  await node.call('PUT', '/v1/queues/mail', { body: { start_within: '1s' } });
  const before = await doctor();

  const typo = await node.cli('notification', 'update', 'ops', '--on', 'all-problem');
  const moved = await node.call('PATCH', '/v1/receivers/ops', { body: { url: `${hook.url}/elsewhere` } });
  const widened = await node.cli(...(/carillon (notification update .*)/.exec(added.error)?.[1] ?? '').split(' '));
  await node.call('POST', '/v1/jobs/mail/runs', { body: { runs: [{ payload: 1 }] } });

  assert.match(added.error, /no receiver gets these problems: .*runs without a worker or node, .*cluster problems/);
  assert.match(
    before.join('\n'),
    /^ +WARNING .*for mail, nobody .* hung or slow runs.*\n +WARNING .*cluster problems$/,
  );
  assert.match(typo.error, /all-problems/);
  assert.match(moved.text, /unknown field: url;/);
  assert.match(widened.out, /problem, resolved, cluster-problem, cluster-recovered, started\n/);
  assert.doesNotMatch(widened.error, /no receiver/);
  assert.match((await doctor()).join('\n'), /^ +ok .*$/);
  await received('/wide', /mail needs attention: 1 failed run/);
  const late = await node.cli('notification', 'add', 'late', '--slack', `${hook.url}/late`, ...EVENTS);
  assert.doesNotMatch(late.error, /are not sent again/);
  await received('/late', /mail needs attention: 1 failed run/);
  await node.stop();
});

test("notification update --all-jobs removes a receiver's labels", async () => {
  const node = await startDevNode();
  await node.call('PUT', '/v1/receivers/ops', { body: { type: 'slack', url: hook.url, labels: { team: 'a' } } });

  const both = await node.call('PATCH', '/v1/receivers/ops', { body: { all_jobs: true, labels: { team: 'b' } } });
  const kept = await node.call('PATCH', '/v1/receivers/ops', { body: { all_jobs: false } });
  const cleared = await node.cli('notification', 'update', 'ops', '--all-jobs', '--json');
  await node.stop();

  assert.match(both.text, /all_jobs.*cannot be used with labels/);
  assert.deepEqual([JSON.parse(kept.text).labels, JSON.parse(cleared.out).labels], [{ team: 'a' }, {}]);
});

test("an owner who cannot be emailed is pointed out, until a receiver's SMTP server sends owners their problems", async () => {
  const node = await startDevNode();
  const smtp = { type: 'email', to: 'ops@example.org', mail_host: '127.0.0.1', mail_port: mails.port, on: 'none' };
  const save = (name: string) => node.cli('job', 'add', name, '--command', 'true', '--owner-email', 'bo@example.org');
  const subjects = () =>
    mails.mails.flatMap(({ text }) => (/^To: bo@/m.test(text) ? /^Subject: .*owned (.*)/m.exec(text)?.[1] : []));
  await put(node, 'relay', { ...smtp, on: 'slow', mail_username: 'me', mail_password: KEY });
  const warned = [await save('first'), await node.cli('notification', 'test', '--job', 'first')];

  await node.cli('notification', 'update', 'relay', '--mail-owners');
  for (const command of ['exit 3', 'true', 'true', 'exit 4'])
    await runJob(node, 'owned', { command, owner_email: 'bo@example.org' });
  await until('the last failure arrives', async () => subjects().find((subject) => subject?.endsWith('4')));

  for (const { error } of warned) assert.match(error, /owner_email gets no emails: .*--mail-owners/);
  assert.deepEqual(subjects(), ['failed: exit code 3', 'has recovered', 'failed: exit code 4']);
  assert.doesNotMatch((await save('second')).error, /owner_email/);
  await runJob(node, 'echo', { command: 'true', owner_email: 'echo@example.org' });
  assert.match((await node.cli('notification', 'test', '--job', 'echo')).out, /not with \*\*\*/);
  const second = await node.call('PUT', '/v1/receivers/other', { body: { ...smtp, mail_owners: true } });
  assert.match(second.text, /'relay' already emails job owners/);
  assert.match((await node.cli('notification', 'delete', 'relay')).error, /job owners no longer get emails/);
  await node.stop();
});

test('new receivers of people get incidents, and existing ones only after the switch that doctor offers', async (t) => {
  const node = await startDevNode();
  t.after(() => node.stop());
  const add = async (name: string, ...flags: string[]) =>
    (await node.cli('notification', 'add', name, '--slack', hook.url, ...flags)).out;
  await add('old', ...EVENTS);

  assert.match(await add('new'), /gets: incident\n/);
  assert.match(await add('new'), /gets: incident\n/);
  assert.match(await add('old'), /gets: failed, /);
  const command = /carillon (notification update old --on \w+)/.exec(await textAt(node, '/v1/doctor'))?.[1] ?? '';
  const switched = await node.cli(...command.split(' '));
  assert.match(switched.out, /gets: incident\n/);
  assert.doesNotMatch(switched.error, /no receiver gets/);
  await runJob(node, 'covered', { command: 'true' });
  assert.doesNotMatch(await textAt(node, '/v1/doctor'), /notification update|nobody is notified/);
});

test('the leader pings a heartbeat URL, and doctor mentions a missing one and links to loopback', async (t) => {
  const node = await startDevNode();
  t.after(() => node.stop());
  await put(node, 'ops', { type: 'slack', url: hook.url });
  assert.match(await textAt(node, '/v1/doctor'), /no heartbeat URL.*lead to a loopback address/);

  const added = await node.cli('notification', 'add', 'alive', '--heartbeat', `${hook.url}/alive`);

  assert.match(added.out, /gets: a ping every minute\na test notification was delivered/);
  assert.doesNotMatch(await textAt(node, '/v1/doctor'), /no heartbeat URL/);
  assert.match((await node.cli('notification', 'update', 'alive', '--on', 'failed')).error, /gets no notifications/);
  await until('a ping follows the test', async () => hook.requests.filter(({ path }) => path === '/alive')[1]);
});

test('switching a webhook to incidents warns that its open alerts will get no closing event', async (t) => {
  const node = await startDevNode();
  t.after(() => node.stop());
  await put(node, 'pager', { type: 'webhook', url: hook.url, on: 'all-problems' });
  const update = async () => (await node.cli('notification', 'update', 'pager', '--on', 'incident')).error;

  assert.match(await update(), /no longer gets recovered.*close its open alerts/);
  assert.doesNotMatch(await update(), /no longer gets/);
});
