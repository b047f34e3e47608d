/** The request stream, over real sockets and with the real client. */
import assert from 'node:assert/strict';
import { EventEmitter, on } from 'node:events';
import { Agent } from 'node:http';
import type { Duplex } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { STREAM_REQUESTS_MAX } from '../../../src/api/http-constants.ts';
import type { ApiContext } from '../../../src/api/request.ts';
import { createHttpTransport } from '../../../src/api/transports/fastify-http.ts';
import { connect } from '../../../src/client/connect.ts';
import { ClientSocket } from '../../../src/client/socket.ts';
import type { Submission } from '../../../src/scheduler/state/model/intent.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { jobView, NOW_MS, runView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const ENQUEUE_BODY = '{"runs":[{"payload":"é"}]}';

async function listen(t: TestContext, context: ApiContext) {
  const server = createHttpTransport({ context, apiToken: context.access.apiToken, nodeName: 's1', version: '1' });
  const url = await server.listen({ host: '127.0.0.1', port: 0 });
  const paths: string[] = [];
  const upgraded: Duplex[] = [];
  server.instance.server.on('request', (request) => paths.push(request.url ?? ''));
  server.instance.server.on('upgrade', (_request, socket) => upgraded.push(socket));
  t.after(() => void server.close(0));
  const producer = async (token?: string) => {
    const client = await connect(url, { token, note: assert.fail });
    t.after(() => client.close());
    return client;
  };
  /** Returns a client once it has switched from HTTP requests to the stream. */
  const streamingProducer = async (token?: string) => {
    const client = await producer(token);
    for (let before = -1; before < paths.length; await client.start('mail')) before = paths.length;
    return client;
  };
  const open = async () => {
    const emitter = new EventEmitter();
    const events = on(emitter, 'event');
    const emit = (event: unknown) => void emitter.emit('event', event);
    const onMessage = (text: string) => emit(text.split('\n').map((line) => JSON.parse(line)));
    const endpoint = { url, headers: {}, agent: new Agent() };
    const socket = new ClientSocket(endpoint, '/v1/stream', { onOpen: emit, onMessage, onClose: emit });
    t.after(() => socket.destroy());
    const next = async () => (await events.next()).value[0];
    const send = (header: object, body = ENQUEUE_BODY) =>
      socket.send(`${JSON.stringify({ id: 1, operation: 'enqueue', name: 'mail', ...header })}\n${body}`);
    await next();
    return { socket, next, send };
  };
  return { server, paths, upgraded, producer, streamingProducer, open };
}

async function start(t: TestContext, adjustContext = (context: ApiContext) => context) {
  const clock = new VirtualClock(NOW_MS);
  const { backend, context, call } = setup({ clock });
  for (const name of ['mail', 'payroll']) backend.stored.set(name, jobView(name));
  const submitted: Submission[] = [];
  const submit = backend.submit.bind(backend);
  let gate = Promise.resolve();
  backend.submit = async (submission) => {
    const { intent } = submission;
    if (intent.type !== 'run-jobs') return submit(submission);
    submitted.push(submission);
    await gate;
    return { type: 'runs', batch: '', runs: intent.runs.map(() => ({ type: 'run', run: runView('0-2a-h1') })) };
  };
  /** Holds all responses until the returned function is called. */
  const hold = () => {
    let release = (): void => {};
    gate = new Promise((resolve) => {
      release = resolve;
    });
    return release;
  };
  const createToken = async (fields = {}) =>
    String(at((await call('POST', '/v1/tokens/shop', { role: 'runner', ...fields })).json, 'token'));
  return { ...(await listen(t, adjustContext(context))), clock, call, submitted, hold, createToken };
}

test('a request sent over the socket produces the same response and the same write as the equivalent HTTP request', async (t) => {
  const { open, call, submitted } = await start(t);
  const { send, next } = await open();
  const bodies = [ENQUEUE_BODY, '{"runs":[{},{"priority":99}],\n"colour":1}', '{"runs":', ''];

  for (const name of ['mail', 'missing'])
    for (const [id, body] of bodies.entries()) {
      send({ id, name, key: 'k' }, body);
      const [header, streamed] = await next();
      const httpReply = await call('POST', `/v1/queues/${name}/runs`, body, { 'idempotency-key': 'k' });

      assert.deepEqual([header.id, header.status, streamed], [id, httpReply.status, httpReply.json]);
      for (const field of ['Carillon-Leader', 'Carillon-Warning'])
        assert.equal(header.headers[field], httpReply.headers[field.toLowerCase()]);
      assert.deepEqual(submitted.at(-2), submitted.at(-1));
    }
});

test('the request socket refuses a request with an unknown field in its header or body, and stays open', async (t) => {
  const { open, submitted } = await start(t);
  const { socket, next } = await open();

  socket.send(`{"id":1,"operation":"enqueue","name":"mail","delay":"1h"}\n${ENQUEUE_BODY}`);
  const [ofHeader] = await next();
  socket.send('{"id":2,"operation":"enqueue","name":"mail"}\n{"runs":[{}],"delay":"1h"}');
  const [ofBody] = await next();

  assert.deepEqual([ofHeader.status, ofBody.status, submitted], [400, 400, []]);
});

