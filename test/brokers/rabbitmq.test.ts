import assert from 'node:assert/strict';
import { type AddressInfo, createServer } from 'node:net';
import { after, before, test } from 'node:test';
import { type ChannelModel, connect, type GetMessage } from 'amqplib';
import type { Ending } from '../../src/executors/executor.ts';
import { newClients, run, taskOf, textOf } from '../executors/running.ts';
import { until } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { executorSuite } from '../suites/executor.ts';
import { type RabbitServer, startRabbitServer } from './rabbitmq-server.ts';

let server: RabbitServer;
/** Accepts connections, and never responds. */
const silentServer = createServer();
let reader: ChannelModel;
const clients = newClients();

before(async () => {
  server = await startRabbitServer();
  await new Promise<void>((resolve) => silentServer.listen(0, '127.0.0.1', resolve));
  reader = await connect(server.url);
});
after(async () => {
  await clients.close();
  await reader.close();
  silentServer.close();
  await server.stop();
});

const silentUrl = () => `amqp://127.0.0.1:${(silentServer.address() as AddressInfo).port}`;
const rabbitTask = (config: Readonly<Record<string, string>>) =>
  taskOf({ url: server.url, 'queue.name': 'test', ...config }, { executor: 'rabbitmq' });

executorSuite('rabbitmq', {
  create: () => newClients(),
  succeeds: () => rabbitTask({ 'queue.create': 'true' }),
  fails: () => rabbitTask({ 'queue.name': 'nowhere' }),
  isInvalid: () => rabbitTask({ url: 'localhost' }),
  hangs: () => rabbitTask({ url: silentUrl() }),
  timesOut: () => rabbitTask({ url: silentUrl(), timeout: '500ms' }),
});

test('a Dkron job publishes its message with all its properties', async () => {
  // The example from Dkron's manual, pointed at the test broker.
  const config = {
    url: server.url,
    exchange: 'amq.default',
    'queue.name': 'dkron',
    'queue.create': 'true',
    'queue.durable': 'true',
    'queue.auto_delete': 'false',
    'queue.exclusive': 'false',
    'message.content_type': 'application/json',
    'message.delivery_mode': '2',
    'message.messageId': '4373732772',
    'message.body': '{"key":"value"}',
  };

  const result = await run(clients, taskOf(config, { executor: 'rabbitmq' }));

  assert.equal(textOf(result), 'published 15 bytes to queue dkron\n');
  const { content, properties } = await nextMessage('dkron');
  const { contentType, deliveryMode, messageId } = properties;
  assert.deepEqual(
    [content.toString(), contentType, deliveryMode, messageId],
    ['{"key":"value"}', 'application/json', 2, '4373732772'],
  );
});

test('a message body can be base64, under either option name', async () => {
  for (const name of ['message.base64Body', 'message.base64']) {
    const result = await run(clients, rabbitTask({ 'queue.create': 'true', 'queue.name': name, [name]: '/wD+' }));

    assert.equal(result.outcome, 'succeeded', textOf(result));
    const { content, properties } = await nextMessage(name);
    assert.deepEqual([content, properties.contentType], [Buffer.from([0xff, 0, 0xfe]), 'text/plain']);
  }
});

