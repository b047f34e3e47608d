import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { withScheme } from '../../src/cli/commands/common/server-address.ts';
import { Addresses } from '../../src/client/addresses.ts';
import { connect } from '../../src/client/connect.ts';
import { openHttpClient } from '../../src/client/http-client.ts';
import { freePort } from '../helpers/free-port.ts';

const OPTION_NAMES = { url: '--url', cluster: '', natsCreds: '', token: '' };
const PAUSE = { operation: 'pause', name: 'a' } as const;

/** A server that responds with its name, and records the request IDs of writes. */
async function serve(name: string, isLeader = false) {
  const state = {
    isLeader,
    writes: [] as unknown[],
    authorization: undefined as string | undefined,
    respond: (_request: IncomingMessage, response: ServerResponse): unknown =>
      response.setHeader('Carillon-Leader', String(state.isLeader)).end(JSON.stringify({ name })),
  };
  const server = createServer((request, response) => {
    state.authorization = request.headers.authorization;
    if (request.url === '/v1/isleader') return response.writeHead(state.isLeader ? 200 : 404).end();
    if (request.method === 'POST') state.writes.push(request.headers['idempotency-key']);
    return state.respond(request, response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const stop = () => server.close().closeAllConnections();
  after(stop);
  return Object.assign(state, { stop, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
}

function open(...servers: readonly { url: string }[]) {
  const client = openHttpClient({ url: servers.map(({ url }) => url).join(', '), names: OPTION_NAMES });
  after(() => client.close());
  return client;
}

test('the first request goes to the leader, wherever it is in the address list', async () => {
  const [dead, follower, leader] = [`http://127.0.0.1:${await freePort()}`, await serve('s2'), await serve('s3', true)];
  const carillon = await connect([dead, new URL(follower.url), leader.url]);
  after(() => carillon.close());

  assert.deepEqual(await carillon.call('pause', { name: 'a' }), { name: 's3' });
});

test('a request to a stopped or unavailable server is retried on the next server with the same request ID', async () => {
  const [first, second, third] = [await serve('s1', true), await serve('s2'), await serve('s3')];
  first.respond = (_request, response) => response.writeHead(503).end();
  second.stop();
  const client = open(first, second, third);

  const { text } = await client.call(PAUSE);

  assert.deepEqual([text, third.writes], ['{"name":"s3"}', first.writes]);
  assert.equal(client.endpoints?.current().url, third.url);
});

test('a request whose response is lost is retried at the next address with the same request ID', async () => {
  const [first, second] = [await serve('s1', true), await serve('s2')];
  const carillon = await connect(`${first.url},${second.url},`);
  after(() => carillon.close());
  first.respond = (request) => request.socket.destroy();

  assert.deepEqual(await carillon.call('pause', { name: 'a' }), { name: 's2' });
  assert.deepEqual([first.writes.length, second.writes], [1, first.writes]);
});

test('a response that never ends times out, and the next request goes to another server', async () => {
  const [first, second] = [await serve('s1', true), await serve('s2')];
  first.respond = (_request, response) => response.write('{');
  const client = open(first, second);

  await assert.rejects(client.call({ ...PAUSE, timeoutMs: 50 }), {
    code: 'outcome-unknown',
    message: /did not answer/,
  });

  assert.equal((await client.call(PAUSE)).text, '{"name":"s2"}');
});

test('if no address responds, the error lists them all', async () => {
  const urls = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];

  const error = await connect(urls).catch((thrown: Error) => thrown);

  for (const url of urls) assert.match(String(error), new RegExp(`cannot reach ${url}: nothing listens`));
});

test('an address list with mixed or missing URL schemes is rejected', async () => {
  for (const url of ['http://127.0.0.1:1,nats://127.0.0.1:2', 'http://127.0.0.1:1,127.0.0.1:2', []])
    await assert.rejects(connect(url), { code: 'invalid', message: /is not a(n| server) address/ });
});

test('credentials in an address are sent as basic authentication, even if they contain a comma', async () => {
  const server = await serve('s1');

  await open({ url: server.url.replace('//', '//ann:a,b@') }).call(PAUSE);

  assert.equal(server.authorization, `Basic ${btoa('ann:a,b')}`);
});

test('the client looks for the leader at most every five seconds, and falls back to a follower if no leader responds', async () => {
  let nowMs = 0;
  let roles: Record<string, boolean> = { a: false, b: true, c: false };
  const probe = async (name: string) => roles[name] ?? Promise.reject(new Error('silent'));
  const addresses = new Addresses(['a', 'b', 'c'], probe, () => nowMs);
  const searchAt = async (atMs: number, newRoles: typeof roles) => {
    [nowMs, roles] = [atMs, newRoles];
    await addresses.findLeader();
    return addresses.current;
  };

  assert.equal(await searchAt(0, roles), 'b');
  assert.equal(await searchAt(4_999, { a: false, b: false, c: true }), 'b');
  assert.equal(await searchAt(5_000, roles), 'c');
  assert.equal(await searchAt(10_000, { a: false, b: false, c: false }), 'c');
  assert.equal(await searchAt(15_000, { b: false }), 'b');
  assert.equal(await searchAt(20_000, {}), 'b');
});

test('concurrent failures at one address advance the client only to the next address', () => {
  const addresses = new Addresses(['a', 'b', 'c'], async () => false);

  addresses.failOver('a');
  addresses.failOver('a');

  assert.equal(addresses.current, 'b');
});

test('the command line adds a scheme to each address of a list', () => {
  assert.equal(withScheme('s1:8080,https://s2'), 'http://s1:8080,https://s2');
});

for (const status of [404, 521]) {
  test(`a request that gets ${status} from a proxy is retried at the next address with the same request ID`, async () => {
    const [first, second] = [await serve('s1', true), await serve('s2')];
    const carillon = await connect([first.url, second.url]);
    after(() => carillon.close());
    first.respond = (_request, response) => response.writeHead(status).end('unavailable');

    assert.deepEqual(await carillon.call('pause', { name: 'a' }), { name: 's2' });
    assert.deepEqual(second.writes, first.writes);
  });
}

test('a 404 from an address that has never worked is not retried', async () => {
  const server = await serve('other');
  server.respond = (_request, response) => response.writeHead(404).end();
  const carillon = await connect(server.url);
  after(() => carillon.close());

  await assert.rejects(carillon.call('pause', { name: 'a' }), /does not look like a Carillon server/);
  assert.equal(server.writes.length, 1);
});

for (const event of ['a timeout', 'a suspension of the process'])
  test(`no pooled connection is reused after ${event}`, async ({ mock }) => {
    const server = await serve('s1');
    const client = open(server);
    const stale = new Set<unknown>();
    server.respond = ({ socket }, response) => stale.add(socket) && response.end('{}');
    await Promise.all([1, 2, 3].map(() => client.call(PAUSE)));
    server.respond = ({ socket }, response) => stale.has(socket) || response.end('{}');

    if (event === 'a timeout') await assert.rejects(client.call({ ...PAUSE, timeoutMs: 20 }));
    else mock.timers.enable({ apis: ['Date'], now: Date.now() + 60_000 });

    assert.deepEqual([stale.size, (await client.call({ ...PAUSE, timeoutMs: 10_000 })).status], [3, 200]);
  });
