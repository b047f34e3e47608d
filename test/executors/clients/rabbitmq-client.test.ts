import assert from 'node:assert/strict';
import { type AddressInfo, createServer } from 'node:net';
import { after, before, test } from 'node:test';
import { executorSuite } from '../../suites/executor.ts';
import { newClients, run, taskOf, textOf } from '../running.ts';
import { type AmqpMessage, amqpServer, HANGS_UP, NEVER_CLOSES } from './amqp-server.ts';

const published: AmqpMessage[] = [];
const server = amqpServer(published);
/** Accepts connections, but never responds. */
const unresponsiveServer = createServer();
before(async () => {
  for (const listener of [server, unresponsiveServer])
    await new Promise<void>((resolve) => listener.listen(0, '127.0.0.1', resolve));
});
after(() => {
  for (const listener of [server, unresponsiveServer]) listener.close();
});

const rabbitTask = (config: Readonly<Record<string, string>>, broker = server) => {
  const url = `amqp://guest:guest@127.0.0.1:${(broker.address() as AddressInfo).port}/`;
  return taskOf({ url, 'queue.name': 'test', 'queue.create': 'true', ...config }, { executor: 'rabbitmq' });
};

executorSuite('rabbitmq', {
  create: () => newClients(),
  succeeds: () => rabbitTask({}),
  fails: () => rabbitTask({ 'queue.name': 'nowhere', 'queue.create': 'false' }),
  isInvalid: () => rabbitTask({ 'message.body': 'a', 'message.base64Body': 'YQ==' }),
  hangs: () => rabbitTask({}, unresponsiveServer),
  timesOut: () => rabbitTask({ timeout: '500ms' }, unresponsiveServer),
});

test('the exchange amq.default routes directly to the queue', async () => {
  const executor = newClients();

  const result = await run(
    executor,
    rabbitTask({ exchange: 'amq.default', 'queue.name': 'a', 'message.body': 'hello' }),
  );
  await executor.close();

  assert.equal(textOf(result), 'published 5 bytes to queue a\n');
  assert.deepEqual(published.at(-1), {
    exchange: '',
    queue: 'a',
    body: 'hello',
    contentType: 'text/plain',
    deliveryMode: 2,
  });
});

test('a message is persistent unless its job specifies another delivery mode', async () => {
  const executor = newClients();

  for (const mode of ['', '1', '0']) await run(executor, rabbitTask({ 'message.delivery_mode': mode }));
  await executor.close();

  assert.deepEqual(
    published.slice(-3).map(({ deliveryMode }) => deliveryMode),
    [2, 1, 0],
  );
});

test('a message that its exchange cannot route fails the attempt, unless message.mandatory is false', async () => {
  const executor = newClients();
  const unrouted = { exchange: 'events', 'queue.name': 'nowhere', 'queue.create': 'false' };

  const byDefault = await run(executor, rabbitTask(unrouted));
  const optional = await run(executor, rabbitTask({ ...unrouted, 'message.mandatory': 'false' }));
  await executor.close();

  assert.deepEqual([byDefault.outcome, byDefault.reason, optional.outcome], ['failed', 'no queue', 'succeeded']);
  assert.match(textOf(byDefault), /no queue for nowhere: bind a queue, or set message\.mandatory to false/);
});

test('a message has the content type that its job specifies', async () => {
  const executor = newClients();

  await run(executor, rabbitTask({ 'message.content_type': 'application/json', 'message.body': '{}' }));
  await executor.close();

  assert.equal(published.at(-1)?.contentType, 'application/json');
});

test('a message that the server has confirmed is a success, even if the server does not close the connection', async () => {
  const executor = newClients();

  const result = await run(executor, rabbitTask({ 'queue.name': NEVER_CLOSES }));
  await executor.close();

  assert.equal(result.outcome, 'succeeded', textOf(result));
});

test('the attempt fails as `not confirmed` if the broker never confirms the message', async () => {
  const executor = newClients();

  const result = await run(executor, rabbitTask({ 'queue.name': HANGS_UP }));
  await executor.close();

  assert.deepEqual([result.outcome, result.reason], ['failed', 'not confirmed'], textOf(result));
});

test('credentials may contain special characters, percent-encoded or not', async () => {
  const executor = newClients();
  const { port } = server.address() as AddressInfo;

  for (const login of ['jörg:100%süß', 'j%C3%B6rg:100%25s%C3%BC%C3%9F']) {
    const result = await run(executor, rabbitTask({ url: `amqp://${login}@127.0.0.1:${port}/` }));

    assert.equal(result.outcome, 'succeeded', textOf(result));
  }
  await executor.close();
});
