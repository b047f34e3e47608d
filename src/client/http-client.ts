import type { IncomingMessage } from 'node:http';
import { CALLER_HEADER, EVENTS_TYPE } from '../api/http-constants.ts';
import { CodedError } from '../base/errors.ts';
import { http, https } from '../base/net/system-http.ts';
import { CONNECT_ATTEMPT_MS, KEEP_ALIVE_PROBE_MS, trustedCas } from '../base/net/system-outgoing.ts';
import {
  CALL_TIMEOUT_MS,
  type Client,
  type ClientCall,
  type ClientEvent,
  type ClientOptions,
  type ClientReply,
  DOWNLOAD_IDLE_MS,
  EVENTS_IDLE_MS,
  RUN_TIMEOUT,
  reportStaleness,
  throwIfError,
  unanswered,
  unreachable,
} from './client.ts';
import { ROUTES } from './routes.ts';

/** The HTTP transport. It avoids `fetch`, whose five-minute response timeout is too short for a run. */
export function openHttpClient(options: ClientOptions): Client {
  const base = parseUrl(options.url);
  // Accept addresses that end in /v1, as Dkron clients are configured.
  const prefix = base.pathname.replace(/(\/v1)?\/*$/, '');
  const isHttps = base.protocol === 'https:';
  const agentOptions = { keepAlive: true, autoSelectFamilyAttemptTimeout: CONNECT_ATTEMPT_MS };
  const agent = isHttps
    ? new (https().Agent)({ ...agentOptions, ca: trustedCas().certificates })
    : new http.Agent(agentOptions);
  const open = (call: ClientCall, expected: ResponseOptions): Promise<IncomingMessage> =>
    new Promise((resolve, reject) => {
      const { method, path } = routeOf(call);
      const url = new URL(`${prefix}${path}${queryText(call)}`, base);
      const headers: Record<string, string> = { Accept: expected.accept };
      if (options.token !== undefined) headers['Authorization'] = `Bearer ${options.token}`;
      if (options.userAgent !== undefined) headers['User-Agent'] = options.userAgent;
      // Node.js sends headers as Latin-1, so pass the UTF-8 bytes that way.
      if (options.caller !== undefined) headers[CALLER_HEADER] = Buffer.from(options.caller).toString('latin1');
      if (method !== 'GET') headers['Idempotency-Key'] = call.requestId ?? crypto.randomUUID();
      if (call.ifMatch) headers['If-Match'] = call.ifMatch;
      if (call.body !== undefined) {
        headers['Content-Type'] = 'application/json';
        headers['Content-Length'] = String(Buffer.byteLength(call.body));
      }
      // The agent determines whether TLS is used.
      const request = http.request(url, { method, headers, agent, ...expected.options }, (response) => {
        reportStaleness(options, headerOf(response));
        resolve(response);
      });
      request.setSocketKeepAlive(true, KEEP_ALIVE_PROBE_MS);
      let isSent = false;
      request.on('finish', () => {
        isSent = true;
      });
      // Nothing is sent before the TLS handshake completes.
      let isOpen = !isHttps;
      request.on('socket', (socket) => {
        if (request.reusedSocket) isOpen = true;
        else
          socket.once('secureConnect', () => {
            isOpen = true;
          });
      });
      const failure = () => (isSent && isOpen ? unanswered : unreachable);
      request.on('timeout', () => request.destroy(new DOMException('', 'TimeoutError')));
      request.on('error', (cause) => reject(failure()(options, cause, expected.ms)));
      request.end(call.body);
    });
  return {
    url: options.url,
    names: options.names,
    async call(call) {
      const ms = call.timeoutMs ?? CALL_TIMEOUT_MS;
      const response = await open(call, {
        ms,
        accept: 'application/json',
        options: { signal: AbortSignal.timeout(ms) },
      });
      return readReply(response).catch((cause: unknown) => {
        throw unanswered(options, cause, ms);
      });
    },
    async *events(call) {
      const ms = EVENTS_IDLE_MS;
      const response = await open(call, { ms, accept: EVENTS_TYPE, options: { timeout: ms } });
      try {
        if (response.statusCode !== 200) throwIfError(await readReply(response), options);
        yield* readEvents(response);
      } catch (cause) {
        throw cause instanceof CodedError ? cause : unanswered(options, cause, ms);
      } finally {
        response.destroy();
      }
    },
    async download(call) {
      const ms = DOWNLOAD_IDLE_MS;
      const response = await open(call, { ms, accept: '*/*', options: { timeout: ms } });
      if (response.statusCode !== 200) throwIfError(await readReply(response), options);
      return { header: headerOf(response), bytes: readFile(response, (cause) => unanswered(options, cause, ms)) };
    },
    close: async () => agent.destroy(),
  };
}

