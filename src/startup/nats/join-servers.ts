/**
 * Finds the names of the servers at the `--join` addresses by querying each `nats-server` until it responds. A new
 * cluster must include one of these servers. Connection errors are kept, to tell the operator why the node is waiting.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { JoinProbe } from '../../cluster/formation/formation-rules.ts';
import { describeDialError, dialNats } from '../../cluster/nats/nats-dial.ts';
import type { NatsEndpoint } from '../../cluster/nats/nats-endpoint.ts';
import type { NodeSettings } from '../settings/table.ts';
import { ownerOf, splitHostPort } from './managed-nats-config.ts';

const RETRY_MS = 1_000;

export class JoinedServers {
  readonly #settings: Pick<NodeSettings, 'join' | 'nodeName' | 'cluster'>;
  readonly #endpoint: NatsEndpoint;
  readonly #abort = new AbortController();
  /** Server names, keyed by address. */
  readonly #names = new Map<string, string>();
  readonly #errors = new Map<string, string>();
  readonly #onError: (address: string, why: string) => void;
  /** The addresses whose last answer came from another cluster. */
  readonly #foreign = new Set<string>();

  constructor(
    settings: Pick<NodeSettings, 'join' | 'nodeName' | 'cluster'>,
    endpoint: NatsEndpoint,
    onError: (address: string, why: string) => void = () => {},
  ) {
    this.#onError = onError;
    this.#settings = settings;
    this.#endpoint = endpoint;
    for (const address of settings.join) void this.#poll(address);
  }

  readonly meeting = (): JoinProbe => {
    const trouble = [...this.#errors].map(([address, why]) => `${address}: ${why}`).join('; ');
    const { join: addresses } = this.#settings;
    const names = new Set(this.#names.values());
    return {
      addresses,
      names,
      trouble: names.size + this.#foreign.size === 0 ? withJoinAdvice(trouble, addresses) : trouble,
    };
  };

  close(): void {
    this.#abort.abort();
  }

  async #poll(address: string): Promise<void> {
    const { signal } = this.#abort;
    while (!signal.aborted && !this.#names.has(address)) {
      await this.#identify(address).catch((error: unknown) => this.#fail(address, error));
      await pause(RETRY_MS, undefined, { ref: false });
    }
  }

  #fail(address: string, error: unknown): void {
    const why = describeDialError(error);
    this.#errors.set(address, why);
    this.#foreign.delete(address);
    this.#onError(address, why);
  }

  async #identify(address: string): Promise<void> {
    const { nodeName, cluster } = this.#settings;
    const onFailed = (_server: string, error: unknown) => this.#fail(address, error);
    const endpoint = { ...this.#endpoint, servers: [address] };
    const client = await dialNats(endpoint, `${nodeName}/join`, this.#abort.signal, undefined, onFailed);
    const { server_name: name = '', cluster: theirs = cluster } = client.info ?? {};
    await client.close();
    if (theirs !== cluster) {
      this.#foreign.add(address);
      this.#errors.set(address, `it belongs to cluster ${theirs}, and this server to ${cluster}`);
      return;
    }
    this.#errors.delete(address);
    this.#names.set(address, ownerOf(name));
  }
}

/**
 * Adds advice to the reason why no `--join` server is reachable: a new node knows no other address, so it would wait
 * forever for a server that was retired. A server that answered, if only with a refusal, needs no such advice.
 */
export function withJoinAdvice(problem: string, join: readonly string[]): string {
  if (problem === '' || join.length === 0 || /authorization|certificate/i.test(problem)) return problem;
  const hosts = [...new Set(join.map((address) => splitHostPort(address)[0]))];
  const gone = `${hosts.join(' and ')} ${hosts.length === 1 ? 'is' : 'are'} gone for good`;
  return `${problem}. If ${gone}, restart this node with --join set to any running server of the cluster; \`carillon cluster members\` lists them`;
}
