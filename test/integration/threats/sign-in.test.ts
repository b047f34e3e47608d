/** Single sign-on against a real provider, on three servers behind a load balancer that alternates between them. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { createServer, type OutgoingHttpHeaders, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { type Balancer, openBalancer } from '../../helpers/balancer.ts';
import { Cluster } from '../../helpers/cluster.ts';
import { carillon, MAIN_COMMAND, type ProcessResult, temporaryDirectory, until } from '../../helpers/dev-node.ts';
import {
  authorize,
  type IdentityProvider,
  ROLE_MAPPINGS,
  startIdentityProvider,
} from '../../helpers/identity-provider.ts';

const ADMIN = 'the-token-of-the-file';
const PROXY = { address: '127.0.0.2', secret: 'the-secret-of-the-proxy' };
const JOB = { schedule: '@manually', command: 'true' };

let cluster: Cluster;
let balancer: Balancer;
let provider: IdentityProvider;
let directory: string;

before(async () => {
  directory = await temporaryDirectory();
  cluster = await Cluster.create({ headers: bearer(ADMIN) });
  balancer = await openBalancer(() => [...cluster.servers.values()].map(({ url }) => url));
  provider = await startIdentityProvider(balancer.url);
  await writeFile(join(directory, 'token'), ADMIN, { mode: 0o600 });
  await writeFile(join(directory, 'proxy'), PROXY.secret, { mode: 0o600 });
  await configure();
  const args = ['--api-token-file', join(directory, 'token'), '--sso-file', join(directory, 'sso.json')];
  await Promise.all(
    ['s1', 's2', 's3'].map((name) => cluster.startServer(name, [...args, '--public-url', balancer.url])),
  );
  await cluster.untilNewestLevel();
});

after(async () => {
  balancer?.close();
  await Promise.all([provider?.stop(), cluster?.close()]);
});

/** Writes the SSO file, and has all running servers reload it. */
async function configure({ roles = ROLE_MAPPINGS, lifetime = '1h' } = {}): Promise<void> {
  const proxy = { trusted: [`${PROXY.address}/32`], secret_file: join(directory, 'proxy') };
  const oidc = { ...provider.settings, session_lifetime: lifetime };
  await writeFile(join(directory, 'sso.json'), JSON.stringify({ oidc, proxy, roles }));
  for (const server of cluster.servers.values()) {
    const reloads = (): number => server.log().split('reloaded the SSO file').length;
    const reloadsBefore = reloads();
    process.kill(server.pid, 'SIGHUP');
    await until('the SSO file is reloaded', async () => reloads() > reloadsBefore || undefined);
  }
}

function bearer(token: string): Record<string, string> {
  return { Authorization: `Bearer ${token}` };
}

type Fields = Readonly<Record<string, unknown>> & { readonly status?: number };

/** Returns the fields of the response and its `status`. */
function send(
  route: string,
  headers: OutgoingHttpHeaders = {},
  body?: object,
  localAddress = '127.0.0.1',
): Promise<Fields> {
  const [method, path] = route.split(' ');
  const base = localAddress === '127.0.0.1' ? balancer.url : cluster.anyServer.url;
  return new Promise((resolve, reject) => {
    request(base + path, { method, headers, localAddress, agent: false }, (response) =>
      json(response).then((fields) => resolve({ ...Object(fields), status: response.statusCode }), reject),
    )
      .on('error', reject)
      .end(body && JSON.stringify(body));
  });
}

/** Runs a sign-in up to the provider's response. */
async function start(account: string, fields: object = {}): Promise<{ flow: string; response: string }> {
  const { url, flow, detail } = await send('POST /v1/sign-in/start', {}, fields);
  assert.equal(detail, undefined);
  return { flow: String(flow), response: (await authorize(String(url), account)).search };
}

const finish = (body: object): Promise<Fields> => send('POST /v1/sign-in/finish', {}, body);
const whoami = (token: string): Promise<Fields> => send('GET /v1/whoami', bearer(token));

async function signIn(account: string, fields: object = {}): Promise<string> {
  const { token, detail } = await finish(await start(account, fields));
  assert.equal(detail, undefined);
  return String(token);
}

async function untilRefusedEverywhere(token: string, reason: string): Promise<void> {
  for (const server of cluster.servers.values()) {
    const query = () => server.call('GET', '/v1/whoami', { headers: bearer(token) });
    await until(
      `the session is refused as ${reason}`,
      async () => (await query()).body['reason'] === reason || undefined,
    );
  }
}

/** Opens the change stream. `ended` resolves when the server ends it. */
async function openStream(token: string): Promise<{ readonly ended: Promise<string> }> {
  const events = await fetch(`${balancer.url}/v1/events`, {
    headers: bearer(token),
    signal: AbortSignal.timeout(40_000),
  });
  assert.equal(events.status, 200);
  return { ended: events.text() };
}

