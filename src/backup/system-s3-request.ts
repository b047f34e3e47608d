/** Sends signed HTTP requests to S3 or a compatible object store. */
import { createHash, getFips } from 'node:crypto';
import type { Agent, IncomingHttpHeaders } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import type { SecureContext } from 'node:tls';
import { CodedError, messageOf } from '../base/errors.ts';
import { createPool, openRequest } from '../base/net/system-outbound-request.ts';
import { trustedContext } from '../base/net/system-outgoing.ts';
import { NameTakenError } from './backup-store.ts';

export interface S3Account {
  /** The bucket's URL, without a trailing slash. */
  readonly url: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface S3Request {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** The object key, or '' for the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly signal?: AbortSignal;
  /** A conditional write, which throws `NameTakenError` if the object exists. */
  readonly isExclusive?: boolean;
}

export interface S3Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

const ATTEMPTS_MAX = 4;
const IDLE_TIMEOUT_MS = 60_000;
const REPLY_BYTES_MAX = 8 * 1024 * 1024;
/** Error codes that are retried although their status is below 500. */
const TRANSIENT_CODES: readonly (string | undefined)[] = ['RequestTimeout', 'OperationAborted'];

/** Sends a signed request and retries transient failures. Throws with the store's error code and message. */
export async function requestS3(account: S3Account, request: S3Request): Promise<S3Reply> {
  for (let tries = 1; ; tries += 1) {
    const reply = await send(account, request).catch((error: unknown) => {
      if (tries === ATTEMPTS_MAX || request.signal?.aborted === true) throw error;
      return undefined;
    });
    if (reply !== undefined) {
      const { status, body } = reply;
      // S3 can report a failed write in the body of a 200. A GET's body may contain anything, so it is not checked.
      const isDone = status < 300 && (request.method === 'GET' || !body.includes('<Error>'));
      if (isDone) return reply;
      if (request.isExclusive === true) {
        if (status === 412 || body.includes('ConditionalRequestConflict')) throw new NameTakenError(request.key);
        // Some stores have no conditional writes.
        if (status === 501 || (status === 400 && !TRANSIENT_CODES.includes(elementsOf(String(body), 'Code')[0])))
          return requestS3(account, { ...request, isExclusive: false });
      }
      const isTransient =
        status >= 500 ||
        status === 429 ||
        status < 300 ||
        TRANSIENT_CODES.includes(elementsOf(String(body), 'Code')[0]);
      if (!isTransient || tries === ATTEMPTS_MAX) throw responseError(request, reply);
    }
    await pause(2 ** tries * 250, undefined, request.signal === undefined ? {} : { signal: request.signal });
  }
}

function responseError({ method, key }: S3Request, { status, headers, body }: S3Reply): CodedError {
  const text = String(body);
  const [code, message, region, endpoint] = ['Code', 'Message', 'Region', 'Endpoint'].map(
    (name) => elementsOf(text, name)[0],
  );
  const detail = [code, message].filter(Boolean).join(': ') || text.slice(0, 200);
  const isElsewhere = status === 301 || status === 307 || code === 'AuthorizationHeaderMalformed';
  const home = headers['x-amz-bucket-region'] ?? region;
  const place =
    home === undefined ? `at ${endpoint}: set AWS_REGION to the region there` : `in ${home}: set AWS_REGION=${home}`;
  const advice = isElsewhere && (home ?? endpoint) !== undefined ? `; the bucket is ${place}` : '';
  return new CodedError(
    'invalid',
    `the store answered ${status} to ${method} ${key || 'the bucket'}${detail === '' ? '' : `: ${detail}`}${advice}`,
  );
}

/** Returns the text of each `name` element, in order. S3 uses no attributes or comments in these elements. */
export function elementsOf(xml: string, name: string): string[] {
  return [...xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, 'g'))].map(([, text = '']) =>
    text.replace(/&(?:#(\d+)|#x([\da-f]+)|(\w+));/gi, (_, decimal?: string, hex?: string, entity = '') => {
      if (decimal === undefined && hex === undefined) return ENTITIES[entity] ?? '';
      return String.fromCodePoint(decimal === undefined ? Number.parseInt(hex ?? '', 16) : Number(decimal));
    }),
  );
}

