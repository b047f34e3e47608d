/** Replaces the NATS library's `connect`, working around bugs that lose connections, leak memory or crash. */
import {
  AuthorizationError,
  type Deferred,
  deferred,
  type NatsConnection,
  NatsConnectionImpl,
  ProtocolHandler,
  type Status,
} from 'nats';
import type { Timer } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { resolveHost } from './nats-dns.ts';
import { clientOptions, type NatsEndpoint, tlsOptions } from './nats-endpoint.ts';
import { NatsSocket } from './nats-socket.ts';
import { BusyServers, redialDelayMs } from './reconnect-backoff.ts';

/**
 * `name` is the connection name that NATS shows. An aborted dial releases its resources, but may never settle. Pass the
 * same `busy` to repeated dials. `onFailed` reports each failed dial for the lifetime of the connection.
 */
export async function dialNats(
  endpoint: NatsEndpoint,
  name: string,
  signal?: AbortSignal,
  busy = new BusyServers(),
  onFailed: (server: string, error: unknown) => void = () => {},
): Promise<NatsConnection> {
  signal?.throwIfAborted();
  // Same as the library's `connect`, but its types make the constructor private.
  const client: NatsConnectionImpl = Reflect.construct(NatsConnectionImpl, [clientOptions(endpoint, name, busy)]);
  const protocol = new PatchedProtocol(client.options, client);
  protocol.busy = busy;
  protocol.isBuiltIn = endpoint.isBuiltIn === true;
  protocol.onFailed = onFailed;
  protocol.options.reconnectDelayHandler = () => {
    forgetFutureDials(protocol);
    return redialDelayMs(performance.now());
  };
  client.protocol = protocol;
  if (endpoint.only !== undefined) protocol.servers.setServers([endpoint.only]);
  else if (endpoint.first !== undefined) setPool(protocol, endpoint.servers, endpoint.first);
  // The library calls only `start` and `cancel`.
  protocol.heartbeats = new Heartbeats(protocol) as unknown as ProtocolHandler['heartbeats'];
  // `close` throws if no socket has been opened yet.
  const giveUp = (): void => void protocol.close().catch(() => {});
  signal?.addEventListener('abort', giveUp);
  await protocol.dialLoop().finally(() => signal?.removeEventListener('abort', giveUp));
  protocol.hasConnected = true;
  // The library permanently drops servers that failed before the first successful dial, so add them back.
  setPool(protocol, endpoint.only === undefined ? endpoint.servers : [endpoint.only]);
  return client as NatsConnection;
}

/** Applies a changed endpoint to a client from `dialNats`. Returns whether it must reconnect to reach `first`. */
export function steerNats(client: NatsConnection, { servers, first, only, tls }: NatsEndpoint): boolean {
  const { protocol } = client as NatsConnectionImpl;
  protocol.options.servers = [...servers];
  if (tls !== undefined) protocol.options.tls = { ...protocol.options.tls, ...tlsOptions(tls, servers) };
  return only === undefined && setPool(protocol, servers, first);
}

/**
 * Sets the configured servers in the library's pool, and makes `first` the next one to be dialled. Keeps the current
 * server and the servers that NATS advertises. Returns whether `first` differs from the current server.
 */
function setPool({ servers: pool }: ProtocolHandler, servers: readonly string[], first?: string): boolean {
  const entryOf = (address: string) => {
    const find = () => pool.getServers().find(({ src, listen }) => src === address || listen === address);
    if (find() === undefined) pool.addServer(address);
    // The library drops an advertised server once NATS stops advertising it, and expects it to have the certificate of
    // the last host that it dialled.
    return Object.assign(find() ?? {}, { gossiped: false, tlsName: '' });
  };
  const wanted = servers.map(entryOf);
  const next = first === undefined ? undefined : entryOf(first);
  const current = pool.getCurrentServer();
  for (const server of [...pool.getServers()])
    if (!server.gossiped && ![...wanted, next, current].includes(server)) pool.removeServer(server);
  if (next === undefined) return false;
  // `reconnectToServer` picks the server that was dialled longest ago.
  if (next !== current || !current.didConnect) Object.assign(next, { lastConnect: -1 });
  return next !== current;
}

/** The library waits from the wall time of a server's last dial, so a clock set back an hour would stop it for an hour. */
function forgetFutureDials({ servers }: ProtocolHandler): void {
  for (const server of servers.getServers()) if (server.lastConnect > Date.now()) server.lastConnect = 0;
}

/**
 * Replaces the library's heartbeats with a check every second that sends fewer pings, since each ping wakes this thread
 * twice and the server once. There is no ping if data has arrived since the last check. Pings are less frequent if
 * another connection on this thread is receiving from the same server, because then only this socket can be broken.
 */
