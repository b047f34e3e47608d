/** A small `fetch` on top of `openRequest`. Node's own lacks our bypass rules, and takes secrets along on redirects. */
import type { IncomingMessage } from 'node:http';
import { pipeline } from 'node:stream';
import { createBrotliDecompress, createUnzip } from 'node:zlib';
import { openRequest } from './system-outbound-request.ts';

/** As in the Fetch standard. */
const REDIRECTS_MAX = 20;
const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308];
const WITHOUT_BODY: readonly number[] = [204, 205, 304];
/** Any other header may hold a credential, and does not follow a redirect to another origin. */
const PUBLIC_HEADERS: ReadonlySet<string> = new Set(['accept', 'accept-encoding', 'user-agent']);

/** Follows redirects only for GET, and buffers the request body. */
export async function outboundFetch(address: string | URL, init: RequestInit = {}): Promise<Response> {
  const { method = 'GET', signal } = init;
  let headers = new Headers(init.headers);
  if (!headers.has('accept')) headers.set('accept', '*/*');
  if (!headers.has('user-agent')) headers.set('user-agent', 'carillon');
  headers.set('accept-encoding', 'gzip');
  const body = init.body ? Buffer.from(await new Response(init.body).arrayBuffer()) : undefined;
  let url = new URL(address);
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects += 1) {
    const options = { method, headers: Object.fromEntries(headers), ...(signal ? { signal } : {}) };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      openRequest(url, options).on('response', resolve).on('error', reject).end(body);
    });
    const { location } = response.headers;
    if (method !== 'GET' || location === undefined || !REDIRECTS.includes(response.statusCode ?? 0))
      return toResponse(response);
    response.destroy();
    const next = new URL(Buffer.from(location, 'latin1').toString(), url);
    if (!/^https?:$/.test(next.protocol)) throw new Error('redirected to a URL that is not HTTP');
    if (next.origin !== url.origin) headers = new Headers([...headers].filter(([name]) => PUBLIC_HEADERS.has(name)));
    url = next;
  }
  throw new Error(`more than ${REDIRECTS_MAX} redirects`);
}

function toResponse(response: IncomingMessage): Response {
  const { statusCode: status = 0, headers: received } = response;
  const headers = Object.entries(received).map(([name, value]): [string, string] => [name, String(value)]);
  if (WITHOUT_BODY.includes(status)) {
    response.destroy();
    return new Response(null, { status, headers });
  }
  const encoding = received['content-encoding']?.toLowerCase() ?? '';
  const decoder = encoding === 'br' ? createBrotliDecompress() : /gzip|deflate/.test(encoding) ? createUnzip() : null;
  // The reader of the body gets any error.
  const chunks = (decoder === null ? response : pipeline(response, decoder, () => {}))[Symbol.asyncIterator]();
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done === true) controller.close();
      else controller.enqueue(value);
    },
    cancel: () => void response.destroy(),
  });
  return new Response(body, { status, headers });
}