/** A change makes open streams check their credential now, instead of at their next heartbeat. */
async function changeSomething(): Promise<void> {
  await cluster.call('POST', '/v1/jobs', {
    body: { ...JOB, name: 'db-change', displayname: String(Date.now()) },
    status: 201,
  });
}

async function auditNames(job: string): Promise<readonly string[]> {
  const { items } = await send(`GET /v1/audit?job=${job}&consistent=true`, bearer(ADMIN));
  return (items as readonly Fields[]).map(({ by }) => String(by)).reverse();
}

test('nobody can use the API without signing in, over HTTP or NATS', async () => {
  await cluster.untilAllServeNats();
  const overNats = ['whoami', '--url', cluster.nats.url, '--cluster', cluster.name];

  assert.equal((await send('GET /v1/jobs')).status, 401);
  assert.match((await carillon(overNats)).error, /asks for its API token/);
  assert.match((await carillon(overNats, { CARILLON_TOKEN: await signIn('cat') })).out, /^ROLE +viewer$/m);
});

test('a person in several groups cannot combine the permissions of those groups in one session', async () => {
  const token = await signIn('bob');
  await cluster.call('POST', '/v1/jobs', { body: { ...JOB, name: 'web' }, status: 201 });

  assert.ok(token.length < 500, 'hundreds of groups do not enlarge the session');
  assert.equal((await send('POST /v1/jobs', bearer(token), { ...JOB, name: 'db-dump' })).status, 201);
  assert.match(
    String((await send('GET /v1/jobs/web?consistent=true', bearer(token)))['detail']),
    /user bob@example.org may not/,
  );
  assert.equal((await send('GET /v1/tokens', bearer(token))).status, 403);
  const asStaff = await signIn('bob', { group: 'staff' });
  assert.equal((await send('GET /v1/jobs/web', bearer(asStaff))).status, 200);
  assert.equal((await send('DELETE /v1/jobs/db-dump', bearer(asStaff))).status, 403);
  assert.equal((await finish(await start('bob', { group: 'ops' }))).status, 403);
});

for (const [who, account, message] of [
  ['in no mapped group', 'eve', /eve@example.org is not in any group that has a role.*these groups: sales/],
  ['with an unverified email address', 'unverified', /has not verified the email address/],
  ['whom the provider refuses', 'stranger', /access_denied/],
] as const) {
  test(`a person ${who} cannot get a session`, async () => {
    const { status, detail, token } = await finish(await start(account));

    assert.deepEqual([status, token], [403, undefined]);
    assert.match(String(detail), message);
  });
}

test('nobody can forge or alter a session', async () => {
  const token = await signIn('cat');
  const { flow } = await start('cat');
  const claims = Buffer.from(JSON.stringify({ method: 'oidc', user: 'ann', groups: ['ops'] })).toString('base64url');
  const altered = [20, 40, 80].map(
    (index) => token.slice(0, index) + (token[index] === 'A' ? 'B' : 'A') + token.slice(index + 1),
  );

  for (const forged of [
    ...altered,
    token.slice(0, -8),
    ...[claims, flow, ''].map((text) => `carillon_session_${text}`),
  ])
    assert.equal((await whoami(forged)).status, 401, forged);
  assert.equal((await whoami(token))['role'], 'viewer');
});

test("nobody can replay a provider's response, or use it in another sign-in", async () => {
  const [ann, cat] = [await start('ann'), await start('cat')];
  const withOwnState = new URLSearchParams(cat.response);
  withOwnState.set('code', new URLSearchParams(ann.response).get('code') ?? '');

  assert.match(String((await finish({ ...cat, response: ann.response }))['detail']), /state/);
  assert.match(String((await finish({ ...cat, response: withOwnState.toString() }))['detail']), /invalid_grant/);
  assert.equal((await finish(cat)).status, 200);
  assert.match(String((await finish(cat))['detail']), /invalid_grant/);
});

test('the callback cannot redirect to another site', async () => {
  const locationFor = async (returnTo: string): Promise<string | null> => {
    const query = new URLSearchParams({ code: 'c', state: `s.${returnTo}` });
    return (await fetch(`${balancer.url}/v1/sign-in/callback?${query}`, { redirect: 'manual' })).headers.get(
      'location',
    );
  };

  for (const returnTo of ['//example', '8080@example', 'https://example', '22', '99999', '']) {
    assert.equal(await locationFor(returnTo), null);
    assert.equal((await send('POST /v1/sign-in/start', {}, { return_to: returnTo })).status, 400);
  }
  assert.equal(await locationFor('ui'), '../../ui/#signed-in?code=c&state=s.ui');
});