const ENTITIES: Readonly<Record<string, string>> = { lt: '<', gt: '>', quot: '"', apos: "'", amp: '&' };

/** An idle connection outlasts the pause between two segments, but closes before Amazon closes it. */
const POOL_OPTIONS = { keepAlive: true, maxFreeSockets: 16, timeout: 4_500 } as const;
const pools = new Map<string, { readonly pool: Agent; readonly secureContext: SecureContext | undefined }>();
/** The signer adds one key for each day and account. */
const signingKeys = new Map<string, ArrayBuffer>();
const SIGNING_KEYS_MAX = 16;

/** If the store closes a pooled connection just as it is reused, the request is retried like any other failure. */
function poolFor({ protocol }: URL): Agent {
  const secureContext = protocol === 'https:' ? trustedContext() : undefined;
  const known = pools.get(protocol);
  if (known !== undefined && known.secureContext === secureContext) return known.pool;
  const pool = createPool(protocol, { ...POOL_OPTIONS, ...(secureContext && { secureContext }) });
  pools.set(protocol, { pool, secureContext });
  return pool;
}

async function send({ url: base, ...account }: S3Account, request: S3Request): Promise<S3Reply> {
  const { method, key, query = {}, body = new Uint8Array(0), signal } = request;
  const { AwsV4Signer } = await import('aws4fetch');
  const path = key.split('/').map(encodeURIComponent).join('/');
  // The signature has %20 for a space, and a store may read + as a plus sign.
  const search = String(new URLSearchParams(query)).replaceAll('+', '%20');
  if (signingKeys.size > SIGNING_KEYS_MAX) signingKeys.clear();
  const signer = new AwsV4Signer({
    ...account,
    service: 's3',
    cache: signingKeys,
    method,
    url: `${base}/${path}?${search}`,
    headers: { ...request.headers, ...(request.isExclusive && { 'If-None-Match': '*' }), ...checksumsOf(method, body) },
  });
  const { url, headers } = await signer.sign();
  return new Promise((resolve, reject) => {
    const outgoing = openRequest(url, {
      method,
      headers: { ...Object.fromEntries(headers), 'Content-Length': body.length },
      pool: poolFor(url),
      timeout: IDLE_TIMEOUT_MS,
      ...(signal === undefined ? {} : { signal }),
    });
    // A new connection would otherwise have the pool's short timeout while it connects.
    outgoing.on('socket', (socket) => socket.setTimeout(IDLE_TIMEOUT_MS));
    outgoing.on('timeout', () => outgoing.destroy(new Error(`no answer within ${IDLE_TIMEOUT_MS / 1_000} s`)));
    outgoing.on('error', (cause) => reject(new CodedError('invalid', `${url.host}: ${messageOf(cause)}`, { cause })));
    outgoing.on('response', (response) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on('data', (chunk: Buffer) => {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes > REPLY_BYTES_MAX) outgoing.destroy(new Error('the response is too large to be from S3'));
      });
      response.on('error', reject);
      response.on('end', () =>
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body: Buffer.concat(chunks) }),
      );
    });
    outgoing.end(body);
  });
}

/**
 * Buckets with Object Lock require Content-MD5, which is also the one checksum that all stores support. It is omitted
 * in FIPS mode, where other buckets still work.
 */
function checksumsOf(method: S3Request['method'], body: Uint8Array): Readonly<Record<string, string>> {
  const signed = { 'X-Amz-Content-Sha256': createHash('sha256').update(body).digest('hex') };
  if (method !== 'PUT' || getFips() === 1) return signed;
  return { ...signed, 'Content-MD5': createHash('md5').update(body).digest('base64') };
}
