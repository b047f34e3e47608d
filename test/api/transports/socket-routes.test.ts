/** The WebSocket transport and the client's socket, with a handler that echoes messages. */
import assert from 'node:assert/strict';
import { EventEmitter, on, once } from 'node:events';
import { Agent, request } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { API } from '../../../src/api/dispatch.ts';
import { LARGE_BODY_BYTES_MAX } from '../../../src/api/json.ts';
import type { Operation } from '../../../src/api/request.ts';
import { createHttpTransport } from '../../../src/api/transports/fastify-http.ts';
import { CodedError } from '../../../src/base/errors.ts';
import { ClientSocket } from '../../../src/client/socket.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { NOW_MS } from '../fake-backend.ts';
import { setup } from '../http-transport.ts';

const PATH = '/v1/work/stream';
const UPGRADE = { Connection: 'Upgrade', Upgrade: 'websocket' };

const echo: Operation['run'] = async (_context, { channel, query }) => {
  assert.ok(channel?.isSocket);
  channel.start({ 'Carillon-Leader': 'false' });
  // The table refuses an unknown parameter before the upgrade, so a known one asks for the failure.
  if ('pretty' in query) throw new CodedError('invalid', 'too late for a status');
  channel.listen({
    onData: (message) => void channel.write(Buffer.from(message).toString()),
    onEnd: () => channel.end(),
    onDrain: () => void channel.write('drained'),
    onShutdown: () => void channel.write('shutdown'),
    onClose: () => {},
  });
  return { status: 101, headers: {}, body: null };
};

async function startServer(apiToken: string | null = null) {
  const clock = new VirtualClock(NOW_MS);
  const operations = API.map((operation) => (operation.isSocket === true ? { ...operation, run: echo } : operation));
  const context = { ...setup({ clock }).context, operations };
  const server = createHttpTransport({ context, apiToken, nodeName: 's1', version: '1' });
  const url = await server.listen({ host: '127.0.0.1', port: 0 });
  after(() => void server.close(0));
  const open = (headers = {}, path = PATH) => {
    const emitter = new EventEmitter();
    const events = on(emitter, 'event');
    const emit = (event: unknown) => void emitter.emit('event', event);
    const listener = { onOpen: (isLeader: boolean) => emit({ isLeader }), onMessage: emit, onClose: emit };
    const socket = new ClientSocket({ url, headers, agent: new Agent() }, path, listener);
    after(() => socket.destroy());
    return { socket, next: async () => (await events.next()).value[0] };
  };
  const send = async (method: string, path: string, headers = {}, body = '') => {
    const [response] = await once(request(url + path, { method, headers, agent: false }).end(body), 'response');
    return { status: response.statusCode, body: await text(response) };
  };
  return { server, clock, url, open, send };
}

test('a WebSocket keeps message boundaries, and an empty message ends it cleanly', async () => {
  const { socket, next } = (await startServer()).open();
  assert.deepEqual(await next(), { isLeader: false });

  for (const message of ['a\nb', 'é', '', 'late']) socket.send(message);

  assert.deepEqual([await next(), await next(), await next()], ['a\nb', 'é', { how: 'clean' }]);
});

test('a WebSocket handshake requires the API token', async () => {
  const { open } = await startServer('secret');

  assert.deepEqual(await open().next(), { how: 'refused', status: 401 });
  assert.deepEqual(await open({ Authorization: 'Bearer secret' }).next(), { isLeader: false });
});

test('a WebSocket handshake with a foreign Origin or Host is rejected', async () => {
  const { open } = await startServer();

  for (const headers of [{ Origin: 'https://other.example' }, { Host: 'other.example' }])
    assert.deepEqual(await open(headers).next(), { how: 'refused', status: 403 });
});

test('a WebSocket route returns 426 without an Upgrade header, and 400 for an incomplete handshake', async () => {
  const { send } = await startServer();

  assert.equal((await send('GET', PATH)).status, 426);
  assert.equal((await send('GET', PATH, { Upgrade: 'websocket' })).status, 426);
  const { status, body } = await send('GET', PATH, UPGRADE);
  assert.equal(status, 400);
  assert.match(body, /invalid WebSocket handshake/);
});

test('routes that are not WebSocket routes ignore an Upgrade header', async () => {
  const { send } = await startServer();
  const job = JSON.stringify({ name: 'a', schedule: 'never ever' });

  const withUpgradeHeader = await send(
    'POST',
    '/v1/jobs',
    { Connection: 'Upgrade, HTTP2-Settings', Upgrade: 'h2c' },
    job,
  );

  assert.match(withUpgradeHeader.body, /never ever/);
  assert.deepEqual(withUpgradeHeader, await send('POST', '/v1/jobs', {}, job));
  assert.equal((await send('GET', '/v1/jobs', UPGRADE)).status, 200);
});

test('a WebSocket handshake pipelined behind an unanswered request closes only its own connection', async () => {
  const { url, send } = await startServer();
  const client = connect(Number(new URL(url).port), '127.0.0.1').resume();
  const head = 'HTTP/1.1\r\nHost: localhost\r\n';

  client.write(`GET /v1/jobs ${head}\r\nGET ${PATH} ${head}Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n`);
  await once(client, 'close');

  assert.equal((await send('GET', '/v1/jobs')).status, 200);
});

test('an error after the WebSocket upgrade is sent as a problem details message', async () => {
  const { next } = (await startServer()).open({}, `${PATH}?pretty`);
  await next();

  assert.equal(JSON.parse(await next()).problem.detail, 'too late for a status');
  assert.deepEqual(await next(), { how: 'clean' });
});

test('a large message causes backpressure, and an oversized one closes the socket', async () => {
  const { socket, next } = (await startServer()).open();
  await next();

  socket.send('x'.repeat(LARGE_BODY_BYTES_MAX));
  assert.deepEqual([(await next()).length, await next()], [LARGE_BODY_BYTES_MAX, 'drained']);
  socket.send('x'.repeat(2 * LARGE_BODY_BYTES_MAX));

  assert.equal((await next()).how, 'unavailable');
});

test('a shutdown notifies the handler, and destroys the socket after the grace period', async () => {
  const { server, clock, open } = await startServer();
  const { next } = open();
  await next();

  const closed = server.close(1_000);
  assert.equal(await next(), 'shutdown');
  clock.advance(1_000);

  assert.equal((await next()).how, 'unavailable');
  await closed;
});
