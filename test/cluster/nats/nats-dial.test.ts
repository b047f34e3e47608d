import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import dns from 'node:dns';
import { EventEmitter, once } from 'node:events';
import { open, readFile } from 'node:fs/promises';
import { type AddressInfo, createConnection, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { after, mock, test } from 'node:test';
import { createServer as createTlsServer } from 'node:tls';
import { promisify } from 'node:util';
import { AuthorizationError, type NatsConnection } from 'nats';
import { dialNats } from '../../../src/cluster/nats/nats-dial.ts';
import type { NatsEndpoint } from '../../../src/cluster/nats/nats-endpoint.ts';
import { makeCertificates } from '../../helpers/certificates.ts';
import { temporaryDirectory, until } from '../../helpers/dev-node.ts';
import { freePort } from '../../helpers/free-port.ts';
import { type NatsServer, type NatsServerOptions, startNatsServer } from '../../helpers/nats-server.ts';

async function serve(options: NatsServerOptions = {}): Promise<NatsServer> {
  const server = await startNatsServer(options);
  after(() => server.stop('SIGKILL'));
  return server;
}

function endpointOf({ port, token }: NatsServer): NatsEndpoint {
  return { servers: [`127.0.0.1:${port}`], token };
}

/** Proxies a nats-server to emulate `handshake_first`: the TLS handshake precedes the INFO line. */
async function serveHandshakeFirst(port: number, directory: string): Promise<number> {
  const [key, cert] = await Promise.all(['server.key', 'server.crt'].map((name) => readFile(join(directory, name))));
  const proxy = createTlsServer({ key, cert }, (socket) => {
    const server = createConnection(port, '127.0.0.1');
    // Such a server announces in every INFO that TLS is required, even after the handshake.
    server.on('data', (data) => {
      socket.write(data.toString('latin1').replaceAll('INFO {', 'INFO {"tls_required":true,'), 'latin1');
    });
    socket.pipe(server);
    for (const side of [socket, server])
      side.on('error', () => {}).on('close', () => (side === socket ? server : socket).destroy());
  });
  after(() => proxy.close());
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  return (proxy.address() as AddressInfo).port;
}

async function dial(endpoint: NatsEndpoint): Promise<NatsConnection> {
  const client = await dialNats(endpoint, 's1/raft');
  after(() => client.close());
  return client;
}

/** Counts status events by type, and lets a test wait for one. */
function statusesOf(client: NatsConnection): {
  readonly counts: Map<string, number>;
  first(type: string): Promise<void>;
} {
  const counts = new Map<string, number>();
  const waiting = new Map<string, () => void>();
  const watch = async (): Promise<void> => {
    for await (const { type } of client.status()) {
      counts.set(type, (counts.get(type) ?? 0) + 1);
      waiting.get(type)?.();
    }
  };
  void watch();
  return { counts, first: (type) => new Promise((resolve) => void waiting.set(type, resolve)) };
}

/**
 * Stubs DNS for `nats`. The returned function waits for a lookup, and yields a callback that resolves it to 127.0.0.1.
 */
function stubDns(): () => Promise<() => void> {
  const lookups = new EventEmitter();
  const { lookup } = dns;
  const deferredLookup = (
    name: string,
    options: dns.LookupOptions,
    callback: (error: Error | null, found: unknown) => void,
  ) => {
    if (name !== 'nats') return lookup(name, options, callback);
    lookups.emit('one', () => callback(null, [{ address: '127.0.0.1', family: 4 }]));
  };
  mock.method(dns, 'lookup', deferredLookup);
  return async () => ((await once(lookups, 'one')) as [() => void])[0];
}

async function listen(server: Server, port = 0): Promise<number> {
  after(() => server.close());
  // Clients may reset the connection.
  server.on('connection', (socket) => socket.on('error', () => {}));
  await new Promise<void>((resolve) => void server.listen(port, '127.0.0.1', resolve));
  return (server.address() as AddressInfo).port;
}

test('a connection reset while certificates are being read fails the dial without crashing the process', async () => {
  const caFile = join(await temporaryDirectory(), 'ca.crt');
  await promisify(execFile)('mkfifo', [caFile]);
  const server = createServer((socket) => void socket.write('INFO {"tls_required":true,"max_payload":1048576}\r\n'));
  const port = await listen(server);
  const dialled = dialNats({ servers: [`127.0.0.1:${port}`], tls: { caFile } }, 's1/raft');
  const [socket] = (await once(server, 'connection')) as [Socket];
  // Opening the FIFO blocks until the client reads it.
  const pipe = await open(caFile, 'w');

  socket.resetAndDestroy();

  await assert.rejects(dialled, /ECONNRESET/);
  await pipe.close();
});

test('several rejected dials lead to a single reconnect event', async () => {
  const { port, token, stop } = await startNatsServer();
  const client = await dial({ servers: [`127.0.0.1:${port}`], token });
  const { counts, first } = statusesOf(client);
  await stop('SIGKILL');
  const other = await startNatsServer({ port, token: 'other' });
  await until('three dials are rejected', async () => ((counts.get('error') ?? 0) >= 3 ? true : undefined));
  await other.stop('SIGKILL');

  const hasReconnected = first('reconnect');
  await serve({ port, token });
  await hasReconnected;
  await client.flush();

  assert.deepEqual([counts.get('disconnect'), counts.get('reconnect')], [1, 1]);
});

test('a dial fails immediately, without waiting for the timeout, if the server closes the connection', async () => {
  const server = await serve({ config: 'max_connections: 1' });
  await dial(endpointOf(server));

  await assert.rejects(dial(endpointOf(server)), ({ message }: Error) => !message.includes('timeout'));
});

test("the previous connection's ping timer does not abort a dial", async () => {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on('data', (data) => void (data.includes('PING') && socket.write('PONG\r\n')));
    const greet = (): void => void socket.write('INFO {"version":"2.10.0","max_payload":1048576}\r\n');
    // Longer than the ping interval.
    if (sockets.length === 1) greet();
    else setTimeout(greet, 1_500);
  });
  const client = await dial({ servers: [`127.0.0.1:${await listen(server)}`] });
  const statuses = client.status();

  sockets[0]?.destroy();

  const seen: string[] = [];
  for await (const { type } of statuses) {
    seen.push(type);
    if (type === 'reconnect') break;
  }
  assert.ok(!seen.slice(seen.indexOf('disconnect')).includes('ping'), seen.join(', '));
});