test('each kind of RabbitMQ failure has a readable error message that includes the virtual host', async () => {
  const closedPort = await freePort();
  const channel = await reader.createChannel();
  await channel.assertQueue('temporary', { autoDelete: true, durable: true });
  await channel.assertQueue('full', {
    durable: true,
    arguments: { 'x-max-length': 0, 'x-overflow': 'reject-publish' },
  });
  const errorPrefix = String.raw`rabbitmq: 127\.0\.0\.1:\d+, virtual host /:`;
  const cases: readonly (readonly [config: Readonly<Record<string, string>>, reason: string, text: string])[] = [
    [
      { 'queue.name': 'nowhere' },
      'no queue',
      `^${errorPrefix} there is no queue nowhere: make it, or set queue.create`,
    ],
    [{ exchange: 'nowhere' }, 'not sent', `^${errorPrefix} .*no exchange 'nowhere'`],
    [{ exchange: 'amq.topic' }, 'no queue', `^${errorPrefix} exchange amq.topic has no queue for test: bind a queue`],
    [{ 'queue.name': 'temporary', 'queue.create': 'true' }, 'not sent', "inequivalent arg 'auto_delete'"],
    [{ 'queue.name': 'full' }, 'not confirmed', `^${errorPrefix} .*nacked`],
    [{ url: `amqp://127.0.0.1:${closedPort}` }, 'no connection', `^${errorPrefix} .*ECONNREFUSED`],
    [{ url: server.url.replace('guest@', 'secret@') }, 'no connection', 'ACCESS_REFUSED'],
    [{ url: `${server.url}shop%2Feu` }, 'no connection', 'virtual host shop/eu: there is no such virtual host'],
  ];
  for (const [config, reason, text] of cases) {
    const result = await run(clients, rabbitTask(config));

    assert.deepEqual([result.outcome, result.reason], ['failed', reason], textOf(result));
    assert.match(textOf(result), new RegExp(text));
    assert.doesNotMatch(textOf(result), /secret/);
  }
});

test('publishing to an exchange without a queue succeeds if message.mandatory is false', async () => {
  // https://www.rabbitmq.com/docs/publishers#unroutable
  const result = await run(clients, rabbitTask({ exchange: 'amq.topic', 'message.mandatory': 'false' }));

  assert.equal(result.outcome, 'succeeded', textOf(result));
});

test('the `queue.create` option works on a server that allows only durable queues, and with an existing durable queue', async () => {
  // https://github.com/rabbitmq/rabbitmq-server/blob/v4.3.0/release-notes/4.3.0.md
  const config = { 'queue.name': 'made', 'queue.create': 'true' };

  const first = await run(clients, rabbitTask(config));
  await (await reader.createChannel()).deleteQueue('made');
  await (await reader.createChannel()).assertQueue('made', { durable: true });
  const second = await run(clients, rabbitTask(config));

  assert.equal(first.outcome, 'succeeded', textOf(first));
  assert.match(textOf(second), /^queue made is durable, .*\npublished 0 bytes to queue made$/m);
});

test('publish attempts during a RabbitMQ resource alarm leave no message in the queue', async () => {
  // https://www.rabbitmq.com/docs/alarms: the server stops reading from connections that publish.
  const task = rabbitTask({ 'queue.name': 'once', 'queue.create': 'true', timeout: '1s' });
  const attempt = (number: number) => ({
    ...task,
    attempt: number,
    execution: task.execution.replace(/1$/, `${number}`),
  });
  await run(clients, task);
  const { properties } = await nextMessage('once');

  await server.control('set_vm_memory_high_watermark', '0');
  const blocked = [await run(clients, attempt(2)), await run(clients, attempt(3))];
  await server.control('set_vm_memory_high_watermark', '0.9');
  const last = await run(clients, attempt(4));

  assert.deepEqual(
    blocked.map(({ outcome }) => outcome),
    ['timed-out', 'timed-out'],
  );
  assert.match(textOf(blocked[0] as Ending), /^the server takes no messages now: low on memory$/m);
  assert.equal(last.outcome, 'succeeded', textOf(last));
  await until("only the test's connection remains", async () => {
    // The server still lists a blocked connection for a while after draining it.
    const states = (await server.control('list_connections', 'state')).trim().split('\n');
    return states.filter((state) => state !== 'closed').length === 1 || undefined;
  });
  const retriedMessage = await nextMessage('once');
  assert.deepEqual(
    [retriedMessage.fields.messageCount, retriedMessage.properties.messageId],
    [0, properties.messageId],
  );
  assert.equal(properties.messageId, task.execution.slice(0, -2));
});

async function nextMessage(queue: string): Promise<GetMessage> {
  const channel = await reader.createChannel();
  return until(`a message in ${queue}`, async () => (await channel.get(queue, { noAck: true })) || undefined);
}