test('a session cannot be used after a sign-out or a revocation, and the person can sign in again', async () => {
  const [bob, cat] = [await signIn('bob'), await signIn('cat')];
  const stream = await openStream(cat);
  assert.equal((await send('DELETE /v1/sessions/cat@example.org', bearer(bob))).status, 403);

  assert.equal((await send('POST /v1/sign-out', bearer(bob)))['user'], 'bob@example.org');
  assert.equal(
    (await carillon(['session', 'revoke', 'Cat@example.org', '--url', balancer.url], { CARILLON_TOKEN: ADMIN })).code,
    0,
  );

  for (const token of [bob, cat]) await untilRefusedEverywhere(token, 'session-ended');
  await changeSomething();
  await stream.ended;
  assert.equal((await whoami(await signIn('cat')))['role'], 'viewer');
  const { items } = await send('GET /v1/audit?operation=session-revoke&refused=false&consistent=true', bearer(ADMIN));
  assert.deepEqual(
    (items as readonly Fields[]).map(({ about }) => about),
    ['cat@example.org'],
  );
});

test('a session cannot keep a role that its group has lost', async (context) => {
  context.after(() => configure());
  const [ann, cat] = [await signIn('ann'), await signIn('cat')];
  const stream = await openStream(ann);

  await configure({ roles: [{ group: 'ops', role: 'runner' }] });

  assert.equal((await whoami(ann))['role'], 'runner');
  assert.equal((await whoami(cat))['reason'], 'no-role');
  await changeSomething();
  await stream.ended;
});

test('a session cannot be used after it expires, even for an open stream', async (context) => {
  context.after(() => configure());
  const token = await signIn('cat');
  const stream = await openStream(token);

  await configure({ lifetime: '1s' });

  await untilRefusedEverywhere(token, 'session-expired');
  await changeSomething();
  await stream.ended;
});

const AS_ADMIN = {
  'X-Forwarded-User': 'deploy',
  'X-Forwarded-Groups': 'sales, ops',
  'Carillon-Proxy-Secret': PROXY.secret,
};

test("only a trusted proxy with its secret can assert a user's identity", async () => {
  const query = (headers: OutgoingHttpHeaders, from = PROXY.address) =>
    send('GET /v1/whoami', { ...AS_ADMIN, ...headers }, undefined, from);

  assert.equal((await query({}))['role'], 'admin');
  assert.equal((await query({ 'X-Forwarded-For': PROXY.address }, '127.0.0.3'))['reason'], 'token-missing');
  assert.equal((await query({ 'Carillon-Proxy-Secret': 'a guess' }))['reason'], 'proxy-refused');
  assert.equal((await query({ 'X-Forwarded-Groups': ['ops', 'staff'] }))['reason'], 'proxy-refused');
  assert.equal((await query({ 'X-Forwarded-User': 'j\xfcrgen' }))['reason'], 'proxy-refused');
  assert.equal((await query({ 'X-Forwarded-Groups': 'sales' }))['reason'], 'no-role');
});

test("another site cannot act through a person's proxy login", async () => {
  const put = (Origin: string) =>
    send('POST /v1/jobs', { ...AS_ADMIN, Origin }, { ...JOB, name: 'csrf' }, PROXY.address);

  assert.equal((await put('https://other.example')).status, 403);
  assert.equal((await put(cluster.anyServer.url)).status, 201);
});

test('a token cannot impersonate a person in the audit log, nor one person another', async () => {
  const { token } = await send('POST /v1/tokens/deploy', bearer(ADMIN), { role: 'operator' });
  const put = (command: string, headers: OutgoingHttpHeaders, from?: string) =>
    send('POST /v1/jobs', headers, { ...JOB, name: 'audited', command }, from);

  await put('a', { ...bearer(await signIn('ann')), 'X-Forwarded-User': 'bob@example.org' });
  await put('b', AS_ADMIN, PROXY.address);
  await put('c', bearer(String(token)));
  await put('d', { ...bearer(ADMIN), 'Carillon-Caller': 'ann@example.org (127.0.0.1) via SSO' });

  assert.deepEqual(await auditNames('audited'), [
    'ann@example.org (127.0.0.1) via SSO',
    'deploy (127.0.0.2) via trusted proxy',
    'token deploy (127.0.0.1)',
    'ann@example.org (127.0.0.1) via SSO (127.0.0.1)',
  ]);
});

