/**
 * Clients that write, read and delete jobs on random servers, and record the responses. A write with an unknown outcome
 * is retried with the same request ID, and must apply at most once. Without a definite response, it stays open in the
 * history.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { type Random, randomInteger } from '../../../src/base/random.ts';
import type { Action, History, Operation } from '../../linearizability/history.ts';
import { pick } from '../../sim/draw.ts';
import { FINAL_READER, LINEARIZABLE_QUERY } from '../checks/guarantees.ts';
import { call, type HttpReply, outcomeOf } from '../cluster/http.ts';
import type { NodeProcess } from '../cluster/node-process.ts';

export interface RegisterCounts {
  acknowledged: number;
  refused: number;
  unknown: number;
  reads: number;
}

export interface RegisterLoadOptions {
  readonly servers: readonly NodeProcess[];
  readonly history: History;
  readonly randomOf: (client: number) => Random;
  readonly shouldStop: () => boolean;
}

export const CLIENTS = 5;
/** The number of keys in use at a time. Keys are rotated, to keep each history small enough to check. */
const ACTIVE_KEYS = 6;
const OPERATIONS_PER_KEY = 100;
const ATTEMPTS_MAX = 4;
const THINK_MS_MAX = 500;

export class RegisterLoad {
  readonly counts: RegisterCounts = { acknowledged: 0, refused: 0, unknown: 0, reads: 0 };
  readonly #options: RegisterLoadOptions;
  readonly #keys = new Set<string>();
  #operationCount = 0;

  constructor(options: RegisterLoadOptions) {
    this.#options = options;
  }

  get keys(): readonly string[] {
    return [...this.#keys].sort();
  }

  async run(): Promise<void> {
    const clients = Array.from({ length: CLIENTS }, (_unused, number) => this.#client(number + 1));
    await Promise.all(clients);
  }

  /** Reads every key from every server, and records the reads in the history. */
  async readAll(keys: readonly string[]): Promise<void> {
    for (const key of keys) {
      await Promise.all(this.#options.servers.map((server) => this.#read(FINAL_READER, server, key)));
    }
  }

  async #client(number: number): Promise<void> {
    const random = this.#options.randomOf(number);
    const client = `c${number}`;
    let putCount = 0;
    while (!this.#options.shouldStop()) {
      const generation = Math.floor(this.#operationCount / (ACTIVE_KEYS * OPERATIONS_PER_KEY));
      this.#operationCount += 1;
      const key = `register-${generation}-${randomInteger(random, 1, ACTIVE_KEYS)}`;
      this.#keys.add(key);
      const server = pick(random, this.#options.servers);
      const roll = random();
      if (roll < 0.45) await this.#read(client, server, key);
      else if (roll < 0.85) {
        putCount += 1;
        await this.#write(client, random, key, { type: 'put', value: `${client}-${putCount}` });
      } else await this.#write(client, random, key, { type: 'delete' });
      await pause(random() * THINK_MS_MAX);
    }
  }

  async #read(client: string, server: NodeProcess, key: string): Promise<void> {
    const { history } = this.#options;
    const pending = history.begin({ client, server: server.incarnation, key, action: { type: 'get' } });
    const reply = await call(server, 'GET', `/v1/jobs/${key}?${LINEARIZABLE_QUERY}`);
    if (reply === undefined || (reply.status !== 200 && reply.status !== 404)) {
      history.refuse(pending);
      return;
    }
    this.counts.reads += 1;
    if (reply.status === 404) history.end(pending, { type: 'read', value: null });
    else history.end(pending, { type: 'read', value: valueIn(reply) }, versionIn(reply));
  }

  async #write(client: string, random: Random, key: string, action: Action): Promise<void> {
    const { history, servers } = this.#options;
    const requestId = randomUUID();
    let server = pick(random, servers);
    const pending = history.begin({ client, server: server.incarnation, key, action });
    let isCertain = true;
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
      const { incarnation } = server;
      const reply = await send(server, key, action, requestId);
      // A 404 is definite only on the first attempt: an earlier attempt could still delete a later write.
      const isAbsent = reply?.status === 404 && action.type === 'delete' && isCertain;
      const outcome = isAbsent ? 'done' : outcomeOf(reply);
      if (outcome === 'done' && reply !== undefined) {
        this.counts.acknowledged += 1;
        this.#acknowledge(pending, incarnation, action, reply);
        return;
      }
      // A rejection is not definite after an attempt with an unknown outcome, which may still take effect.
      if (outcome === 'unknown') isCertain = false;
      else if (isCertain) {
        this.counts.refused += 1;
        history.refuse(pending);
        return;
      }
      await pause(random() * 500);
      server = pick(random, servers);
    }
    this.counts.unknown += 1;
  }

  #acknowledge(
    pending: Pick<Operation, 'client' | 'server' | 'key' | 'action' | 'invokedMs'>,
    incarnation: string,
    action: Action,
    reply: HttpReply,
  ): void {
    const { history } = this.#options;
    if (action.type === 'put') history.end(pending, { type: 'stored' }, { server: incarnation, ...versionIn(reply) });
    else history.end(pending, { type: 'deleted', wasThere: reply.status !== 404 }, { server: incarnation });
  }
}

function send(server: NodeProcess, key: string, action: Action, requestId: string): Promise<HttpReply | undefined> {
  if (action.type === 'delete') return call(server, 'DELETE', `/v1/jobs/${key}`, { requestId });
  const value = action.type === 'put' ? action.value : '';
  const body = { name: key, schedule: '@manually', command: 'true', tags: { my_role: 'web:1' }, metadata: { value } };
  return call(server, 'POST', '/v1/jobs', { body, requestId });
}

function valueIn(reply: HttpReply): string {
  return String((reply.json as { readonly metadata: Readonly<Record<string, string>> }).metadata['value']);
}

function versionIn(reply: HttpReply): { readonly version: number } {
  return { version: Number((reply.json as { readonly modified_index: number }).modified_index) };
}
