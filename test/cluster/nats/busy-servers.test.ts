import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { after } from 'node:test';
import type { Server } from 'nats';
import { dialNats } from '../../../src/cluster/nats/nats-dial.ts';
import { clientOptions } from '../../../src/cluster/nats/nats-endpoint.ts';
import { BusyServers } from '../../../src/cluster/nats/reconnect-backoff.ts';
import { test } from '../../helpers/slow.ts';

test('a server whose handshake times out is retried with exponential backoff, until a connection succeeds', () => {
  const busy = new BusyServers();
  const waits = [1, 2, 3, 4, 5].map(() => {
    busy.failed('a:4222', 1_000.5);
    return busy.waitMs('a:4222', 1_000.5);
  });

  assert.deepEqual(waits, [2_000, 8_000, 32_000, 60_000, 60_000]);
  assert.deepEqual([busy.waitMs('a:4222', 61_001), busy.waitMs('b:4222', 1_000)], [0, 0]);
  busy.clear();
  assert.equal(busy.waitMs('a:4222', 1_000), 0);
});

test('a busy NATS server is dialled only if there is no other server to try', () => {
  const busy = new BusyServers();
  const { reconnectToServer } = clientOptions({ servers: [] }, 's1/raft', busy);
  const [first, second] = [1, 2].map(
    (hostNumber) => ({ listen: `10.0.0.${hostNumber}:4222`, lastConnect: hostNumber }) as unknown as Server,
  );
  assert.ok(first !== undefined && second !== undefined);
  assert.equal(reconnectToServer?.([first, second], null), first);

  busy.failed(first.listen, Math.floor(performance.now()) + 0.5);

  assert.equal(reconnectToServer?.([first, second], null), second);
  const onlyChoice = reconnectToServer?.([first], null) as { readonly server: Server; readonly delay: number };
  assert.equal(onlyChoice.server, first);
  assert.ok(onlyChoice.delay > 0 && onlyChoice.delay <= 2_001, String(onlyChoice.delay));
});

for (const { title, greet, isBusy } of [
  { title: 'accepts a connection but never completes the handshake is busy', greet: () => {}, isBusy: true },
  { title: 'closes the connection immediately is not busy', greet: (socket: Socket) => socket.end(), isBusy: false },
]) {
  test(`a server that ${title}`, { slow: true }, async () => {
    const server = createServer((socket) => {
      socket.on('error', () => {});
      socket.write('INFO {"version":"2.10.0","max_payload":1048576}\r\n');
      greet(socket);
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    after(() => server.close());
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const busy = new BusyServers();

    await assert.rejects(dialNats({ servers: [address] }, 's1/raft', undefined, busy));

    assert.equal(busy.waitMs(address, 0) > 0, isBusy);
  });
}

test('aborting a dial ends the backoff for a busy server immediately', { timeout: 20_000 }, async () => {
  const busy = new BusyServers();
  for (let failures = 0; failures < 4; failures += 1) busy.failed('127.0.0.1:9', Math.floor(performance.now()) + 0.9);
  const controller = new AbortController();
  const dialled = dialNats({ servers: ['127.0.0.1:9'] }, 's1/raft', controller.signal, busy);

  setImmediate(() => controller.abort());

  await assert.rejects(dialled);
});
