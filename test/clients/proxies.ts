/** Faulty networks between a driver and a server, on loopback. */
import { once } from 'node:events';
import { createServer as createHttpServer, request } from 'node:http';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { trafficDecoder } from './client-traffic.ts';

export interface Address {
  readonly url: string;
  close(): void;
}

export interface Proxy extends Address {
  /** How often the pattern occurs in what clients have sent, including WebSocket messages. */
  count(pattern: RegExp): number;
}

/** Closes a connection instead of forwarding the first data that matches. */
export interface DisconnectRule {
  /** `response-to` forwards the matching request, and loses the response. */
  readonly lose: 'request' | 'response' | 'response-to';
  readonly pattern: RegExp;
}

export interface TcpProxy extends Proxy {
  /** Each is applied once, and then removed. */
  readonly cuts: DisconnectRule[];
  /** What clients have sent on all connections, in the order of arrival. */
  readonly traffic: readonly string[];
  /**
   * The open connections stay open but carry nothing more, as when a NAT gateway forgets them. A pattern selects
   * connections by what their clients have sent.
   */
  freeze(pattern?: RegExp): void;
}

export async function openTcpProxy(target: string, interimResponse = ''): Promise<TcpProxy> {
  const cuts: DisconnectRule[] = [];
  const traffic: string[] = [];
  const connections: { sent: string; isFrozen: boolean }[] = [];
  const consumeRule = (lose: DisconnectRule['lose'], text: string): boolean => {
    const index = cuts.findIndex((rule) => rule.lose === lose && rule.pattern.test(text));
    return index !== -1 && cuts.splice(index, 1).length > 0;
  };
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ host: '127.0.0.1', port: Number(new URL(target).port), noDelay: true });
    const connection = { sent: '', isFrozen: false };
    connections.push(connection);
    const decode = trafficDecoder();
    let losesResponse = false;
    client.on('data', (data: Buffer) => {
      if (connection.isFrozen) return;
      const text = decode(data);
      if (consumeRule('request', text)) return void client.destroy();
      connection.sent += text;
      traffic.push(text);
      losesResponse ||= consumeRule('response-to', text);
      upstream.write(data);
    });
    upstream.on('data', (data: Buffer) => {
      if (connection.isFrozen) return;
      if (losesResponse || consumeRule('response', data.toString('latin1'))) client.destroy();
      else if (data.toString('latin1', 0, 5) === 'HTTP/')
        client.write(Buffer.concat([Buffer.from(interimResponse), data]));
      else client.write(data);
    });
    client.on('close', () => upstream.destroy());
    upstream.on('error', () => {}).on('close', () => connection.isFrozen || client.end());
  });
  return {
    ...(await listen(server)),
    cuts,
    traffic,
    count: (pattern) => countIn(connections.map(({ sent }) => sent).join('\n'), pattern),
    freeze(pattern) {
      for (const connection of connections) connection.isFrozen ||= pattern?.test(connection.sent) ?? true;
    },
  };
}

/**
 * Forwards a request only when it is complete, and without its upgrade, as nginx does by default. It may instead refuse
 * upgrades with 403, and chunked requests with 411.
 */
export async function openBufferingProxy(target: string, streams: 'buffer' | 'refuse'): Promise<Proxy> {
  let forwarded = '';
  const server = createHttpServer((incoming, outgoing) => {
    const { method = '', url = '' } = incoming;
    const { 'transfer-encoding': encoding, upgrade, ...headers } = incoming.headers;
    if (upgrade !== undefined && streams === 'refuse') return void outgoing.writeHead(403).end('Forbidden');
    if (upgrade !== undefined) headers.connection = 'close';
    if (encoding !== undefined && streams === 'refuse')
      return void outgoing.writeHead(411, { 'Content-Type': 'text/html', Connection: 'close' }).end('Length Required');
    const forward = (body: Buffer): void => {
      forwarded += `${method} ${url} HTTP/1.1\n`;
      const upstream = request(new URL(url, target), { method, headers, agent: false }, (response) => {
        outgoing.writeHead(response.statusCode ?? 502, response.headers);
        response.on('error', () => outgoing.destroy()).pipe(outgoing);
      });
      outgoing.on('close', () => upstream.destroy());
      upstream.on('error', () => outgoing.destroy()).end(body);
    };
    buffer(incoming).then(forward, () => outgoing.destroy());
  });
  return { ...(await listen(server)), count: (pattern) => countIn(forwarded, pattern) };
}

/** Accepts connections and never responds. */
export function openSilentAddress(): Promise<Address> {
  return listen(createServer((socket) => socket.resume()));
}

/** Refuses connections. The port is that of an outgoing connection, so that no other test gets it meanwhile. */
export async function openRefusingAddress(): Promise<Address> {
  const peer = await openSilentAddress();
  const portHolder = connect(Number(new URL(peer.url).port), '127.0.0.1').on('error', () => {});
  await once(portHolder, 'connect');
  return {
    url: `http://127.0.0.1:${portHolder.localPort}`,
    close() {
      portHolder.destroy();
      peer.close();
    },
  };
}

async function listen(server: Server): Promise<Address> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    sockets.add(socket);
    socket.on('error', () => {}).on('close', () => sockets.delete(socket));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

function countIn(text: string, pattern: RegExp): number {
  return text.match(new RegExp(pattern, 'g'))?.length ?? 0;
}
