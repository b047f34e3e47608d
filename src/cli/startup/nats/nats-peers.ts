/**
 * The `nats-server` addresses that the cluster's servers announce. They are persisted in the data directory, because
 * all the machines in `--nats-peers` may since have been replaced.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { isLoopbackHost } from '../../../api/transports/http-guard.ts';
import { isPeerAddress } from '../../../cluster/discovery/announcement.ts';
import type { Peer } from '../../../cluster/discovery/peers.ts';
import type { NatsEndpoint } from '../../../cluster/nats/nats-endpoint.ts';
import type { NodeSettings } from '../../settings/table.ts';

const FILE = 'nats-peers.json';

export class NatsPeers {
  readonly #file: string;
  readonly #configured: readonly string[];
  /** Keyed by the server's node ID. */
  #announced: Readonly<Record<string, string>>;
  #stored: string;

  constructor(dataDir: string, given: readonly string[]) {
    const directory = resolve(dataDir);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    this.#file = join(directory, FILE);
    this.#configured = given;
    this.#announced = read(this.#file);
    this.#stored = JSON.stringify(this.#announced);
  }

  /** Each peer's `host:port`, announced addresses first. */
  get addresses(): readonly string[] {
    return [...new Set([...Object.values(this.#announced), ...this.#configured])];
  }

  /** Records announced addresses, and forgets nodes that are not in `servers` (the current voters and learners). */
  update(peerServers: readonly Peer[], servers: readonly string[]): void {
    const known = { ...this.#announced };
    for (const { nodeId, here } of peerServers) if (here.natsPeer !== undefined) known[nodeId] = here.natsPeer;
    const announced = Object.fromEntries(Object.entries(known).filter(([nodeId]) => servers.includes(nodeId)));
    const text = JSON.stringify(announced);
    if (servers.length === 0 || text === this.#stored) return;
    this.#announced = announced;
    try {
      writeFileSync(this.#file, text);
      this.#stored = text;
    } catch {
      // Only the next start needs the file, and the next update retries the write.
    }
  }
}

/** Returns null with an external NATS. */
export function openPeers({ dataDir, natsPeers }: Pick<NodeSettings, 'dataDir' | 'natsPeers'>): NatsPeers | null {
  return natsPeers.length === 0 ? null : new NatsPeers(dataDir, natsPeers);
}

/** A server lists its own `nats-server` first, so that a broken remote link cannot cost it the leadership. */
export function withPeerAddresses(endpoint: NatsEndpoint, peers: NatsPeers | null, ownPort?: number): NatsEndpoint {
  if (peers === null) return endpoint;
  const own = ownPort === undefined ? [] : [`127.0.0.1:${ownPort}`];
  return { ...endpoint, servers: [...new Set([...own, ...peers.addresses])] };
}

/** Returns the address at which other machines reach the local `nats-server`. `given` is the `nats-peers` setting. */
export function ownPeerAddress(port: number, given: readonly string[], advertised: string | undefined): string {
  const isOneMachine = given.every((peer) => isLoopbackHost(peer.slice(0, peer.lastIndexOf(':'))));
  const host = isOneMachine ? '127.0.0.1' : (advertised ?? hostname());
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/** A missing or corrupt file is ignored: the addresses are announced again. */
function read(file: string): Readonly<Record<string, string>> {
  try {
    const known: unknown = JSON.parse(readFileSync(file, 'utf8'));
    const entries: readonly (readonly [string, unknown])[] = Object.entries(known ?? {});
    const announced: Record<string, string> = {};
    for (const [node, address] of entries) if (isPeerAddress(address)) announced[node] = address;
    return announced;
  } catch {
    return {};
  }
}
