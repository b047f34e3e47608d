/** Applications that log in to the built-in NATS with their own token. `--nats-role` has its default, `admin`. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { Msg, NatsConnection } from 'nats';
import { sha256Hex } from '../../../src/base/hash.ts';
import { carillon, until } from '../../helpers/dev-node.ts';
import { API, type Login, request, startForLogins, type TokenLogins } from '../../helpers/token-logins.ts';

let fixture: TokenLogins;
let shopLogin: Login;
let shop: NatsConnection;
let bank: NatsConnection;
let client: NatsConnection;
let firstResponse: unknown;

before(async () => {
  fixture = await startForLogins(['s1']);
  client = await fixture.dial({ user: 'client', pass: fixture.admin });
  firstResponse = await request(client, `${API}.job.list`).then(({ status }) => status, String);
  shopLogin = await fixture.createToken('shop', { role: 'runner', labels: { team: 'shop' } });
  bank = await logIn('bank', { role: 'runner', jobs: ['bank-*'] });
  shop = await fixture.logIn(shopLogin);
  const metadata = { team: 'shop' };
  await fixture.putJob({ name: 'shop-echo', command: 'echo hello', metadata });
  await fixture.putJob({ name: 'bank-echo', command: 'echo hello' });
  await fixture.putJob({ name: 'shop-order', executor: 'worker', nats_subjects: ['orders.*'], metadata });
  await fixture.putJob({ name: 'bank-order', executor: 'worker', nats_subjects: ['orders.>', 'payments'] });
});
after(() => fixture?.close());

async function logIn(name: string, permissions: object): Promise<NatsConnection> {
  return fixture.logIn(await fixture.createToken(name, permissions));
}

async function collect(connection: NatsConnection, subject: string): Promise<readonly Msg[]> {
  const messages: Msg[] = [];
  connection.subscribe(subject, { callback: (error, message) => void (error ?? messages.push(message)) });
  await connection.flush();
  return messages;
}

async function waitingRuns(job: string): Promise<unknown> {
  return (await fixture.cluster.call('GET', `/v1/queues/${job}?consistent=true`)).body['waiting'];
}

test('a new server answers on NATS as soon as /readyz succeeds', () => {
  assert.equal(firstResponse, 200);
});

test('a NATS login cannot exceed the role and scope of its token, or act as another caller', async () => {
  const permitted = await request(shop, `${API}.job.run`, { name: 'shop-echo' });
  const outOfScope = await request(shop, `${API}.job.run`, { name: 'bank-echo' });
  const put = await request(shop, `${API}.job.put`, { name: 'shop-new', command: 'id', metadata: { team: 'shop' } });
  const other = await request(shop, `${API}.token.list`, {}, { Authorization: `Bearer ${fixture.admin}` });

  assert.deepEqual(
    [permitted.body.run.state, outOfScope.status, put.status, other.status],
    ['succeeded', 403, 403, 401],
  );
  const audit = await fixture.cluster.call('GET', '/v1/audit?consistent=true');
  assert.match(audit.text, /token shop \(NATS\)/);
  assert.doesNotMatch(audit.text, /\$2b\$/);
});

test('a NATS login cannot start a job that its token may not run, even on a shared subject', async () => {
  const viewer = await logIn('viewer', { role: 'viewer' });

  const shared = await request(shop, 'orders.paid', {}, { 'Nats-Msg-Id': 'one' });
  const retry = await request(shop, 'orders.paid', {}, { 'Nats-Msg-Id': 'one' });
  const refused = await Promise.all([
    ...['payments', 'orders.eu.paid', 'unused'].map((subject) => request(shop, subject)),
    request(viewer, 'orders.paid'),
  ]);

  assert.deepEqual([shared.body.job, retry.body.run.id], ['shop-order', shared.body.run.id]);
  assert.deepEqual(
    refused.map(({ status }) => status),
    [403, 403, 403, 403],
  );
  assert.deepEqual([await waitingRuns('shop-order'), await waitingRuns('bank-order')], [1, 0]);
  assert.match((await request(shop, `${API}.job.run-get`, { id: shared.body.run.id })).text, /token shop/);
});

test("a label-scoped token loses access to a job's NATS subjects when the job's label changes", async () => {
  const job = { name: 'moved', executor: 'worker', nats_subjects: ['moved'] };

  await fixture.putJob({ ...job, metadata: { team: 'shop' } });
  const permitted = await request(shop, 'moved');
  await fixture.putJob({ ...job, metadata: { team: 'bank' } });
  const outOfScope = await request(shop, 'moved');

  assert.deepEqual([permitted.status, outOfScope.status], [200, 403]);
});

test("a NATS login cannot exceed its token's cap on waiting runs by publishing messages", async () => {
  await fixture.putJob({ name: 'capped', executor: 'worker', nats_subjects: ['capped'] });
  const capped = await logIn('capped', { role: 'runner', jobs: ['capped'], max_waiting: 2 });

  const replies = await Promise.all([1, 2, 3, 4].map(() => request(capped, 'capped')));

  assert.deepEqual(replies.map(({ status }) => status).sort(), [200, 200, 429, 429]);
});

test("a NATS login cannot read other logins' requests and responses, or other teams' job events", async () => {
  const overheard = await Promise.all(['_INBOX.>', '>', `${API}.>`].map((subject) => collect(bank, subject)));
  const events = await collect(bank, 'carillon.*.events.>');

  await request(shop, `${API}.job.run`, { name: 'shop-echo' });
  await request(client, `${API}.job.run`, { name: 'bank-echo' });
  await until('the last event arrives', async () => events.find(({ subject }) => subject.endsWith('.succeeded')));

  assert.deepEqual(overheard.flat(), []);
  assert.deepEqual([...new Set(events.map((event) => JSON.parse(event.string()).job.name))], ['bank-echo']);
});

test('a NATS login cannot send to other clients or nodes, directly or through a reply subject', async () => {
  const event = 'carillon.demo.events.job.forged';
  const seen = await Promise.all(
    [client, bank].flatMap((connection) => [collect(connection, '_INBOX.other'), collect(connection, event)]),
  );

  for (const subject of ['payments', '_INBOX.other', event, `_INBOX.${'x'.repeat(4_050)}`]) {
    shop.publish(subject, '{}');
    shop.publish(`${API}.job.list`, '', { reply: subject });
    shop.publish('orders.paid', '', { reply: subject });
  }
  const last = await request(shop, 'orders.paid');
  await Promise.all([client.flush(), bank.flush()]);

  assert.deepEqual([last.status, seen.flat(), await waitingRuns('bank-order')], [200, [], 0]);
  assert.equal((await request(shop, 'carillon.demo.leader')).status, 404);
  assert.equal((await request(shop, '$SRV.STATS')).status, 404);
});

test('a revoked or expired token cannot stay connected to NATS', async () => {
  const login = await fixture.createToken('revoked', { role: 'runner' });
  const expiring = [await fixture.logIn(login), await logIn('brief', { role: 'viewer', expires: '6s' })];

  await fixture.cluster.call('DELETE', '/v1/tokens/revoked');
  await logIn('revoked', { role: 'admin' });

  await until('both are disconnected', async () => expiring.every((connection) => connection.isClosed()) || undefined);
  await assert.rejects(fixture.dial(login), /Authorization/);
  assert.equal((await request(shop, `${API}.cluster.whoami`)).body.token, 'shop');
});

test('the buffered messages of a revoked token cannot start runs', async () => {
  const job = { name: 'backlog', executor: 'worker', nats_subjects: ['backlog'] };
  await fixture.putJob({ ...job, max_backlog: 1 });
  const publisher = await logIn('publisher', { role: 'runner' });
  await request(publisher, 'backlog');
  for (const payload of ['a', 'b', 'c']) publisher.publish('backlog', payload);
  await request(publisher, `${API}.cluster.whoami`);

  await fixture.cluster.call('DELETE', '/v1/tokens/publisher');
  await publisher.closed();
  await fixture.putJob({ ...job, max_backlog: 10 });
  await request(client, 'backlog');

  assert.equal(await waitingRuns('backlog'), 2);
});

test('nobody can log in to NATS with a stored hash of a token', async () => {
  const config = await readFile(join(fixture.cluster.node('s1').directory, 'nats.conf'), 'utf8');
  const [, stored = ''] = /"user":"shop","password":"([^"]+)"/.exec(config) ?? [];

  assert.match(stored, /^\$2b\$/);
  for (const pass of [stored, sha256Hex(shopLogin.pass)])
    await assert.rejects(fixture.dial({ user: 'shop', pass }), /Authorization/);
});

test('a token named `client` gets a NATS user name that differs from the built-in `client` user', async () => {
  const { pass } = await fixture.createToken('client', { role: 'viewer' });
  const { items } = await fixture.cluster.call('GET', '/v1/tokens');

  const permitted = await fixture.logIn({
    user: String(items.find(({ name }) => name === 'client')?.['nats_user']),
    pass,
  });

  assert.equal((await request(permitted, `${API}.cluster.whoami`)).body.role, 'viewer');
  assert.equal((await request(client, `${API}.cluster.whoami`)).body.role, 'admin');
});

test("a new token's first request is answered, however soon NATS accepts the login", async () => {
  // NATS checks every connection's password during a reload, so these make it take longer.
  const others = await Promise.all(Array.from({ length: 50 }, () => fixture.dial(shopLogin)));

  for (const name of ['new-1', 'new-2', 'new-3', 'new-4', 'new-5']) {
    const login = await fixture.createToken(name, { role: 'viewer' });
    let connection: NatsConnection | undefined;
    while (connection === undefined) connection = await fixture.dial(login).catch(() => undefined);

    const response = await request(connection, `${API}.cluster.whoami`).catch(async (error: Error) => {
      // NATS closes a connection whose login overlaps the start of a reload. Unlike a dropped request, the client sees that.
      if (!connection.isClosed()) throw error;
      return request(await fixture.dial(login), `${API}.cluster.whoami`);
    });

    assert.equal(response.body.token, name);
  }
  await Promise.all(others.map((connection) => connection.close()));
});

test('the command line needs only a NATS address and a token', async () => {
  const envWithToken = (token: string) => ({ CARILLON_URL: `nats://${fixture.servers[0]}`, CARILLON_TOKEN: token });

  const [run, admin, unknown] = await Promise.all([
    carillon(['job', 'run', 'shop-echo', '--follow'], envWithToken(shopLogin.pass)),
    carillon(['whoami'], envWithToken(fixture.admin)),
    carillon(['whoami'], envWithToken(`carillon_${'0'.repeat(64)}`)),
  ]);

  assert.match(run.out, /hello/, run.error);
  assert.match(admin.out, /admin/, admin.error);
  assert.match(unknown.error, /replace an older token/);
});

test('a request that is not UTF-8 gets an error', async () => {
  const latin1 = Buffer.from('{"name":"shop-order","payload":"café"}', 'latin1');

  for (const connection of [shop, client])
    for (const subject of [`${API}.job.run`, 'orders.paid']) {
      const { status, body } = await request(connection, subject, latin1);

      assert.equal(status, 400);
      assert.match(body.detail, /not UTF-8/);
    }
});

test('a response larger than max_payload becomes an error', async () => {
  const job = { command: `echo ${'é'.repeat(15_000)}`, metadata: { team: 'shop' } };
  await Promise.all(Array.from({ length: 40 }, (_, index) => fixture.putJob({ ...job, name: `large-${index}` })));

  for (const connection of [shop, client]) {
    const list = await request(connection, `${API}.job.list`);
    const echoed = await request(connection, `${API}.job.get`, { name: ['x'.repeat(1_048_500)] });

    assert.deepEqual([list.status, list.body.code], [413, 'too-large']);
    assert.match(String(echoed.status), /^(400|413)$/);
  }
});
