/** Sends the AWS SDK's requests with the outbound proxy and the trusted CAs, and bounds their time and size. */
import type { Agent } from 'node:http';
import { Readable } from 'node:stream';
import type { SecureContext } from 'node:tls';
import { CodedError, messageOf } from '../base/errors.ts';
import { createPool, openRequest } from '../base/net/system-outbound-request.ts';
import { trustedContext } from '../base/net/system-outgoing.ts';

interface SdkRequest {
  readonly method: string;
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | string;
}

interface SdkResponse {
  readonly response: { readonly statusCode: number; readonly headers: object; readonly body: Readable };
}

const IDLE_TIMEOUT_MS = 60_000;
const REPLY_BYTES_MAX = 8 * 1024 * 1024;
/** The root element is `ListBucketResult`, or a similar name in some stores. */
const LISTING_END = /<\/List\w+>|<List\w+[^<>]*\/>/;

/** Reads the whole response before it returns, so that the SDK also retries a download that breaks off. */
export function handle(request: SdkRequest, options?: { readonly abortSignal?: AbortSignal }): Promise<SdkResponse> {
  const { method, protocol, hostname, port, path, query = {}, headers, body } = request;
  const url = new URL(`${protocol}//${hostname}:${port ?? ''}${path}`);
  // The signature has %20 for a space, and a store may read + as a plus sign.
  url.search = String(new URLSearchParams(query)).replaceAll('+', '%20');
  const signal = options?.abortSignal;
  return new Promise((resolve, reject) => {
    const fail = (cause: unknown): void => {
      const error = new CodedError('invalid', `${url.host}: ${messageOf(cause)}`, { cause });
      // As after throttling, the SDK then waits for seconds instead of milliseconds, which outlasts a store's restart.
      reject(Object.assign(error, { $retryable: { throttling: true } }));
    };
    const limits = { timeout: IDLE_TIMEOUT_MS, ...(signal && { signal }) };
    const outgoing = openRequest(url, { method, headers, pool: poolFor(url), ...limits });
    // A new connection would otherwise have the pool's short timeout while it connects.
    outgoing.on('socket', (socket) => socket.setTimeout(IDLE_TIMEOUT_MS));
    outgoing.on('timeout', () => outgoing.destroy(new Error(`no answer within ${IDLE_TIMEOUT_MS / 1_000} s`)));
    outgoing.on('error', fail);
    outgoing.on('response', (response) => {
      const { statusCode = 0 } = response;
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on('data', (chunk: Buffer) => {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes > REPLY_BYTES_MAX) outgoing.destroy(new Error('the response is too large to be from S3'));
      });
      response.on('error', fail);
      response.on('end', () => {
        // The SDK would read an empty body or a gateway's sign-in page as an empty bucket.
        if ('list-type' in query && statusCode < 300 && !LISTING_END.test(String(Buffer.concat(chunks))))
          return reject(new CodedError('invalid', `the store's listing of '${query['prefix']}' is incomplete`));
        resolve({ response: { statusCode, headers: response.headers, body: Readable.from(chunks) } });
      });
    });
    outgoing.end(body);
  });
}

/** An idle connection outlasts the pause between two segments, but closes before Amazon closes it. */
const POOL_OPTIONS = { keepAlive: true, maxFreeSockets: 16, timeout: 4_500 } as const;
const pools = new Map<string, { readonly pool: Agent; readonly secureContext: SecureContext | undefined }>();

/** If the store closes a pooled connection just as it is reused, the request is retried like any other failure. */
function poolFor({ protocol }: URL): Agent {
  const secureContext = protocol === 'https:' ? trustedContext() : undefined;
  const known = pools.get(protocol);
  if (known !== undefined && known.secureContext === secureContext) return known.pool;
  const pool = createPool(protocol, { ...POOL_OPTIONS, ...(secureContext && { secureContext }) });
  pools.set(protocol, { pool, secureContext });
  return pool;
}
