/** One HTTP server of a client: its connections, and what all requests to it have in common. */
import type { ClientRequest, IncomingMessage, RequestOptions } from 'node:http';
import { urlToHttpOptions } from 'node:url';
import { CALLER_HEADER } from '../api/http-constants.ts';
import { CodedError } from '../base/errors.ts';
import { http, https } from '../base/net/system-http.ts';
import { CONNECT_ATTEMPT_MS, KEEP_ALIVE_PROBE_MS, trustedCas, trustedContext } from '../base/net/system-outgoing.ts';
import {
  type ClientOptions,
  type ClientReply,
  type HttpEndpoint,
  type OptionNames,
  redactUrl,
  type Target,
  unanswered,
  unreachable,
} from './client.ts';
import { pinAgent } from './pinned-ca.ts';

export interface HttpRequest {
  readonly method: string;
  /** Includes the query string. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export class HttpTarget implements Target {
  readonly url: string;
  readonly names: OptionNames;
  readonly endpoint: HttpEndpoint;
  readonly #prefix: string;
  readonly #isHttps: boolean;
  readonly #server: RequestOptions;

  constructor(url: string, { names, token, userAgent, caller, caPin }: ClientOptions) {
    const base = parseUrl(url);
    this.url = url;
    this.names = names;
    // Accept addresses that end in /v1, as Dkron clients are configured.
    this.#prefix = base.pathname.replace(/(\/v1)?\/*$/, '');
    this.#isHttps = base.protocol === 'https:';
    this.#server = urlToHttpOptions(base);
    const { auth } = this.#server;
    const headers: Record<string, string> = {};
    if (auth) headers['Authorization'] = `Basic ${Buffer.from(auth).toString('base64')}`;
    if (token !== undefined) headers['Authorization'] = `Bearer ${token}`;
    if (userAgent !== undefined) headers['User-Agent'] = userAgent;
    // Node.js sends headers as Latin-1, so pass the UTF-8 bytes that way.
    if (caller !== undefined) headers[CALLER_HEADER] = Buffer.from(caller).toString('latin1');
    const trust = this.#isHttps && caPin === undefined ? { ca: trustedCas().certificates } : {};
    const agent = new (this.#isHttps ? https() : http).Agent({
      keepAlive: true,
      keepAliveMsecs: KEEP_ALIVE_PROBE_MS,
      autoSelectFamilyAttemptTimeout: CONNECT_ATTEMPT_MS,
      ...(trust.ca === undefined ? {} : { secureContext: trustedContext() }),
    });
    if (caPin !== undefined) pinAgent(agent, base, caPin);
    this.endpoint = { url: base.origin + this.#prefix, headers, agent, ...trust };
  }

  /** Sends a request and reads the whole response, all within `timeoutMs`. */
  call(sent: HttpRequest, timeoutMs: number): Promise<ClientReply> {
    return new Promise((resolve, reject) => {
      const request = this.#request(sent);
      const timer = setTimeout(timeOut, timeoutMs, request);
      const fail = (error: CodedError): void => {
        clearTimeout(timer);
        reject(error);
      };
      request.on('response', (response) =>
        readReply(response).then(
          (reply) => {
            clearTimeout(timer);
            resolve(reply);
          },
          (cause: unknown) => fail(unanswered(this, cause, timeoutMs)),
        ),
      );
      this.#send(request, sent.body, timeoutMs, fail);
    });
  }

  /** Sends a request and returns the unread response, which fails if the server is silent for `idleMs`. */
  open(sent: HttpRequest, idleMs: number): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const request = this.#request(sent, idleMs);
      request.on('timeout', () => timeOut(request)).on('response', resolve);
      this.#send(request, sent.body, idleMs, reject);
    });
  }

  closeIdle(): void {
    for (const socket of Object.values(this.endpoint.agent.freeSockets).flat()) socket?.destroy();
  }

  close(): void {
    this.endpoint.agent.destroy();
  }

  #request({ method, path, headers, signal }: HttpRequest, idleMs?: number): ClientRequest {
    const { protocol, hostname, port } = this.#server;
    // The agent determines whether TLS is used.
    const request = http.request({
      protocol,
      hostname,
      port,
      agent: this.endpoint.agent,
      method,
      path: this.#prefix + path,
      headers: { ...this.endpoint.headers, ...headers },
      timeout: idleMs,
      signal,
    });
    if (!request.reusedSocket) request.setSocketKeepAlive(true, KEEP_ALIVE_PROBE_MS);
    return request;
  }

  #send(request: ClientRequest, body: string | undefined, timeoutMs: number, fail: (error: CodedError) => void): void {
    let isSent = false;
    request.on('finish', () => {
      isSent = true;
    });
    // Nothing is sent before the TLS handshake completes.
    let isOpen = !this.#isHttps;
    if (!isOpen)
      request.on('socket', (socket) => {
        if (request.reusedSocket) isOpen = true;
        else
          socket.once('secureConnect', () => {
            isOpen = true;
          });
      });
    request.on('error', (cause) => fail((isSent && isOpen ? unanswered : unreachable)(this, cause, timeoutMs)));
    request.end(body);
  }
}

function timeOut(request: ClientRequest): void {
  request.destroy(new DOMException('', 'TimeoutError'));
}

export function readReply(response: IncomingMessage): Promise<ClientReply> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    response.on('data', (chunk: Buffer) => chunks.push(chunk));
    response.on('error', reject);
    response.on('end', () => {
      const sent = Buffer.concat(chunks).toString('utf8');
      const text = sent.trimStart();
      try {
        const status = text.length < sent.length ? statusFromBody(text) : (response.statusCode ?? 0);
        resolve({ status, header: headerOf(response), text });
      } catch (cause) {
        reject(cause);
      }
    });
  });
}

export function headerOf({ headers }: IncomingMessage): ClientReply['header'] {
  return (name) => {
    const value = headers[name.toLowerCase()];
    return Array.isArray(value) ? value.join(', ') : value;
  };
}

/** After keep-alives, status 200 has already been sent, so an error carries its real status in the body. */
function statusFromBody(text: string): number {
  const { status } = JSON.parse(text) as { readonly status?: unknown };
  return typeof status === 'number' ? status : 200;
}

function parseUrl(text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol) || url.hostname.includes(','))
    throw new CodedError('invalid', `'${redactUrl(text)}' is not an address: write http://host:8080`);
  return url;
}
