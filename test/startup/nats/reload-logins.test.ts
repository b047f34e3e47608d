/** A real `nats-server` reloads while a node is logging in, as happens when servers start on a busy machine. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import { dialNats } from '../../../src/cluster/nats/nats-dial.ts';
import { BusyServers } from '../../../src/cluster/nats/reconnect-backoff.ts';
import { peerEndpoint } from '../../../src/startup/nats/managed-nats-config.ts';
import { readServerLog } from '../../../src/startup/nats/nats-server-log.ts';
import { reloadNatsServer, startNatsServer, stopNatsServer } from '../../../src/startup/nats/system-nats-server.ts';
import { account } from '../../../src/startup/nats-logins.ts';
import { temporaryDirectory, until } from '../../helpers/dev-node.ts';
import { freePort } from '../../helpers/free-port.ts';
import { findNatsServer } from '../../helpers/nats-server.ts';
import { test } from '../../helpers/slow.ts';

const KEY = Buffer.from('the key');

test('a login that a reload interrupts is repeated, and neither side reports it', { slow: true }, async (context) => {
  const { address, relay, lines, errors } = await setup(context);
  const onFailed = (_server: string, error: unknown): void => void errors.push(String(error));

  relay.reloads = 2;
  const client = await dialNats(peerEndpoint([address], KEY), 'n1', undefined, undefined, onFailed);
  context.after(() => client.close());
  relay.reloads = 2;
  const statuses = client.status();
  await client.reconnect();
  for await (const status of statuses) {
    if (status.type === 'error') errors.push(status.error.message);
    if (status.type === 'reconnect') break;
  }

  await until('four refusals', async () => lines.filter((line) => /authentication error/.test(line))[3]);
  assert.deepEqual(errors, []);
});

test('a wrong key is reported by both sides, and later dials log in only once', { slow: true }, async (context) => {
  const { address, relay, errors } = await setup(context);
  const [endpoint, busy] = [peerEndpoint([address], Buffer.from('another key')), new BusyServers()];

  for (const logins of [3, 4]) {
    await assert.rejects(dialNats(endpoint, 'n1', undefined, busy), /Authorization Violation/);
    assert.equal(relay.logins, logins);
  }

  assert.match(await until('the error is logged', async () => errors[0]), /authentication error - User "node-/);
});

/** The relay withholds the next `reloads` logins, and reloads the server instead. */
async function setup(context: TestContext) {
  const [file, port] = [join(await temporaryDirectory(), 'nats.conf'), await freePort()];
  const authorization = { users: [account('node', KEY)] };
  await writeFile(file, JSON.stringify({ listen: `127.0.0.1:${port}`, authorization }));
  const child = startNatsServer(await findNatsServer(), ['--config', file]);
  context.after(() => stopNatsServer(child));
  const [lines, errors]: [string[], string[]] = [[], []];
  createInterface(child.stderr ?? assert.fail())
    .on('line', (line) => lines.push(line))
    .on(
      'line',
      readServerLog((error) => errors.push(error)),
    );
  await until('NATS is ready', async () => lines.find((line) => line.includes('Server is ready')));
  const relay = { reloads: 0, logins: 0 };
  const server = createServer((socket) => {
    const upstream = createConnection(port, '127.0.0.1').on('error', () => socket.destroy());
    upstream.pipe(socket.on('error', () => upstream.destroy()));
    relay.logins += 1;
    if (relay.reloads === 0) return void socket.pipe(upstream);
    relay.reloads -= 1;
    socket.once('data', () => void reloadNatsServer(child));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.after(() => void server.close());
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, relay, lines, errors };
}