/** Runs `carillon login` and plays the browser. Returns the last page, and the command's exit code and output. */
async function logIn(
  account: string,
  args: readonly string[],
  env: Record<string, string>,
): Promise<{ page: string } & Pick<ProcessResult, 'code' | 'out'>> {
  const [program, ...argv] = MAIN_COMMAND;
  const child = spawn(program, [...argv, 'login', ...args], {
    env: { PATH: '/usr/bin:/bin', ...env },
    timeout: 60_000,
  });
  const closed = once(child, 'close');
  let out = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      out += chunk;
    });
  const url = await until('login prints an address', async () => /^ {2}(http\S+)\n/m.exec(out)?.[1]);
  const page = await (await fetch(await authorize(url, account))).text();
  if (env['BROWSER'] === undefined) child.stdin.write(`${page.trim().split('\n').at(-1)}\n`);
  const [code] = await closed;
  return { page, code, out };
}

test('`carillon login` saves a CLI context, with or without a browser, and `carillon logout` ends the session', async () => {
  const env = { XDG_CONFIG_HOME: await temporaryDirectory() };
  const file = join(env.XDG_CONFIG_HOME, 'carillon/contexts.json');

  const withBrowser = await logIn('ann', [balancer.url, '--context', 'prod'], { ...env, BROWSER: 'true' });
  const pasted = await logIn('cat', [cluster.anyServer.url, '--context', 'direct'], env);
  const refused = await logIn('eve', ['--context', 'prod'], { ...env, BROWSER: 'true' });

  assert.match(withBrowser.page, /^Signed in as ann@example.org/);
  assert.match(pasted.out, /logged in as cat@example.org, with the role viewer/);
  assert.deepEqual([withBrowser.code, pasted.code, refused.code], [0, 0, 125]);
  assert.equal((await stat(file)).mode & 0o777, 0o600);
  assert.match((await carillon(['context', 'list'], env)).out, /^prod +\S+ +ann@example.org.*\ndirect \* +\S+ +cat@/m);
  assert.match((await carillon(['whoami'], env)).out, /cat@example.org/);
  assert.match((await carillon(['whoami'], { ...env, CARILLON_CONTEXT: 'prod' })).out, /ann@example.org/);
  assert.match((await carillon(['whoami'], { ...env, CARILLON_TOKEN: ADMIN })).out, /^ROLE +admin$/m);
  const { token } = JSON.parse(await readFile(file, 'utf8')).contexts[0];
  assert.equal((await carillon(['logout', '--context', 'prod'], env)).code, 0);
  assert.ok(!(await readFile(file, 'utf8')).includes(token));
  await untilRefusedEverywhere(token, 'session-ended');
});

test("the CLI does not send a saved context's credential to a different URL", async (context) => {
  const env = { XDG_CONFIG_HOME: await temporaryDirectory() };
  const received: (string | undefined)[] = [];
  const other = createServer(({ headers }, response) => {
    received.push(headers.authorization);
    response.end('{}');
  });
  context.after(() => other.close());
  await once(other.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(other.address() as AddressInfo).port}`;
  await carillon(['login', balancer.url, '--context', 'prod', '--token-file', join(directory, 'token')], env);

  await carillon(['whoami'], { ...env, CARILLON_URL: url });
  const { error } = await carillon(['whoami', '--context', 'prod', '--url', url], env);

  assert.deepEqual(received, [undefined]);
  assert.match(error, /--context selects .*, but --url is /);
  assert.match((await carillon(['whoami', '--url', `${balancer.url}/`], env)).out, /^ROLE +admin$/m);
});

test('a provider that is down cannot end sessions or keep a server from starting', async () => {
  const [token, endedToken] = [await signIn('ann'), await signIn('cat')];
  await send('POST /v1/sign-out', bearer(endedToken));
  const pending = await start('ann');
  const leader = await cluster.leader();

  await provider.stop();
  await cluster.stop(leader, 'SIGKILL');
  await cluster.call('POST', '/v1/jobs', { headers: bearer(token), body: { ...JOB, name: 'later' }, status: 201 });
  const restarted = await cluster.startServer(leader);

  assert.equal((await restarted.call('GET', '/v1/whoami', { headers: bearer(endedToken) })).status, 401);
  assert.equal((await restarted.call('GET', '/v1/whoami', { headers: bearer(token) })).status, 200);
  for (const failed of [await send('POST /v1/sign-in/start'), await finish(pending)])
    assert.equal(failed['reason'], 'provider-unavailable');
  await provider.start();
  assert.equal((await whoami(await signIn('ann')))['role'], 'admin');
});

test('people can sign in without a quorum, to see what is wrong', async () => {
  await Promise.all(['s2', 's3'].map((name) => cluster.stop(name, 'SIGKILL')));

  assert.equal((await send('GET /v1/cluster', bearer(await signIn('cat')))).status, 200);
});