class Heartbeats {
  readonly #protocol: ProtocolHandler;
  /** Only the socket should keep the process alive. */
  readonly #clock = new SystemClock({ unref: true });
  #timer: Timer | undefined;
  #receivedBytes = 0;
  #silentSeconds = 0;
  #unanswered = 0;

  constructor(protocol: ProtocolHandler) {
    this.#protocol = protocol;
  }

  /** Called for each new socket. */
  start(): void {
    this.cancel();
    this.#schedule();
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#unanswered = 0;
    this.#silentSeconds = 0;
  }

  #schedule(): void {
    this.#timer = this.#clock.after(PING_MS, () => this.#check(), PING_LOOSE_MS);
  }

  #check(): void {
    this.#protocol.dispatchStatus({ type: 'ping', pendingPings: this.#unanswered + 1 });
    if (this.#unanswered === PINGS_OUT_MAX) {
      this.cancel();
      return this.#protocol.disconnect();
    }
    this.#schedule();
    if (!this.#isNeeded()) return;
    this.#unanswered += 1;
    this.#protocol.flush().then(
      () => {
        this.#unanswered = 0;
      },
      () => {
        // The connection broke; `start` resets the count.
      },
    );
  }

  #isNeeded(): boolean {
    const { inBytes, servers } = this.#protocol;
    const server = servers.getCurrentServer().listen;
    const nowMs = performance.now();
    const isSilent = inBytes === this.#receivedBytes;
    this.#receivedBytes = inBytes;
    if (!isSilent) {
      lastHeard.set(server, { by: this, atMs: nowMs });
      this.#silentSeconds = 0;
      return false;
    }
    this.#silentSeconds += 1;
    const heard = lastHeard.get(server);
    const isServerAlive = heard !== undefined && heard.by !== this && nowMs - heard.atMs < 2 * PING_MS;
    return !isServerAlive || this.#unanswered > 0 || this.#silentSeconds % RELAXED_PING_SECONDS === 0;
  }
}

/** For each server address: which connection on this thread last received data from it, and when (monotonic). */
const lastHeard = new Map<string, { readonly by: Heartbeats; readonly atMs: number }>();

/** A stalled server is dropped if two pings are unanswered when the third is due: 3 to 4 s after its last data. */
const PING_MS = 1_000;
const PING_LOOSE_MS = 100;
const PINGS_OUT_MAX = 2;
const RELAXED_PING_SECONDS = 5;

type ServerEntry = Parameters<ProtocolHandler['_doDial']>[0];

/** A new token causes two reloads in a row. */
const REPEATED_LOGINS_MAX = 2;

class PatchedProtocol extends ProtocolHandler {
  busy = new BusyServers();
  isBuiltIn = false;
  onFailed: (server: string, error: unknown) => void = () => {};
  hasConnected = false;

  constructor(...args: ConstructorParameters<typeof ProtocolHandler>) {
    super(...args);
    // The library's types make this method private.
    Object.assign(this, { prepare: () => this.#prepare() });
  }

  /**
   * Starts a dial. The library would take the socket from its process-wide transport, which belongs to the application:
   * with version 3.4, setting it changes how the application's own connections reconnect.
   */
  #prepare(): Deferred<void> {
    this.transport?.discard();
    Object.assign(this, { info: undefined });
    this.resetOutbound();
    const pong = deferred<void>();
    pong.catch(() => {});
    this.pongs.unshift(pong);
    this.connectError = (error) => pong.reject(error);
    const socket = new NatsSocket();
    socket.onData = (bytes) => this.#read(socket, bytes);
    this.transport = socket;
    void socket.closed().then(() => this.#onSocketClosed(socket));
    return pong;
  }

  async #onSocketClosed(socket: NatsSocket): Promise<void> {
    if (socket !== this.transport) return;
    const error = socket.closeError ?? this.lastError;
    if (!this.connected) return this.connectError?.(error ?? new Error('the server hung up'));
    this.connected = false;
    // The library keeps the old connection's pings running, which then abort the next dial.
    this.heartbeats.cancel();
    if (!this.isClosed()) await this.disconnected(error);
  }

  /** The library's DNS resolver is process-wide too. */
  override _doDial(server: ServerEntry): Promise<void> {
    const resolve: ServerEntry['resolve'] = (options) => server.resolve({ ...options, fn: resolveHost, resolve: true });
    return super._doDial(Object.create(server, { resolve: { value: resolve } }));
  }

  /** If closed during a DNS lookup, the library would still dial and leave the connection open. */
  override async dial(server: Parameters<ProtocolHandler['dial']>[0]): Promise<void> {
    if (this.isClosed()) throw new Error('closed');
    const startedMs = performance.now();
    const dialling = super.dial(server);
    // The library has just created it.
    const socket = this.transport as NatsSocket;
    try {
      await dialling;
      this.busy.clear();
    } catch (error) {
      if (this.#mayBeReload(error)) {
        this.busy.repeatedLogins += 1;
        return this.dial(server);
      }
      const nowMs = performance.now();
      // A server that rejects quickly is not overloaded.
      const isBusy = nowMs - startedMs >= SLOW_MS && socket.isAnswered;
      if (isBusy) this.busy.failed(this.servers.getCurrentServer().listen, nowMs);
      const { tls } = this.options;
      // Give up on bad credentials. Every server would reject them, but each first advertises the other servers, so the
      // library would keep cycling through them forever.
      if (!this.hasConnected && error instanceof AuthorizationError) this.abortReconnect = true;
      if (!tls || tls.handshakeFirst === false || !isLateGreeting(error)) {
        const explained = socket.isAnswered ? explainHangUp(error) : error;
        this.onFailed(this.servers.getCurrentServer().listen, explained);
        throw explained;
      }
      tls.handshakeFirst = false;
      await this.dial(server);
    }
  }

  /** A reload checks the credentials of all clients, and so refuses those that have not sent theirs yet. */
  #mayBeReload(error: unknown): boolean {
    const isRefusal = error instanceof AuthorizationError && /violation/i.test(error.message);
    return isRefusal && this.isBuiltIn && !this.connected && this.busy.repeatedLogins < REPEATED_LOGINS_MAX;
  }