test('a protocol error drops the connection immediately, and the next connection works', async () => {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on('data', (data) => {
      if (data.includes('PING')) socket.write('PONG\r\n');
      if (data.includes('SUB a') && sockets.length === 2) socket.write('MSG a 1 2\r\nhi\r\n');
    });
    socket.write('INFO {"version":"2.10.0","max_payload":1048576}\r\n');
  });
  const client = await dial({ servers: [`127.0.0.1:${await listen(server)}`] });
  const { counts, first } = statusesOf(client);
  const hasReconnected = first('reconnect');
  const received = new Promise(
    (resolve) => void client.subscribe('a', { callback: (_error, message) => resolve(message.string()) }),
  );

  sockets[0]?.write('MSG of another protocol\r\n');

  await hasReconnected;
  assert.equal(await received, 'hi');
  assert.equal(counts.get('staleConnection'), undefined);
});

test('a server that has sent data since the last ping is not pinged', async () => {
  let pings = 0;
  let sendMessage = (): void => {};
  const server = createServer((socket) => {
    sendMessage = () => void socket.write('MSG a 1 2\r\nhi\r\n');
    socket.on('data', (data) => {
      if (!data.includes('PING')) return;
      pings += 1;
      socket.write('PONG\r\n');
    });
    socket.write('INFO {"version":"2.10.0","max_payload":1048576}\r\n');
  });
  const client = await dial({ servers: [`127.0.0.1:${await listen(server)}`] });

  let pingIntervals = 0;
  sendMessage();
  for await (const { type } of client.status()) {
    if (type !== 'ping') continue;
    sendMessage();
    pingIntervals += 1;
    if (pingIntervals === 3) break;
  }

  // Only the ping that completes the handshake.
  assert.equal(pings, 1);
});

test('a connection that is closed during a DNS lookup stops dialling', async () => {
  const nextLookup = stubDns();
  const first = await startNatsServer();
  const answers = [nextLookup()];
  const dialled = dial({ servers: [`nats:${first.port}`], token: first.token });
  (await answers[0])?.();
  const client = await dialled;
  answers.push(nextLookup());
  await first.stop('SIGKILL');
  const respond = await answers[1];
  const server = createServer((socket) => void socket.destroy());
  let dials = 0;
  server.on('connection', () => {
    dials += 1;
  });
  await listen(server, first.port);

  await client.close();
  respond?.();
  await new Promise(setImmediate);
  // Connections are accepted in order, so any earlier dial is counted first.
  await once(createConnection(first.port, '127.0.0.1'), 'close');

  assert.equal(dials, 1);
});

