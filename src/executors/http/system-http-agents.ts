import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { Agent, ClientRequest, ClientRequestArgs } from 'node:http';
import type { AgentOptions } from 'node:https';
import type { Socket } from 'node:net';
import { resolve } from 'node:path';
import { createSecureContext, type SecureContext } from 'node:tls';
import { promisify } from 'node:util';
import { lruSet } from '../../base/lru-map.ts';
import { createPool, openRequest } from '../../base/net/system-outbound-request.ts';
import { fileStamp, trustedCas } from '../../base/net/system-outgoing.ts';
import { commandAs, type JobUsers, jobUsers } from '../../base/process/system-job-users.ts';
import { isJson } from '../../base/text/decode.ts';
import type { TlsOptions } from '../../jobs/options/http-options.ts';
import { type Hop, isSafeMethod } from './http-redirect.ts';

/** Per origin. Enough for a node's slots, so that each wave of a burst finds the connections of the last. */
const IDLE_SOCKETS_MAX = 64;
/** Idle sockets beyond this number close soon, because they could exhaust a small server's connections. */
const LASTING_SOCKETS_MAX = 16;
const SURPLUS_IDLE_MS = 100;
/** Idle timeout, shorter than the time after which firewalls silently drop connections. */
const IDLE_MS = 30_000;
/** One agent per set of TLS options. An evicted agent finishes its requests, and its idle connections expire. */
const TLS_AGENTS_MAX = 64;
/** Go's limit. Node's default of 16 KiB is too small for some cookies and policies. */
const HEADER_BYTES_MAX = 10 * 1024 * 1024;
const READ_TIMEOUT_MS = 10_000;
const FILE_BYTES_MAX = 16 * 1024 * 1024;

/** The contents of a job's TLS files, by path. */
export type TlsFiles = ReadonlyMap<string, Buffer>;

export interface HttpAgentsOptions {
  /** Used unless the job sets its own. Default `carillon`. */
  readonly userAgent?: string;
  readonly idleMs?: number;
}

/**
 * Connection pools for HTTP jobs. A server may close a pooled connection just as a request is sent, leaving it unclear
 * whether the request arrived, so requests with side effects always get their own connection.
 */
export class HttpAgents {
  readonly #userAgent: string;
  readonly #plain: Agent;
  readonly #idleMs: number;
  /** Least recently used first. */
  readonly #tls = new Map<string, TlsAgent>();

  constructor({ userAgent = 'carillon', idleMs = IDLE_MS }: HttpAgentsOptions) {
    this.#userAgent = userAgent;
    this.#idleMs = idleMs;
    this.#plain = keepAlivePool('http:', { timeout: idleMs });
  }