test('the request socket returns 404 for an unsupported operation, and closes after an invalid header line', async (t) => {
  const { open, submitted } = await start(t);

  for (const message of ['{}', 'null\n', 'text\n{}', `{"id":1,"operation":"enqueue","name":7}\n${ENQUEUE_BODY}`]) {
    const { socket, send, next } = await open();
    send({ operation: 'delete' });
    socket.send(message);
    send({});

    assert.deepEqual([(await next())[0].status, (await next())[0].status, await next()], [404, 400, { how: 'clean' }]);
  }
  assert.deepEqual(submitted, []);
});

for (const reason of ['shutdown', 'age'])
  test(`a socket that closes for ${reason} answers the requests in flight, and starts no others`, async (t) => {
    const { open, submitted, hold, server, clock } = await start(t);
    const { send, next } = await open();
    const release = hold();
    send({ id: 1 });
    while (submitted.length === 0) await turn();

    if (reason === 'age') clock.advance(60_000);
    else for (void server.close(5_000); server.instance.server.listening;) await turn();
    send({ id: 2 });
    for (let turns = 0; turns < 10; turns += 1) await turn();
    release();

    assert.deepEqual([(await next())[0].id, await next(), submitted.length], [1, { how: 'clean' }, 1]);
  });

test('the server stops reading while too many requests are in flight', async (t) => {
  const { open, submitted, hold, upgraded } = await start(t);
  const { send, next } = await open();
  const release = hold();

  for (let id = 0; id <= STREAM_REQUESTS_MAX; id += 1) send({ id });
  while (submitted.length <= STREAM_REQUESTS_MAX) await turn();
  const wasPaused = upgraded[0]?.isPaused();
  send({ id: -1 });
  release();

  assert.equal(wasPaused, true);
  for (let id = -1; id <= STREAM_REQUESTS_MAX; id += 1) assert.equal((await next())[0].status, 202);
});

for (const reason of ['token-unknown', 'token-expired', 'token-wrong'])
  test(`a token that becomes invalid stops working on an open socket (${reason})`, async (t) => {
    let apiToken = 'first';
    const server = await start(t, (base) => ({ ...base, access: { ...base.access, apiToken: () => apiToken } }));
    const token = reason === 'token-wrong' ? apiToken : await server.createToken({ expires: '10s' });
    const client = await server.streamingProducer(token);
    server.submitted.length = 0;

    if (reason === 'token-unknown') await server.call('DELETE', '/v1/tokens/shop');
    else if (reason === 'token-expired') server.clock.advance(10_000);
    else apiToken = 'second';

    await assert.rejects(client.start('mail'), { code: 'unauthorized', reason });
    assert.deepEqual(server.submitted, []);
  });

test("each streamed request is checked against the token's scope, and attributed to the token", async (t) => {
  const denials: string[] = [];
  const server = await start(t, (base) => ({
    ...base,
    refused: ({ operation, about }) => void denials.push(operation, about),
  }));
  const client = await server.streamingProducer(await server.createToken({ jobs: ['mail'] }));
  server.paths.length = 0;

  await assert.rejects(client.start('payroll'), { code: 'forbidden' });
  await client.start('mail');

  assert.deepEqual([server.paths, denials, server.submitted.at(-1)?.by?.token], [[], ['enqueue', 'payroll'], 'shop']);
});

test('a producer tries to open a request stream only once if the server does not support it, and then keeps using HTTP', async (t) => {
  const { producer, paths } = await start(t, (base) => ({
    ...base,
    operations: base.operations.filter(({ name }) => name !== 'stream'),
  }));
  const client = await producer();

  while (!paths.includes('/v1/stream')) await client.start('mail');
  paths.length = 0;
  for (let call = 0; call < 10; call += 1) await client.start('mail');

  assert.deepEqual(paths, Array(10).fill('/v1/queues/mail/runs'));
});

test('a call whose socket breaks after the commit is retried over HTTP, and creates one run', async (t) => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  await cluster.send([
    { method: 'POST', url: '/v1/jobs', body: { name: 'mail', schedule: '@manually', executor: 'worker' } },
  ]);
  const { backend } = cluster.context;
  await cluster.settled(backend.jobs.toRun('mail', true));
  const submit = backend.submit.bind(backend);
  const ids: unknown[] = [];
  let onCommit = (): void => {};
  backend.submit = async (submission) => {
    const result = await cluster.settled(submit(submission));
    ids.push(at(result, 'runs.0.run.id'));
    onCommit();
    return result;
  };
  const { streamingProducer, upgraded } = await listen(t, cluster.context);
  const client = await streamingProducer();
  const warmUpIds = ids.splice(0);

  onCommit = () => void upgraded[0]?.destroy();
  const id = await client.start('mail');

  assert.deepEqual(ids, [id, id]);
  assert.equal(cluster.state.meta.waits, warmUpIds.length + 1);
});
