import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { connect, type NatsConnection, headers as natsHeaders } from 'nats';
import type { Ending } from '../../../src/executors/executor.ts';
import { makeCertificates } from '../../helpers/certificates.ts';
import { temporaryDirectory, until } from '../../helpers/dev-node.ts';
import { freePort } from '../../helpers/free-port.ts';
import { type NatsServer, startNatsServer } from '../../helpers/nats-server.ts';
import { executorSuite, LARGE_OUTPUT_BYTES } from '../../suites/executor.ts';
import { newClients, run, taskOf, textOf } from '../running.ts';

let server: NatsServer;
let listener: NatsConnection;
const executor = newClients();

before(async () => {
  const directory = await temporaryDirectory();
  server = await startNatsServer({ config: `jetstream { store_dir: "${directory}" }\nmax_payload: 2MB` });
  listener = await connect({ servers: `127.0.0.1:${server.port}`, token: server.token });
  listener.subscribe('silent');
  listener.subscribe('echo', { callback: (_error, message) => void message.respond(message.data) });
  listener.subscribe('much', { callback: (_error, message) => void message.respond('x'.repeat(LARGE_OUTPUT_BYTES)) });
  const stream = { name: 'ORDERS', subjects: ['orders.>'], storage: 'memory', num_replicas: 1 };
  await listener.request('$JS.API.STREAM.CREATE.ORDERS', JSON.stringify(stream));
});
after(async () => {
  await executor.close();
  await listener.close();
  await server.stop();
});

const natsTask = (config: Readonly<Record<string, string>>) =>
  taskOf({ url: server.url, message: 'hello', ...config }, { executor: 'nats' });
const send = (config: Readonly<Record<string, string>>): Promise<Ending> => run(executor, natsTask(config));

executorSuite('nats', {
  create: () => newClients(),
  succeeds: () => natsTask({ subject: 'echo', mode: 'request' }),
  fails: () => natsTask({ subject: 'nobody', mode: 'request' }),
  isInvalid: () => natsTask({ subject: 'orders.*' }),
  hangs: () => natsTask({ subject: 'silent', mode: 'request' }),
  timesOut: () => natsTask({ subject: 'silent', mode: 'request', timeout: '100ms' }),
  writesLargeOutput: () => natsTask({ subject: 'much', mode: 'request' }),
});

test('a Dkron NATS job publishes its message with any form of server URL', async () => {
  const { port, token } = server;
  const messages = listener.subscribe('myfavoritesubject', { max: 3 });
  const urls = [`${token}@127.0.0.1:${port}`, `nats://127.0.0.1:${await freePort('127.0.0.1')}, ${server.url}`];

  const results = [await send({ subject: 'myfavoritesubject', url: `nats://${urls[0]}` })];
  for (const url of urls) results.push(await send({ subject: 'myfavoritesubject', url, debug: 'x' }));

  const texts: string[] = [];
  for await (const message of messages) texts.push(message.string());
  assert.deepEqual(texts, ['hello', 'hello', 'hello']);
  const [plain = '', , verbose = ''] = results.map(textOf);
  assert.equal(plain, 'published 5 bytes to myfavoritesubject\n');
  assert.match(verbose, /^connected to 127\.0\.0\.1:\d+: \S+, version \S+\npublished/);
});

test('the reply to a request becomes the output', async () => {
  const result = await send({ subject: 'echo', mode: 'request' });

  assert.deepEqual([result.outcome, textOf(result)], ['succeeded', 'hello']);
});

test("JetStream stores a run's message only once, however many attempts send it", async () => {
  const config = { url: server.url, subject: 'orders.close', message: 'all', mode: 'jetstream' };
  const task = taskOf(config, { executor: 'nats' });

  const first = await run(executor, task);
  const second = await run(executor, { ...task, attempt: 2, execution: task.execution.replace(/1$/, '2') });

  assert.equal(textOf(first), 'stored in stream ORDERS as message 1\n');
  assert.equal(textOf(second), 'an earlier attempt was stored in stream ORDERS as message 1\n');
});

test("a first attempt fails for good if the stream discards its message as another cluster's duplicate", async () => {
  const task = natsTask({ subject: 'orders.open', mode: 'jetstream' });
  await run(executor, task);

  const second = await run(executor, task);

  assert.deepEqual([second.outcome, second.reason, second.retryInMs], ['failed', 'not stored', null]);
  assert.match(textOf(second), /discarded the message as a duplicate of message \d+: a run of another cluster/);
});