  /**
   * With `job-user`, a job's TLS files are read as that user, so that it cannot use the node's own keys. Returns the
   * files to pass to `open`, or undefined if it needs none.
   */
  load({ url }: Hop, tls: TlsOptions): Promise<TlsFiles> | undefined {
    const users = jobUsers();
    if (users === null || url.protocol === 'http:') return undefined;
    const paths = [tls.rootsFile, tls.certificateFile, tls.keyFile].filter((path) => path !== '');
    if (paths.length === 0 || this.#tls.has(tlsKey(tls))) return undefined;
    return Promise.all(paths.map((path) => readAsJobUser(users, path))).then((files) => new Map(files));
  }

  /** Throws if a TLS file is unreadable or a header is invalid. `isNew` forces a new connection. */
  open(hop: Hop, tls: TlsOptions, isNew: boolean, files?: TlsFiles): ClientRequest {
    const isOnce = isNew || !isSafeMethod(hop);
    const { method, url } = hop;
    const options = {
      method,
      headers: sentHeaders(hop, this.#userAgent),
      maxHeaderSize: HEADER_BYTES_MAX,
      // Many small servers end lines with a bare LF or send the length twice.
      insecureHTTPParser: true,
    };
    if (url.protocol === 'http:') return openRequest(url, isOnce ? options : { ...options, pool: this.#plain });
    const key = tlsKey(tls);
    const agent = this.#tls.get(key) ?? tlsAgent(tls, this.#idleMs, files);
    lruSet(this.#tls, key, agent, TLS_AGENTS_MAX);
    return openRequest(url, { ...options, ...(isOnce ? agent.trust : { pool: agent.pool }) });
  }

  close(): void {
    this.#plain.destroy();
    for (const { pool } of this.#tls.values()) pool.destroy();
  }
}

/** A timeout closes only idle sockets; requests awaiting a response continue. */
function keepAlivePool(protocol: string, options: AgentOptions): Agent {
  const pool = createPool(protocol, { keepAlive: true, maxFreeSockets: IDLE_SOCKETS_MAX, ...options });
  return pool.on('free', (_socket: Socket, origin: ClientRequestArgs) => {
    // The oldest go first, because Node reuses the newest without checking that it is still open.
    pool.freeSockets[pool.getName(origin)]?.at(-1 - LASTING_SOCKETS_MAX)?.setTimeout(SURPLUS_IDLE_MS);
  });
}

/** The key changes whenever a file does, so that renewed certificates are picked up. */
function tlsKey(tls: TlsOptions): string {
  const { rootsFile, certificateFile, keyFile } = tls;
  const stamps = [rootsFile, certificateFile, keyFile].map((path) => (path === '' ? '' : fileStamp(path)));
  return JSON.stringify([tls, stamps, rootsFile === '' ? trustedCas().stamp : '']);
}

interface TlsAgent {
  readonly pool: Agent;
  readonly trust: { readonly rejectUnauthorized: boolean; readonly secureContext: SecureContext };
}

function tlsAgent(tls: TlsOptions, idleMs: number, files: TlsFiles | undefined): TlsAgent {
  const read = (path: string): Buffer => {
    const bytes = jobUsers() === null ? readFileSync(path) : files?.get(path);
    if (bytes === undefined) throw new Error(`${path} changed while it was being read`);
    return bytes;
  };
  const trust = {
    rejectUnauthorized: tls.verifyPeer,
    // Created once, because loading all CAs takes about 30 ms.
    secureContext: createSecureContext({
      ca: tls.rootsFile === '' ? trustedCas().certificates : read(tls.rootsFile),
      // As in Go and curl, the file may contain the server's own certificate or an intermediate CA.
      allowPartialTrustChain: true,
      ...(tls.certificateFile === '' ? {} : { cert: read(tls.certificateFile) }),
      ...(tls.keyFile === '' ? {} : { key: read(tls.keyFile) }),
    }),
  };
  const pool = keepAlivePool('https:', { timeout: idleMs, ...trust });
  return { pool, trust };
}

/** A job of the same user can suspend the reader, so the node must not wait for it synchronously. */
async function readAsJobUser(users: JobUsers, path: string): Promise<readonly [string, Buffer]> {
  const { program, args, env } = commandAs(users, users.jobUser, ['cat', resolve(path)]);
  const limits = { timeout: READ_TIMEOUT_MS, killSignal: 'SIGKILL', maxBuffer: FILE_BYTES_MAX } as const;
  try {
    return [path, (await promisify(execFile)(program, args, { env, encoding: 'buffer', ...limits })).stdout];
  } catch (error) {
    const reason = String((error as { readonly stderr?: Buffer }).stderr ?? '').trim() || 'too slow or too large';
    throw new Error(`the user ${users.jobUser.environment.USER} cannot read ${path}: ${reason}`, { cause: error });
  }
}

/** Returns the job's headers plus the defaults that Go's client and curl add, and the content type of a JSON body. */
function sentHeaders({ method, headers, body }: Hop, userAgent: string): Record<string, string | string[]> {
  const sent = new Map<string, { readonly name: string; readonly values: string[] }>();
  for (const [name, value] of headers) {
    const key = name.toLowerCase();
    if (FRAMING_HEADERS.has(key)) continue;
    const before = sent.get(key);
    if (before === undefined || SINGLE_VALUE_HEADERS.has(key)) sent.set(key, { name, values: [value] });
    else before.values.push(value);
  }
  const add = (name: string, value: string): void => {
    const key = name.toLowerCase();
    if (!sent.has(key)) sent.set(key, { name, values: [value] });
  };
  add('User-Agent', userAgent);
  // A partial compressed body cannot be decompressed.
  if (method !== 'HEAD' && !sent.has('range')) add('Accept-Encoding', 'gzip');
  if (body !== '') add('Content-Length', String(Buffer.byteLength(body)));
  if (!sent.has('content-type') && /^\s*[[{]/.test(body) && isJson(body)) add('Content-Type', 'application/json');
  return Object.fromEntries(
    [...sent.values()].map(({ name, values }) => [name, values.length === 1 ? (values[0] ?? '') : values]),
  );
}

/** Always derived from the actual body. Values copied into a job from a browser or another request would be wrong. */
const FRAMING_HEADERS: ReadonlySet<string> = new Set(['content-length', 'transfer-encoding', 'trailer']);
/** Servers reject duplicates of these headers. */
const SINGLE_VALUE_HEADERS: ReadonlySet<string> = new Set(['host', 'user-agent', 'content-type', 'authorization']);
