/**
 * Brings nodes together on one built-in NATS server while routes are missing. A node without a leader listens briefly
 * at every NATS server that it knows, and moves to one where it hears the leader. If there is no leader anywhere, the
 * servers join the largest group or, among equal groups, the one with the lowest node ID. With all routes intact, every
 * NATS server carries the same messages, so no node moves.
 *
 * An agent that keeps hearing the leader but gets no lease moves too, because NATS may have lost its subscription.
 */
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';

/** The leader and servers whose messages arrive at one reachable NATS server. */
export interface Scan {
  readonly address: string;
  readonly hasLeader: boolean;
  /** The node IDs of the servers. */
  readonly servers: ReadonlySet<string>;
}

export interface RendezvousOptions {
  /** This node's ID if it is a server; null for an agent, which only follows the leader. */
  readonly serverId: string | null;
  /** The address of the current NATS server; undefined while disconnected. */
  readonly current: () => string | undefined;
  /** Scans all known NATS servers, including the current one. */
  readonly scan: (current: string) => Promise<readonly Scan[]>;
  readonly moveTo: (address: string) => void;
  /** The agent hears the leader but has no lease. `other` is another NATS server that carries the leader's messages. */
  readonly onUnanswered: (other: string | undefined) => void;
  readonly clock: Clock;
  readonly random: Random;
}

/** Longer than an ordinary election. The wait doubles with each round, because usually there really is no leader. */
const FIRST_WAIT_MS = 2_000;
const WAIT_MS_MAX = { server: 8_000, agent: 30_000 };
/** Consecutive scans that hear the leader before an agent moves. A new leader needs seconds to answer a large fleet. */
const UNANSWERED_SCANS = 3;

export class Rendezvous {
  readonly #options: RendezvousOptions;
  /** Null while there is a leader. */
  #search: { round: number; dueMs: number; unanswered: number } | null = null;

  constructor(options: RendezvousOptions) {
    this.#options = options;
  }

  observe(hasLeader: boolean): void {
    const { serverId, scan, moveTo, onUnanswered, clock, random } = this.#options;
    const nowMs = clock.monotonic();
    this.#search = hasLeader ? null : (this.#search ?? { round: 0, dueMs: nowMs + FIRST_WAIT_MS, unanswered: 0 });
    const search = this.#search;
    const current = this.#options.current();
    if (search === null || current === undefined || nowMs < search.dueMs) return;
    search.dueMs = Number.POSITIVE_INFINITY;
    void scan(current).then((scans) => {
      if (search !== this.#search) return;
      const isYielding = search.round > 0 && random() < 0.5;
      const target = chooseNatsServer({ scans, current, serverId, isYielding });
      const waitMsMax = WAIT_MS_MAX[serverId === null ? 'agent' : 'server'];
      search.dueMs = clock.monotonic() + Math.min(FIRST_WAIT_MS * 2 ** search.round, waitMsMax);
      search.round += 1;
      if (target !== undefined) moveTo(target);
      const led = scans.flatMap(({ address, hasLeader }) => (hasLeader ? address : []));
      search.unanswered = led.includes(current) ? search.unanswered + 1 : 0;
      if (serverId !== null || search.unanswered < UNANSWERED_SCANS) return;
      const others = led.filter((address) => address !== current);
      onUnanswered(others[Math.floor(random() * others.length)]);
    });
  }
}

/**
 * Returns the address to move to, or undefined to stay. With `isYielding`, a server goes to the others although they
 * should come to it: a firewall may keep them out.
 */
export function chooseNatsServer(choice: {
  readonly scans: readonly Scan[];
  readonly current: string;
  readonly serverId: string | null;
  readonly isYielding: boolean;
}): string | undefined {
  const { scans, current, serverId, isYielding } = choice;
  const here = scans.find(({ address }) => address === current);
  if (here?.hasLeader === true) return undefined;
  const led = scans.find(({ hasLeader }) => hasLeader);
  if (led !== undefined || serverId === null) return led?.address;
  const together = new Set([serverId, ...(here?.servers ?? [])]);
  const groups = scans.flatMap(({ address, servers }) => {
    const [lowest] = [...servers].filter((node) => !together.has(node)).sort();
    return lowest === undefined ? [] : [{ address, size: servers.size, lowest }];
  });
  const [best] = groups.sort((left, right) => right.size - left.size || (left.lowest < right.lowest ? -1 : 1));
  if (best === undefined) return undefined;
  const isLower = [...together].every((node) => best.lowest < node);
  return isYielding || best.size > together.size || (best.size === together.size && isLower) ? best.address : undefined;
}