/** The accepted content type, and a timeout for the whole response (`signal`) or between chunks (`timeout`). */
interface ResponseOptions {
  readonly accept: string;
  readonly ms: number;
  readonly options: { readonly signal: AbortSignal } | { readonly timeout: number };
}

/** Returns the operation's first route for which the request has all path parameters. */
function routeOf({ operation, name, id }: ClientCall): { readonly method: string; readonly path: string } {
  if (operation === 'ready') return { method: 'GET', path: '/readyz?verbose' };
  for (const route of ROUTES[operation]) {
    const [method = '', path = ''] = route.split(' ');
    const parts = path.split('/').map((part) => (part.startsWith(':') ? (part === ':id' ? id : name) : part));
    const wrong = parts.find((part, index) => index > 0 && (part === '' || part === '.' || part === '..'));
    if (wrong !== undefined)
      throw new CodedError('invalid', `'${wrong}' is not a valid name: specify a job, run or node`);
    if (!parts.includes(undefined))
      return { method, path: parts.map((part) => encodeURIComponent(part ?? '')).join('/') };
  }
  throw new CodedError('invalid', `'${operation}' requires a name: specify a job, run or node`);
}

function queryText({ operation, query = {} }: ClientCall): string {
  const fields = new URLSearchParams(query);
  // Without an explicit timeout the server sends keep-alives, which stop proxies from closing the connection.
  if (operation === 'run' && query['timeout'] === RUN_TIMEOUT) fields.delete('timeout');
  const text = fields.toString();
  return text === '' ? '' : `?${text}`;
}

async function readReply(response: IncomingMessage): Promise<ClientReply> {
  const chunks: Buffer[] = [];
  for await (const chunk of response) chunks.push(chunk as Buffer);
  const sent = Buffer.concat(chunks).toString('utf8');
  const text = sent.trimStart();
  return {
    status: text.length < sent.length ? statusFromBody(text) : (response.statusCode ?? 0),
    header: headerOf(response),
    text,
  };
}

function headerOf({ headers }: IncomingMessage): ClientReply['header'] {
  return (name) => {
    const value = headers[name.toLowerCase()];
    return Array.isArray(value) ? value.join(', ') : value;
  };
}

async function* readFile(
  response: IncomingMessage,
  failure: (cause: unknown) => CodedError,
): AsyncGenerator<Uint8Array> {
  try {
    for await (const chunk of response) yield chunk as Buffer;
  } catch (cause) {
    throw failure(cause);
  } finally {
    response.destroy();
  }
}

/** After keep-alives, status 200 has already been sent, so an error carries its real status in the body. */
function statusFromBody(text: string): number {
  const { status } = JSON.parse(text) as { readonly status?: unknown };
  return typeof status === 'number' ? status : 200;
}

async function* readEvents(response: IncomingMessage): AsyncGenerator<ClientEvent> {
  let rest = '';
  for await (const text of response.setEncoding('utf8')) {
    const blocks = (rest + text).split('\n\n');
    rest = blocks.pop() ?? '';
    for (const block of blocks) {
      const lines = block.split('\n');
      const fieldOf = (name: string) => lines.find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2);
      const data = fieldOf('data');
      if (data !== undefined) yield { id: fieldOf('id') ?? '', text: data };
    }
  }
}

function parseUrl(text: string): URL {
  if (!URL.canParse(text)) throw new CodedError('invalid', `'${text}' is not an address: write http://host:8080`);
  return new URL(text);
}
