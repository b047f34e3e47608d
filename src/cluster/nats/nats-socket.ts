/**
 * The socket under a NATS connection. The library's own transport cannot be extended, and it cannot detect a
 * `handshake_first` server, use TLS only if offered, or trust the system's CAs.
 */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createConnection, isIP, type Socket } from 'node:net';
import { connect as connectTls, type SecureContextOptions, TLSSocket } from 'node:tls';
import { ConnectionError, type ConnectionOptions, type ServerInfo, type TlsOptions, type Transport } from 'nats';
import { messageOf } from '../../base/errors.ts';
import { trustedCas } from '../../base/net/system-outgoing.ts';
import { tlsOptions } from './nats-endpoint.ts';

type Server = Parameters<Transport['connect']>[0];

export class NatsSocket implements Transport {
  readonly lang = 'nats.js';
  readonly version = '3';
  socket: Socket | undefined;
  isClosed = false;
  closeError?: Error;
  /** True once the server has sent INFO. */
  isAnswered = false;
  /** Receives all bytes. The library would use the async iterator, which takes a fifth of the CPU time for a small frame. */
  onData: (bytes: Uint8Array) => void = () => {};
  #isConnected = false;
  /** Resolves with the cause when the socket is lost or discarded, which ends a dial. */
  readonly #lost = Promise.withResolvers<Error>();
  /** Resolves only if the dial succeeded, because the library then reconnects. */
  readonly #closed = Promise.withResolvers<Error | undefined>();

  async connect(server: Server, options: ConnectionOptions): Promise<void> {
    try {
      const greeting = await this.#dial(server, options);
      if (this.isClosed) throw await this.#lost.promise;
      this.#isConnected = true;
      this.socket?.on('data', this.onData).resume();
      this.onData(greeting);
    } catch (error) {
      this.discard();
      const isRefused = (error as NodeJS.ErrnoException).code === 'ECONNREFUSED';
      throw isRefused ? new ConnectionError('connection refused', { cause: error }) : error;
    }
  }

  async *[Symbol.asyncIterator](): AsyncIterableIterator<Uint8Array> {
    // See `onData`.
  }

  isEncrypted(): boolean {
    return this.socket instanceof TLSSocket;
  }

  /** A failed write closes the socket. */
  send(frame: Uint8Array): void {
    if (!this.isClosed) this.socket?.write(frame);
  }

  /** Does not wait for the socket to drain, because a stalled server would then prevent failover. */
  async close(error?: Error): Promise<void> {
    if (this.isClosed) return;
    if (error !== undefined) this.closeError = error;
    this.#lost.resolve(error ?? new Error('the server hung up'));
    this.discard();
    if (this.#isConnected) this.#closed.resolve(error);
  }

  disconnect(): void {
    void this.close();
  }

  closed(): Promise<Error | undefined> {
    return this.#closed.promise;
  }

  /** Closes the socket without telling the library. */
  discard(): void {
    this.isClosed = true;
    this.#lost.resolve(new Error('closed'));
    this.socket?.off('data', this.onData).destroy();
  }

  /** Returns what the server has sent so far, starting with INFO. */
  async #dial(server: Server, options: ConnectionOptions): Promise<Buffer> {
    let socket = this.#use(createConnection({ host: server.hostname, port: server.port, noDelay: true }));
    await this.#unlessLost(once(socket, 'connect'));
    const { tls } = options;
    if (tls && tls.handshakeFirst !== false && (await this.#unlessLost(isSilent(socket))))
      socket = await this.#startTls(socket, server, tls);
    const greeting = await this.#unlessLost(readGreeting(socket));
    const line = greeting.subarray(0, greeting.indexOf('\r\n') + 2);
    const info = infoOf(line.toString());
    this.isAnswered = true;
    const upgrade = this.isEncrypted() ? undefined : upgradeFor(info, options);
    if (upgrade === undefined) return greeting;
    await this.#startTls(socket, server, upgrade);
    // NATS sends nothing else before the handshake. Injected bytes must not pass as encrypted ones.
    return line;
  }

  async #startTls(plain: Socket, { hostname, tlsName }: Server, tls: TlsOptions): Promise<Socket> {
    const certificates = await this.#unlessLost(readCertificates(tls));
    const host = (tlsName || hostname).replace(/\.$/, '');
    // SNI cannot carry an IP address.
    const names = { host, ...(isIP(host) === 0 && { servername: host }) };
    const socket = this.#use(
      connectTls({ rejectUnauthorized: true, ...names, ...tls, ...certificates, socket: plain }),
    );
    await this.#unlessLost(once(socket, 'secureConnect'));
    return socket;
  }

  #use(socket: Socket): Socket {
    this.socket = socket;
    socket.on('error', (error) => void this.close(error));
    // A TLS socket reports its error only after the socket under it has closed.
    return socket.on('close', () => this.socket === socket && this.disconnect());
  }

  async #unlessLost<Value>(step: Promise<Value>): Promise<Value> {
    const value = await Promise.race([step, this.#lost.promise.then((cause) => Promise.reject(cause))]);
    if (this.isClosed) throw await this.#lost.promise;
    return value;
  }
}

const SILENT_MS = 500;

/** Whether the server sends nothing at first, as one that expects TLS first does. Rejects if the connection breaks. */
async function isSilent(socket: Socket): Promise<boolean> {
  const signal = AbortSignal.timeout(SILENT_MS);
  try {
    await once(socket, 'readable', { signal });
    return false;
  } catch (error) {
    if (signal.aborted) return true;
    throw error;
  }
}

/** Reads at least one line. The dial's timeout bounds the wait. */
async function readGreeting(socket: Socket): Promise<Buffer> {
  let bytes = Buffer.alloc(0);
  while (!bytes.includes('\r\n')) {
    const chunk: Buffer | null = socket.read();
    if (chunk === null) await once(socket, 'readable');
    else bytes = Buffer.concat([bytes, chunk]);
  }
  return bytes;
}

function infoOf(line: string): ServerInfo {
  const json = /^INFO\s+(.+)\r\n$/is.exec(line)?.[1];
  if (json === undefined) throw new Error('unexpected response from server');
  return JSON.parse(json);
}

/** Returns the TLS settings to continue with, or undefined to stay unencrypted. */
function upgradeFor(info: ServerInfo, { tls, servers = [] }: ConnectionOptions): TlsOptions | undefined {
  // The server can require TLS from a client that has no TLS settings.
  if (!tls) return info.tls_required ? tlsOptions({}, [servers].flat()) : undefined;
  const isOptional = 'isOptional' in tls && tls.isOptional === true;
  if (!info.tls_required && !info.tls_available) {
    if (isOptional) return undefined;
    throw new ConnectionError("server does not support 'tls'");
  }
  // A server with the operator's own certificate always requires TLS.
  return isOptional && info.tls_required
    ? { ...tls, ca: [tls.ca ?? '', ...trustedCas().certificates].join('\n') }
    : tls;
}

/** Without a CA of its own, a connection trusts those of the system. */
async function readCertificates({ ca, caFile, certFile, keyFile }: TlsOptions): Promise<SecureContextOptions> {
  try {
    return {
      ca: caFile ? await readFile(caFile) : ca || trustedCas().certificates,
      ...(certFile && { cert: await readFile(certFile) }),
      ...(keyFile && { key: await readFile(keyFile) }),
    };
  } catch (error) {
    throw new ConnectionError(messageOf(error));
  }
}