  override dispatchStatus(status: Status): void {
    if (status.type !== 'error' || !this.#mayBeReload(status.error)) super.dispatchStatus(status);
  }

  /** After a parse error the rest of the stream is unusable, so reconnect. */
  #read(socket: NatsSocket, bytes: Uint8Array): void {
    try {
      this.parser.parse(bytes);
    } catch (error) {
      this.dispatchStatus({ type: 'error', error: error instanceof Error ? error : new Error(String(error)) });
      socket.disconnect();
    }
  }

  /** The library leaves pending flushes unsettled forever. */
  override async close(error?: Error): Promise<void> {
    try {
      await super.close(error);
    } finally {
      // Without a socket, version 3.4 throws before it cancels the delay for a busy server.
      this.dialDelay?.cancel();
    }
    this.resetOutbound();
  }
}

/** A server at its connection limit sends an error and hangs up before the error can be read. */
function explainHangUp(error: unknown): unknown {
  if (!(error instanceof Error && /EPIPE|ECONNRESET/.test(error.message))) return error;
  return new Error(`${error.message} after its greeting: its max_connections may be too low`, { cause: error });
}

/** Whether TLS failed because the server was only slow to greet: its INFO arrived instead of the handshake reply. */
function isLateGreeting(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ERR_SSL_WRONG_VERSION_NUMBER';
}

/** A dial that fails after this long suggests an overloaded server. Shorter than the NATS authentication timeout. */
const SLOW_MS = 1_000;

/** Describes a failed NATS dial, adding the likely cause if the error is a known one. */
export function describeDialError(error: unknown, endpoint?: NatsEndpoint): string {
  const text = messageOf(error).replace(/^connection refused: /, '');
  const known = [...(endpoint?.nkeySeed === undefined ? [] : IDENTITY_REASONS), ...REASONS].find(([sign]) =>
    sign.test(text),
  );
  return known === undefined ? text : `${known[1]} (${text})`;
}

const IDENTITY_REASONS: readonly (readonly [RegExp, string])[] = [
  [
    /authorization/i,
    'it does not know the identity of this agent: the server is still starting, the identity has expired, or the agent was revoked and needs an empty data directory and a new join token',
  ],
  [
    /self.signed certificate/,
    'its certificate is from another CA: if the cluster key was rotated meanwhile, restart this agent with a new join token',
  ],
];

/** OpenSSL's messages. */
export const UNTRUSTED_CA = /unable to verify the first|unable to get local issuer|self.signed certificate/;

const REASONS: readonly (readonly [RegExp, string])[] = [
  [/ENOTFOUND|EAI_AGAIN|DNS lookup of/, 'the host name cannot be resolved'],
  [/ECONNREFUSED/, 'nothing listens there: no server runs on that machine'],
  [/EHOSTUNREACH|ENETUNREACH/, 'there is no route to that machine'],
  [/authorization/i, 'it refuses the credentials of this node: do all nodes have the same key?'],
  [
    UNTRUSTED_CA,
    'its certificate is signed by an untrusted CA: install the CA on this machine, or set --nats-tls-ca. On the built-in NATS, check that all nodes have the same key, and set --nats-tls-ca if the servers have their own certificates',
  ],
  [/does not support 'tls'/, 'it offers no TLS, which this node requires'],
  [/does not match certificate's altnames/, 'its certificate is for another name'],
  [/timeout/i, 'it does not answer: the machine is down, or a firewall blocks the port'],
];
