/** Opening, closing and timeouts of a producer's WebSocket. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { STREAM_REQUESTS_MAX } from '../../src/api/http-constants.ts';
import type { CodedError } from '../../src/base/errors.ts';
import { RequestStream } from '../../src/client/request-stream.ts';
import type { SocketListener } from '../../src/client/socket.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

const TARGET = { url: 'http://s1', names: { url: '', cluster: '', natsCreds: '', token: '' } };

function setup({ canFailOver = true, answersPings = false } = {}) {
  const clock = new VirtualClock();
  const listeners: SocketListener[] = [];
  const socket = { isDestroyed: false, keepsAlive: true };
  const connect = (listener: SocketListener) => {
    listeners.push(listener);
    return {
      send: () => {},
      ping: () => void (answersPings && listener.onPong?.()),
      keepProcessAlive: (keepsAlive: boolean) => void Object.assign(socket, { keepsAlive }),
      destroy: () => void Object.assign(socket, { isDestroyed: true }),
    };
  };
  const stream = new RequestStream({ target: TARGET, clock, canFailOver, connect });
  /** Records enough requests in a row to start a WebSocket handshake. */
  const repeat = () => {
    for (let count = 0; count < 3; count += 1) stream.countRequest();
    return listeners.at(-1) as SocketListener;
  };
  const open = () => {
    repeat().onOpen(true);
    return listeners.at(-1) as SocketListener;
  };
  const call = () =>
    stream.call({ operation: 'enqueue', name: 'mail' }, canFailOver ? 5_000 : 30_000)?.then(
      (reply) => reply?.text ?? 'resent',
      (error: CodedError) => error.code,
    ) ?? 'http';
  const msUntilDestroyed = async () => {
    const fromMs = clock.monotonic();
    for (; !socket.isDestroyed; await turn()) clock.runNext();
    return clock.monotonic() - fromMs;
  };
  return { stream, clock, listeners, socket, repeat, open, call, msUntilDestroyed };
}

const response = (id: number, body: string) => `{"id":${id},"status":202,"headers":{}}\n${body}`;

test('infrequent requests do not open a WebSocket, and requests use HTTP while a handshake is pending', async () => {
  const { stream, clock, listeners, repeat, call, msUntilDestroyed } = setup();

  for (let count = 0; count < 5; count += 1) {
    stream.countRequest();
    clock.advance(6_000);
  }
  assert.equal(listeners.length, 0);
  repeat();

  assert.deepEqual([listeners.length, call(), await msUntilDestroyed()], [1, 'http', 5_000]);
});

test('WebSocket responses are matched to requests by ID, and an idle socket does not keep the process alive', async () => {
  const { open, call, socket, msUntilDestroyed } = setup();
  const server = open();
  assert.equal(socket.keepsAlive, false);

  const calls = [call(), call()];
  server.onMessage(response(2, 'second'));
  assert.equal(socket.keepsAlive, true);
  server.onMessage(response(1, 'first'));

  assert.deepEqual(await Promise.all(calls), ['first', 'second']);
  assert.deepEqual([socket.keepsAlive, await msUntilDestroyed()], [false, 10_000]);
});

for (const [server, options, expectedMs] of [
  ['a frozen server', {}, 1_500],
  ['a slow server that answers pings', { answersPings: true }, 5_000],
  ['the only server', { canFailOver: false }, 5_000],
] as const)
  test(`an unanswered WebSocket request to ${server} times out after ${expectedMs} ms`, async () => {
    const { open, call, msUntilDestroyed } = setup(options);
    open();

    const outcome = call();

    assert.deepEqual([await msUntilDestroyed(), await outcome], [expectedMs, 'outcome-unknown']);
  });

test('a response that arrived while the client was stalled is not a timeout', async () => {
  const { open, call, clock, socket } = setup();
  const server = open();
  const outcome = call();

  clock.advance(6_000);
  server.onMessage(response(1, 'late'));
  await turn();

  assert.deepEqual([await outcome, socket.isDestroyed], ['late', false]);
});

test('requests fall back to HTTP if the WebSocket has too many in flight, or closes cleanly without answering them', async () => {
  const { open, call } = setup();
  const server = open();

  const calls = Array.from({ length: STREAM_REQUESTS_MAX + 1 }, call);
  server.onClose({ how: 'clean' });

  assert.deepEqual((await Promise.all(calls)).slice(-2), ['resent', 'http']);
});

test('a rejected WebSocket handshake is retried after five minutes', () => {
  const { repeat, clock, listeners } = setup();
  repeat().onClose({ how: 'refused', status: 426 });

  const counts = [299_000, 1_000].map((ms) => {
    clock.advance(ms);
    repeat();
    return listeners.length;
  });

  assert.deepEqual(counts, [1, 2]);
});