test('aborting the first dial closes its socket or abandons its DNS lookup', async () => {
  const server = createServer();
  const port = await listen(server);
  const [dialling, resolving] = [new AbortController(), new AbortController()];
  const aborted = assert.rejects(dialNats({ servers: [`127.0.0.1:${port}`] }, 's1/raft', dialling.signal));
  const [socket] = (await once(server, 'connection')) as [Socket];
  const nextLookup = stubDns()();
  const refused = assert.rejects(dialNats({ servers: [`nats:${port}`] }, 's1/raft', resolving.signal), /closed/);
  const respond = await nextLookup;

  dialling.abort();
  resolving.abort();
  respond();

  await until('the socket is closed', async () => (socket.resume().closed ? true : undefined), 1_000);
  await Promise.all([aborted, refused]);
});

test('closing the connection rejects a flush that is waiting for a frozen server', async () => {
  const server = await serve();
  const client = await dial(endpointOf(server));
  process.kill(server.pid, 'SIGSTOP');
  const flushed = client.flush();

  await client.close();

  await assert.rejects(flushed, /disconnected/);
});

test('a dial fails if its DNS lookup times out', async () => {
  const nextLookup = stubDns()();

  await assert.rejects(dial({ servers: ['nats:4222'] }), /the DNS lookup of nats timed out/);
  (await nextLookup)();
});

test('a server with optional TLS accepts nodes with and without TLS settings', async () => {
  const directory = await temporaryDirectory();
  await makeCertificates(directory, 'IP:127.0.0.1');
  const tls = `tls { cert_file: "${directory}/server.crt", key_file: "${directory}/server.key" }`;
  const server = await serve({ config: `${tls}\nallow_non_tls: true` });

  const plain = await dial(endpointOf(server));
  const encrypted = await dial({ ...endpointOf(server), tls: { caFile: join(directory, 'ca.crt') } });

  assert.deepEqual([plain.info?.tls_available, encrypted.info?.tls_available], [true, true]);
});

test('a server certificate from the system trust store is accepted', async (context) => {
  const directory = await temporaryDirectory();
  await makeCertificates(directory, 'IP:127.0.0.1');
  const server = await serve({
    config: `tls { cert_file: "${directory}/server.crt", key_file: "${directory}/server.key" }`,
  });
  const before = process.env['SSL_CERT_FILE'];
  context.after(() => {
    if (before === undefined) delete process.env['SSL_CERT_FILE'];
    else process.env['SSL_CERT_FILE'] = before;
  });
  process.env['SSL_CERT_FILE'] = join(directory, 'ca.crt');

  const configured = await dial({ ...endpointOf(server), tls: {} });
  const withoutTlsSettings = await dial(endpointOf(server));

  assert.deepEqual([configured.info?.tls_required, withoutTlsSettings.info?.tls_required], [true, true]);
});

test('a node connects to a server that expects the TLS handshake before INFO', async () => {
  const directory = await temporaryDirectory();
  await makeCertificates(directory, 'IP:127.0.0.1');
  const server = await serve();
  const port = await serveHandshakeFirst(server.port, directory);

  const client = await dial({
    servers: [`127.0.0.1:${port}`],
    token: server.token,
    tls: { caFile: join(directory, 'ca.crt') },
  });
  await client.flush();

  assert.equal(client.info?.tls_required, true);
});

test('a TLS server that is slow to send INFO is not mistaken for a handshake-first server', async () => {
  const directory = await temporaryDirectory();
  await makeCertificates(directory, 'IP:127.0.0.1');
  const config = `tls { cert_file: "${directory}/server.crt", key_file: "${directory}/server.key" }`;
  const server = await serve({ config });
  let connections = 0;
  const proxy = createServer((socket) => {
    connections += 1;
    const upstream = createConnection(server.port, '127.0.0.1');
    socket.pipe(upstream);
    // Delay INFO until the client has stopped waiting and started the handshake.
    if (connections === 1) socket.once('data', () => upstream.pipe(socket));
    else upstream.pipe(socket);
    for (const side of [socket, upstream]) {
      side.on('error', () => {}).on('close', () => (side === socket ? upstream : socket).destroy());
    }
  });
  after(() => proxy.close());
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  const { port } = proxy.address() as AddressInfo;

  const client = await dial({
    servers: [`127.0.0.1:${port}`],
    token: server.token,
    tls: { caFile: join(directory, 'ca.crt') },
  });

  await client.flush();
  assert.equal(connections, 2);
});

