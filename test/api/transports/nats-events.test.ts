import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createInbox, type Msg } from 'nats';
import { UNMONITORED_STREAM_MS } from '../../../src/api/transports/nats-events.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { until } from '../../helpers/dev-node.ts';
import { attemptView, runView } from '../fake-backend.ts';
import { at } from '../http-transport.ts';
import { codeOf, natsFixture } from '../nats-transport.ts';

const { nats, setup } = natsFixture();

/** Returns the log messages of a one-attempt run, up to the empty message or the first error. */
async function logsOf(outputTail: string): Promise<readonly Msg[]> {
  const { backend, cluster } = await setup();
  const executions = [attemptView('0-2a-hrun0-0-1', { outputTail })];
  backend.finished.set('0-2a-hrun0', { run: runView('0-2a-hrun0'), executions, job: null });
  const inbox = createInbox();
  const messages = nats.client.subscribe(inbox);
  nats.client.publish(`carillon.${cluster}.api.run.logs`, '{"id": "0-2a-hrun0", "follow": true}', { reply: inbox });
  const received: Msg[] = [];
  for await (const message of messages) {
    received.push(message);
    if (message.string() === '' || codeOf(message) !== '') break;
  }
  return received;
}

test("a run's output is streamed as several NATS messages, terminated by an empty message", async () => {
  const received = await logsOf('hello\n');

  const types = received.slice(0, -1).map((message) => (message.json() as { readonly type: string }).type);
  assert.deepEqual(types, ['run', 'output', 'execution-ended', 'end']);
  assert.equal(received.at(-1)?.string(), '');
  assert.equal(received[1]?.headers?.get('Carillon-Event'), '0-1:6');
});

test('output too large for NATS ends with an error that suggests a fix', async () => {
  const received = await logsOf('\u0001'.repeat(20_000));

  assert.equal(codeOf(received.at(-1) as Msg), '413');
  assert.match(received.at(-1)?.string() ?? '', /exceeds the NATS message limit of 65536 bytes: raise max_payload/);
});

/** A cluster on a virtual clock that counts its event subscribers. */
async function setupEvents() {
  const clock = new VirtualClock();
  const listening = { count: 0, countMax: 2 };
  const fixture = await setup({ clock, listening });
  const untilStreamCount = (count: number) =>
    until(`${count} event streams are open`, async () => (listening.count === count ? true : undefined));
  return { ...fixture, clock, untilStreamCount };
}

test('a single-reply NATS request for events gets a response, and releases its stream slot after a minute', async () => {
  const { request, clock, untilStreamCount } = await setupEvents();

  const reply = await request('cluster.events');
  await untilStreamCount(1);
  clock.advance(UNMONITORED_STREAM_MS);

  assert.equal(at(reply.json(), 'type'), 'change');
  await untilStreamCount(0);
});

test('a client that subscribes to its reply subject receives events until it unsubscribes', async () => {
  const { cluster, backend, clock, untilStreamCount } = await setupEvents();
  // The server has its own listeners, for NATS-triggered jobs.
  const serverListeners = backend.listeners.size;
  const inbox = createInbox();
  const events = nats.client.subscribe(inbox);
  const iterator = events[Symbol.asyncIterator]();
  nats.client.publish(`carillon.${cluster}.api.cluster.events`, '', { reply: inbox });
  const emitChange = async (): Promise<unknown> => {
    const pending = iterator.next();
    for (const listener of backend.listeners) listener({ jobs: ['a'], nodes: false, cluster: false }, 43);
    // Ignore the timer that expires abandoned streams, which is due much later.
    const isBatching = (): boolean => (clock.nextDueMs ?? Number.POSITIVE_INFINITY) - clock.monotonic() <= 250;
    await until('the server is batching changes', async () => (isBatching() ? true : undefined));
    clock.advance(250);
    return at((await pending).value?.json(), 'jobs');
  };
  assert.equal(at((await iterator.next()).value?.json(), 'jobs'), 'all');
  assert.deepEqual(await emitChange(), ['a']);

  clock.advance(UNMONITORED_STREAM_MS);
  const jobsAfterTimeout = await emitChange();
  events.unsubscribe();
  await nats.client.flush();
  await until('the server notices that the client has unsubscribed', async () => {
    clock.advance(5_000);
    return backend.listeners.size === serverListeners ? true : undefined;
  });

  assert.deepEqual(jobsAfterTimeout, ['a']);
  await untilStreamCount(0);
});
