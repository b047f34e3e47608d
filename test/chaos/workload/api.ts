/** A caller with one token. As the manual advises, it repeats a request with its idempotency key until it is answered. */
import { randomUUID } from 'node:crypto';
import { headers, type NatsConnection } from 'nats';
import type { Outcome } from '../checks/ledger.ts';
import { call, type HttpReply, outcomeOf } from '../cluster/http.ts';
import type { NodeProcess } from '../cluster/node-process.ts';
import { until } from '../cluster/wait.ts';
import type { Coverage } from './coverage.ts';

export interface ApiOptions {
  readonly servers: readonly NodeProcess[];
  readonly nats: NatsConnection;
  readonly token: string;
  readonly coverage: Coverage;
  readonly onResponse?: (route: string, text: string) => void;
}

export interface Response<Body = unknown> {
  readonly status: number;
  readonly text: string;
  readonly body: Body;
  /** Only over HTTP. */
  readonly warning?: string;
  readonly outcome: Outcome;
  /** False if an earlier copy of the request had an unknown outcome. */
  readonly isCertain: boolean;
}

type Reply = Omit<HttpReply, 'headers'> & Partial<HttpReply>;

const FIRST_TIMEOUT_MS = 6_000;

export class Api {
  readonly options: ApiOptions;
  #turn = 0;

  constructor(options: ApiOptions) {
    this.options = options;
  }

  as(token: string): Api {
    return new Api({ ...this.options, token });
  }

  /** `route` is a method and a path, or `NATS` and a subject. */
  async send<Body>(route: string, body?: unknown, requestId: string = randomUUID()): Promise<Response<Body>> {
    let reply: Reply | undefined;
    let unanswered = 0;
    // Reads stay with the server that answered last.
    if (!route.startsWith('GET')) this.#turn += 1;
    await until(`${route} is answered`, async () => {
      reply = await this.#sendOnce(route, body, requestId, FIRST_TIMEOUT_MS * Math.min(unanswered + 1, 5));
      if (reply?.status === 500) throw new Error(`${route} caused an internal error: ${reply.text}`);
      if (reply !== undefined && (reply.status < 500 || reply.status === 507)) return true;
      if (outcomeOf(reply) === 'unknown') unanswered += 1;
      this.#turn += 1;
      return `(status ${reply?.status})`;
    });
    const { status, text, json } = reply as Reply;
    const warning = reply?.headers?.get('Carillon-Warning') ?? '';
    const isCertain = unanswered === 0;
    const refusal = isCertain ? 'refused' : 'unknown';
    this.options.coverage.addRequest(route, status);
    this.options.onResponse?.(route, text);
    return { status, text, body: json as Body, warning, isCertain, outcome: status < 300 ? 'accepted' : refusal };
  }

  /** Sends a request that must succeed, once any backpressure has ended. */
  async require<Body>(route: string, body?: unknown): Promise<Body> {
    return (await untilAccepted(route, () => this.send<Body>(route, body))).body;
  }

  read<Body>(path: string): Promise<Body> {
    return this.require(`GET ${path}${path.includes('?') ? '&' : '?'}consistent=true`);
  }

  /** Follows `next`. The route must have a query. */
  async pages<Page>(route: string): Promise<Page[]> {
    const pages = [await this.require<Page & { next: string | null }>(route)];
    for (const { next } of pages)
      if (next !== null) pages.push(await this.require(`${route}&cursor=${encodeURIComponent(next)}`));
    return pages;
  }

  async #sendOnce(route: string, body: unknown, requestId: string, timeoutMs: number): Promise<Reply | undefined> {
    const { servers, nats, token } = this.options;
    const [method = '', path = ''] = route.split(' ');
    if (method !== 'NATS') {
      const running = servers.filter(({ isUp }) => isUp);
      const server = running[this.#turn % running.length];
      return server && call(server, method, path, { body, token, timeoutMs, ...(method !== 'GET' && { requestId }) });
    }
    const fields = headers();
    fields.set('Authorization', `Bearer ${token}`);
    fields.set('Idempotency-Key', requestId);
    const options = { headers: fields, timeout: timeoutMs };
    const message = await nats.request(path, JSON.stringify(body), options).catch(() => undefined);
    const status = Number(message?.headers?.get('Nats-Service-Error-Code') || 200);
    return message && { status, text: message.string(), json: message.json() };
  }
}

export async function untilAccepted<Body>(route: string, send: () => Promise<Response<Body>>): Promise<Response<Body>> {
  let response: Response<Body> | undefined;
  await until(`${route} is accepted`, async () => {
    response = await send();
    if (response.outcome === 'refused' && ![429, 507].includes(response.status))
      throw new Error(`${route} was refused: ${response.text}`);
    return response.outcome === 'accepted' || `(status ${response.status})`;
  });
  return response as Response<Body>;
}