test('runs of two clusters with the same ID are both stored if each cluster has its own stream', async () => {
  for (const name of ['p0', 'p1'])
    await listener.request(`$JS.API.STREAM.CREATE.${name}`, JSON.stringify({ name, subjects: [`${name}.*`] }));

  for (const attempt of [1, 2]) {
    const task = natsTask({ mode: 'jetstream' });
    const execution = task.execution.replace(/1$/, `${attempt}`);
    for (const name of ['p0', 'p1']) {
      const config = { ...task.config, subject: `${name}.close` };
      const result = await run(executor, { ...task, attempt, execution, config });

      assert.equal(textOf(result), `stored in stream ${name} as message ${attempt}\n`);
    }
  }
});

test("a retry does not store its message twice, even after the stream's duplicate window", async () => {
  // The default duplicate window is two minutes: https://docs.nats.io/nats-concepts/jetstream/streams
  const stream = {
    name: 'SHORT',
    subjects: ['short.*'],
    storage: 'memory',
    num_replicas: 1,
    duplicate_window: 100_000_000,
  };
  await listener.request('$JS.API.STREAM.CREATE.SHORT', JSON.stringify(stream));
  const task = natsTask({ subject: 'short.close', mode: 'jetstream' });
  const attempt = (number: number) => ({
    ...task,
    attempt: number,
    execution: task.execution.replace(/1$/, `${number}`),
  });
  await run(executor, task);
  const otherHeaders = natsHeaders();
  otherHeaders.set('Nats-Msg-Id', 'other');
  const publish = async () =>
    (await listener.request('short.close', 'other', { headers: otherHeaders, timeout: 5_000 })).json<{
      duplicate?: true;
    }>();
  await publish();
  await until('the duplicate window has expired', async () => !(await publish()).duplicate || undefined);

  const second = await run(executor, attempt(2));
  const otherRun = await run(executor, { ...attempt(2), execution: '0-1-s0-0-2' });

  assert.equal(textOf(second), 'an earlier attempt was stored in stream SHORT as message 1\n');
  assert.equal(textOf(otherRun), 'stored in stream SHORT as message 4\n');
});

test('a retry still publishes if the stream is in another NATS account and cannot be read', async () => {
  const directory = await temporaryDirectory();
  const [api, orders] = ['$JS.API.>', 'orders.*'];
  const shop = await startNatsServer({
    config: `jetstream { store_dir: "${directory}" }
      authorization {}
      accounts {
        SHOP { jetstream: enabled, users: [{ user: shop, password: secret }], exports: [{ service: "${api}" }, { service: "${orders}" }] }
        JOBS {
          users: [{ user: jobs, password: secret }]
          imports: [{ service: { account: SHOP, subject: "${api}" } }, { service: { account: SHOP, subject: "${orders}" } }]
        }
      }`,
  });
  try {
    const owner = await connect({ servers: `127.0.0.1:${shop.port}`, user: 'shop', pass: 'secret' });
    const stream = { name: 'ORDERS', subjects: [orders], storage: 'memory', num_replicas: 1 };
    await owner.request('$JS.API.STREAM.CREATE.ORDERS', JSON.stringify(stream));
    await owner.close();
    const url = `nats://jobs:secret@127.0.0.1:${shop.port}`;
    const task = natsTask({ url, subject: 'orders.close', mode: 'jetstream', timeout: '1s' });
    const first = await run(executor, task);

    const second = await run(executor, { ...task, attempt: 2, execution: task.execution.replace(/1$/, '2') });

    assert.equal(textOf(first), 'stored in stream ORDERS as message 1\n');
    assert.match(
      textOf(second),
      /^whether .* not known: stream ORDERS does not send .*\nan earlier attempt was stored/,
    );
  } finally {
    await shop.stop();
  }
});

