/** Holds the HTTP requests that must wait for the next server, so that a short switch looks like a leader election. */
import type { IncomingMessage, RequestListener, Server, ServerResponse } from 'node:http';
import { writeJson } from '../api/json.ts';
import { PROBLEM_TYPE, problem } from '../api/problem.ts';
import type { ApiResponse } from '../api/request.ts';
import { END_STREAMS } from '../api/transports/fastify-server.ts';
import { pauseFor } from '../base/system-clock.ts';

/** As for a write without a leader. Many clients time out at 5 s. */
export const HOLD_MS = 4_500;
export const HELD_MAX = 10_000;
const POLL_MS = 10;
const WORKER_ROUTE = /^\/v1\/work(\/|\?|$)/;
export const REFUSAL: ApiResponse = problem(
  'no-leader',
  'the cluster is converting its data, so the request was not executed: try again in a few seconds',
);

export class RequestGate {
  readonly #server: Server;
  readonly #held = new Map<ServerResponse, NodeJS.Timeout>();
  #inFlight = 0;
  #holdsAll = false;

  /** From now on, only reads of the local state and the requests of workers reach the frozen server. */
  constructor(server: Server) {
    this.#server = server;
    const listeners = server.listeners('request') as RequestListener[];
    server.removeAllListeners('request');
    server.on('request', (request, response) => {
      if (!this.#mayPass(request)) return this.#hold(response);
      this.#inFlight += 1;
      response.once('close', () => {
        this.#inFlight -= 1;
      });
      for (const listener of listeners) listener(request, response);
    });
  }

  /** Holds all further requests and ends the streams. Waits up to `graceMs` for the requests in flight. */
  async holdAll(graceMs: number): Promise<void> {
    this.#holdsAll = true;
    this.#server.emit(END_STREAMS);
    const untilMs = performance.now() + graceMs;
    do await pauseFor(POLL_MS);
    while (this.#inFlight > 0 && performance.now() < untilMs);
  }

  /** Call after replacing the server's `request` listener. */
  release(): void {
    for (const [response, timer] of [...this.#held]) {
      clearTimeout(timer);
      if (!response.destroyed) this.#server.emit('request', response.req, response);
    }
    this.#held.clear();
  }

  #mayPass({ method, url = '' }: IncomingMessage): boolean {
    if (/^\/livez(\?|$)/.test(url)) return true;
    const isLocalRead = (method === 'GET' || method === 'HEAD') && !/[?&]consistent\b/.test(url);
    return !this.#holdsAll && (isLocalRead || WORKER_ROUTE.test(url));
  }

  #hold(response: ServerResponse): void {
    const refuse = (): void => {
      this.#held.delete(response);
      response.writeHead(REFUSAL.status, { ...REFUSAL.headers, 'Content-Type': PROBLEM_TYPE });
      response.end(writeJson(REFUSAL.body));
    };
    if (this.#held.size >= HELD_MAX) refuse();
    else this.#held.set(response, setTimeout(refuse, HOLD_MS).unref());
  }
}