test('a server learned by gossip stays in the server list only while the NATS cluster advertises it', async () => {
  const [token, routePort, unreachable] = ['secret', await freePort(), await freePort()];
  const first = await serve({ token, config: `server_name: a\ncluster { name: c, listen: "127.0.0.1:${routePort}" }` });
  const cluster = `cluster { name: c, listen: "127.0.0.1:-1", routes: ["nats://127.0.0.1:${routePort}"] }`;
  const second = await startNatsServer({ token, config: `server_name: b\n${cluster}` });
  const knowsSecond = (client: NatsConnection): boolean => client.getServers().some(({ port }) => port === second.port);
  const watcher = await dial(endpointOf(first));
  await until('the servers have formed a cluster', async () => (knowsSecond(watcher) ? true : undefined));
  // The client picks a random server first, so one of ten connections almost surely tries the dead one.
  const endpoint = { token, servers: [`127.0.0.1:${unreachable}`, `127.0.0.1:${first.port}`] };
  const clients = await Promise.all(Array.from({ length: 10 }, () => dial(endpoint)));
  assert.ok(clients.every(knowsSecond));

  await second.stop();

  await until('all clients have seen the server leave', async () => (clients.some(knowsSecond) ? undefined : true));
});

test('a configured server is kept even if it was down at the first dial and is no longer advertised', async () => {
  const unreachable = `127.0.0.1:${await freePort()}`;
  const info = (known: readonly string[]): string =>
    `INFO ${JSON.stringify({ version: '2.10.0', max_payload: 1_048_576, connect_urls: known })}\r\n`;
  const server = createServer((socket) => {
    socket.write(info([unreachable]));
    // The first reply completes the dial, and the second a flush.
    const answers = ['PONG\r\n', `${info([])}PONG\r\n`];
    socket.on('data', (data) => {
      if (data.includes('PING')) socket.write(answers.shift() ?? 'PONG\r\n');
    });
  });
  const servers = [unreachable, `127.0.0.1:${await listen(server)}`];
  // The client picks a random server first, so one of ten connections almost surely tries the dead one.
  const clients = await Promise.all(Array.from({ length: 10 }, () => dial({ servers })));

  await Promise.all(clients.map((client) => client.flush()));

  for (const client of clients) assert.ok(client.getServers().some(({ listen }) => listen === unreachable));
});

test('a gossiped server is dialled by IP address, and its certificate is checked against the configured host name', async () => {
  const directory = await temporaryDirectory();
  await makeCertificates(directory, 'DNS:nats');
  const tls = `tls { cert_file: "${directory}/server.crt", key_file: "${directory}/server.key" }`;
  const [token, routePort] = ['secret', await freePort()];
  const cluster = `${tls}\nserver_name: a\ncluster { name: c, listen: "127.0.0.1:${routePort}" }`;
  const first = await startNatsServer({ token, config: cluster });
  const nextLookup = stubDns();
  const respond = async (): Promise<never> => {
    for (;;) (await nextLookup())();
  };
  void respond();
  const client = await dial({ token, servers: [`nats:${first.port}`], tls: { caFile: join(directory, 'ca.crt') } });
  const routes = `routes: ["nats://127.0.0.1:${routePort}"]`;
  const second = await serve({
    token,
    config: `${tls}\nserver_name: b\ncluster { name: c, listen: "127.0.0.1:-1", ${routes} }`,
  });
  const { port } = second;
  await until('the server is discovered', async () =>
    client.getServers().some((known) => known.port === port) ? true : undefined,
  );

  const hasReconnected = statusesOf(client).first('reconnect');
  await first.stop('SIGKILL');
  await hasReconnected;

  assert.equal(client.getServer(), `127.0.0.1:${port}`);
});

test('a NATS cluster that rejects the credentials is tried only once, even though it advertises more servers', async () => {
  const [firstPort, secondPort] = [await freePort(), await freePort()] as const;
  const clusterConfig = (listenPort: number, other: number) =>
    `cluster { name: t, listen: "127.0.0.1:${listenPort}", routes: ["nats://127.0.0.1:${other}"] }`;
  const first = await serve({ token: 'right', config: clusterConfig(firstPort, secondPort) });
  await serve({ token: 'right', config: clusterConfig(secondPort, firstPort) });
  const dial = (token: string) => dialNats({ servers: [`127.0.0.1:${first.port}`], token }, 'test');
  const connection = await dial('right');
  // Wait until the servers have discovered each other.
  while ((connection.info?.connect_urls?.length ?? 0) < 2) for await (const _ of connection.status()) break;
  await connection.close();

  await assert.rejects(dial('wrong'), AuthorizationError);
});

test('a client keeps dialling if the clock is set back just after a failed dial', async (context) => {
  const server = await serve();
  const { now } = Date;
  let failures = 0;
  const client = await dialNats(endpointOf(server), 's1/raft', undefined, undefined, () => {
    if (++failures === 1) context.mock.method(Date, 'now', () => now() - 3_600_000);
  });
  after(() => client.close());
  const { counts } = statusesOf(client);

  await server.stop('SIGKILL');
  await until('it dials again', async () => (failures > 2 ? true : undefined));
  await serve({ port: server.port, token: server.token });

  await until('it reconnects', async () => counts.get('reconnect'));
});