test('each kind of NATS failure has a specific reason and message', async () => {
  const closedPort = await freePort('127.0.0.1');
  const cases: readonly (readonly [config: Readonly<Record<string, string>>, reason: string, text: RegExp])[] = [
    [{ subject: 'nobody', mode: 'request' }, 'no answer', /^nats: nobody answers requests to nobody$/m],
    [{ subject: 'nobody', mode: 'jetstream' }, 'no answer', /^nats: no stream stores nobody$/m],
    [{ subject: 'echo', mode: 'jetstream' }, 'not stored', /answered by something other than a stream$/m],
    [{ subject: 'a', url: `127.0.0.1:${closedPort}` }, 'no connection', /^nats: 127\.0\.0\.1:\d+: connection refused/],
    [{ subject: 'a', url: `127.0.0.1:${server.port}` }, 'no connection', /authorization/i],
    [
      { subject: 'a', message: 'x'.repeat(2_100_000) },
      'message too large',
      /2100000 bytes, the server takes 2097152$/m,
    ],
  ];
  for (const [config, reason, text] of cases) {
    const result = await send(config);

    assert.deepEqual([result.outcome, result.reason], ['failed', reason], textOf(result));
    assert.match(textOf(result), text);
    assert.doesNotMatch(textOf(result), new RegExp(server.token));
  }
});

test('a pending request fails as `not confirmed` when the server dies', async () => {
  const dyingServer = await startNatsServer();
  const client = await connect({
    servers: `127.0.0.1:${dyingServer.port}`,
    token: dyingServer.token,
    reconnect: false,
  });
  const requested = new Promise<void>((resolve) => {
    client.subscribe('silent', { callback: () => resolve() });
  });
  await client.flush();
  const completion = run(
    executor,
    taskOf({ url: dyingServer.url, subject: 'silent', mode: 'request' }, { executor: 'nats' }),
  );
  await requested;

  await dyingServer.stop('SIGKILL');

  const result = await completion;
  assert.deepEqual([result.outcome, result.reason], ['failed', 'not confirmed'], textOf(result));
  assert.match(textOf(result), /^nats: silent at 127/);
});

test('a missing NATS publish permission fails the run in every publishing mode', async () => {
  const permissions = 'permissions: { publish: ["ok.>"], subscribe: ["_INBOX.>"] }';
  const users = `users: [{ user: ann, password: "100%sure", ${permissions} }]`;
  const restrictedServer = await startNatsServer({ config: `authorization { ${users} }` });
  const url = `nats://ann:100%sure@127.0.0.1:${restrictedServer.port}`;

  const allowed = await send({ url, subject: 'ok.close' });
  const refused = [];
  for (const mode of ['publish', 'request', 'jetstream'])
    refused.push(await send({ url, subject: 'orders.close', mode }));
  await restrictedServer.stop();

  assert.equal(allowed.outcome, 'succeeded', textOf(allowed));
  for (const result of refused) {
    assert.deepEqual([result.outcome, result.reason], ['failed', 'not sent'], textOf(result));
    assert.match(
      textOf(result),
      /^nats: orders\.close at \S+: Permissions Violation for Publish to "orders\.close"\n$/,
    );
  }
});

test('tls:// connects only to a server with a trusted certificate', async () => {
  const directory = await temporaryDirectory();
  await makeCertificates(directory, 'IP:127.0.0.1');
  const config = `tls { cert_file: "${directory}/server.crt", key_file: "${directory}/server.key" }`;
  const tlsServer = await startNatsServer({ config });
  const executorWithCa = newClients({ SSL_CERT_FILE: `${directory}/ca.crt` });
  const task = () => taskOf({ url: tlsServer.url.replace('nats:', 'tls:'), subject: 'a' }, { executor: 'nats' });

  const trusted = await run(executorWithCa, task());
  const refused = await run(executor, task());
  await executorWithCa.close();
  await tlsServer.stop();

  assert.equal(trusted.outcome, 'succeeded', textOf(trusted));
  assert.deepEqual([refused.outcome, refused.reason], ['failed', 'no connection']);
  assert.match(textOf(refused), /certificate/);
});

test("a message carries the attempt's trace context, if there is one", async () => {
  const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
  const messages = listener.subscribe('traced', { max: 2 });

  await run(executor, {
    ...natsTask({ subject: 'traced' }),
    traceparent,
    headers: { traceparent, tracestate: 'ot=th:c' },
  });
  await send({ subject: 'traced' });

  const traces: (string | undefined)[] = [];
  for await (const message of messages)
    traces.push(message.headers?.get('traceparent'), message.headers?.get('tracestate'));
  assert.deepEqual(traces, [traceparent, 'ot=th:c', undefined, undefined]);
});
