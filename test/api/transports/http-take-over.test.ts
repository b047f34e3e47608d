import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { LARGE_BODY_BYTES_MAX } from '../../../src/api/json.ts';
import { createHttpTransport } from '../../../src/api/transports/fastify-http.ts';
import { createNotReadyServer } from '../../../src/api/transports/fastify-probes.ts';
import { FakeBackend, fakeContext } from '../fake-backend.ts';

test('requests are answered while the full server takes over the port from the start-up server', async () => {
  const context = fakeContext(new FakeBackend());
  const startupServer = createNotReadyServer({ context, nodeName: 'alpha', reason: () => 'it waits for s2' });
  const transport = createHttpTransport({ context, nodeName: 'alpha', version: '0.1.0' });
  after(() => transport.close(0));
  const port = Number(new URL(await startupServer.listen({ host: '127.0.0.1', port: 0 })).port);
  const send = async () => {
    const socket = connect(port, '127.0.0.1');
    socket.end('GET /v1/jobs HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n');
    await once(socket, 'connect');
    return { response: text(socket) };
  };

  const beforeTakeOver = await (await send()).response;
  // The kernel has accepted these connections, but neither server has seen them yet.
  const duringTakeOver = await Promise.all(Array.from({ length: 20 }, send));
  await transport.takeOver(startupServer.instance.server, '127.0.0.1');
  const afterTakeOver = await (await send()).response;

  assert.match(beforeTakeOver, /^HTTP\/1\.1 503 [\s\S]*it waits for s2/);
  for (const { response } of duringTakeOver) assert.match(await response, /^HTTP\/1\.1 (503|200) /);
  assert.match(afterTakeOver, /^HTTP\/1\.1 200 /);
});

test('the start-up server asks for a retry of the largest valid request, and does not refuse it as too large', async () => {
  const context = fakeContext(new FakeBackend());
  const { instance } = createNotReadyServer({ context, nodeName: 'alpha', reason: () => 'it waits for s2' });
  const payload = Buffer.alloc(LARGE_BODY_BYTES_MAX, ' ');

  const reply = await instance.inject({ method: 'POST', url: '/v1/queues/mail/runs', payload });

  assert.equal(reply.statusCode, 503, reply.body);
});
