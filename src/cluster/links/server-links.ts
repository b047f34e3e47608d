/**
 * Checks that this server's `nats-server` has a route to every other server's. Each server publishes a beacon on a
 * connection that stays on its own `nats-server`. NATS forwards a message over one route at most, so a beacon arrives
 * only over a direct route, wherever the nodes' other connections are.
 */
import type { Clock } from '../../base/clock.ts';
import type { LinkProblem, LinkReport } from '../discovery/link-report.ts';
import { isQuorumLost, quorumCaveat, RECOVER_ADVICE } from '../discovery/lost-quorum.ts';
import type { NatsConnection } from '../nats/nats-connection.ts';
import type { Diagnosis } from './system-route-probe.ts';

/** Another server of the cluster. */
export interface LinkPeer {
  readonly nodeId: string;
  readonly name: string;
  /** `host:port` of its route port; undefined if it has never been announced to this server. */
  readonly address: string | undefined;
  /** It is running, but sends no beacons, because it uses an external NATS. */
  readonly isExempt: boolean;
  /** A server with the same name and an empty data directory is waiting to replace it. */
  readonly hasReplacement?: boolean;
}

export interface ServerLinksOptions {
  readonly nodeId: string;
  readonly name: string;
  readonly subject: string;
  /** Connected only to this server's own `nats-server`. */
  readonly connection: Pick<NatsConnection, 'publish' | 'subscribe'>;
  /** Why that connection is down, or null. */
  readonly ownProblem: () => string | null;
  readonly probe: (address: string) => Promise<Diagnosis>;
  /** Called with backoff while a route is missing although its port is open. */
  readonly repair: (address: string) => void;
  readonly clock: Clock;
}

interface Link {
  peer: LinkPeer;
  /** Monotonic times: since when a beacon is expected, the last beacon, and the last probe. */
  expectedMs: number;
  heardMs: number;
  probedMs: number;
  diagnosis: Diagnosis | undefined;
  /** The repairs since the last beacon, and the earliest time of the next. */
  backoff: { readonly repairs: number; readonly untilMs: number };
}

const BEACON_MS = 2_000;
/** Three beacons, and longer than a restarted `nats-server` needs to open its routes. */
const MISSING_MS = 7_000;
const PROBE_MS = 10_000;
const REPAIR_MS_MAX = 300_000;
const NEVER = Number.NEGATIVE_INFINITY;
const NO_BACKOFF: Link['backoff'] = { repairs: 0, untilMs: NEVER };

export class ServerLinks {
  readonly #options: ServerLinksOptions;
  #links = new Map<string, Link>();
  #sentMs = NEVER;

  constructor(options: ServerLinksOptions) {
    this.#options = options;
    options.connection.subscribe(options.subject, (message) => {
      const link = this.#links.get(message.string());
      if (link === undefined) return;
      link.heardMs = options.clock.monotonic();
      link.expectedMs = link.heardMs;
      link.diagnosis = undefined;
      link.backoff = NO_BACKOFF;
    });
  }

  /** Whether every other server's latest beacon has arrived. */
  get isComplete(): boolean {
    const nowMs = this.#options.clock.monotonic();
    return [...this.#links.values()].every(({ heardMs }) => nowMs - heardMs < 2 * BEACON_MS);
  }

  /** Call about once a second, with the current members and the IDs of the learners. */
  check(peers: readonly LinkPeer[], learners: readonly string[] = []): LinkReport {
    const { connection, subject, nodeId, clock } = this.#options;
    const nowMs = clock.monotonic();
    if (nowMs - this.#sentMs >= 0.75 * BEACON_MS) {
      this.#sentMs = nowMs;
      connection.publish(subject, Buffer.from(nodeId));
    }
    this.#links = new Map(peers.map((peer) => [peer.nodeId, this.#update(peer, nowMs)]));
    const checked = [...this.#links.values()].filter(({ peer }) => !peer.isExempt);
    const voters = [{ nodeId, hasReplacement: false }, ...peers].filter((server) => !learners.includes(server.nodeId));
    const needsRecovery = isQuorumLost(voters.length, voters.filter(({ hasReplacement }) => hasReplacement).length);
    const missing = voters.filter((voter) => voter.hasReplacement || this.#links.get(voter.nodeId)?.diagnosis);
    const caveat = quorumCaveat(voters.length, missing.length);
    return {
      problems: checked.flatMap(({ peer, diagnosis }) =>
        diagnosis ? [this.#describe(peer, diagnosis, needsRecovery, caveat)] : [],
      ),
      isPending: checked.some(({ heardMs, diagnosis }) => diagnosis === undefined && nowMs - heardMs >= MISSING_MS),
    };
  }

  #update(peer: LinkPeer, nowMs: number): Link {
    const fresh = {
      peer,
      expectedMs: nowMs,
      heardMs: NEVER,
      probedMs: NEVER,
      diagnosis: undefined,
      backoff: NO_BACKOFF,
    };
    const link: Link = this.#links.get(peer.nodeId) ?? fresh;
    // A new address needs time for its route, and may change the cause.
    if (peer.address !== link.peer.address)
      Object.assign(link, { expectedMs: nowMs, probedMs: NEVER, diagnosis: undefined, backoff: NO_BACKOFF });
    link.peer = peer;
    if (peer.isExempt) return Object.assign(link, fresh, { heardMs: link.heardMs });
    if (nowMs - link.expectedMs < MISSING_MS || nowMs - link.probedMs < PROBE_MS) return link;
    link.probedMs = nowMs;
    const { expectedMs } = link;
    void this.#diagnose(peer).then((diagnosis) => {
      // A beacon may have arrived during the probe.
      if (link.expectedMs !== expectedMs) return;
      link.diagnosis = diagnosis;
      if (diagnosis.isPortOpen === true) this.#repair(link);
    });
    return link;
  }

  #repair(link: Link): void {
    const { peer, backoff, probedMs } = link;
    if (peer.address === undefined || peer.hasReplacement === true || probedMs < backoff.untilMs) return;
    const waitMs = Math.min(PROBE_MS * 2 ** backoff.repairs, REPAIR_MS_MAX);
    link.backoff = { repairs: backoff.repairs + 1, untilMs: probedMs + waitMs };
    this.#options.repair(peer.address);
  }

  async #diagnose({ address }: LinkPeer): Promise<Diagnosis> {
    const own = this.#options.ownProblem();
    if (own !== null) {
      const cause = /certificate/i.test(own) ? 'certificate' : 'route';
      return { cause, why: `it cannot connect to its own nats-server: ${own}` };
    }
    return address === undefined ? { cause: 'route', why: 'its address is not known' } : this.#options.probe(address);
  }

  #describe(
    { name, address, hasReplacement }: LinkPeer,
    { cause, why }: Diagnosis,
    needsRecovery: boolean,
    caveat: string,
  ): LinkProblem {
    // The probe has reached the empty server, whose network is not at fault.
    if (hasReplacement === true) {
      const found = `${this.#options.name} finds ${name} with an empty data directory`;
      const detail = needsRecovery
        ? `${found}. ${RECOVER_ADVICE}`
        : `${found}: if its data is lost, run carillon cluster replace ${name}${caveat}`;
      return { to: name, cause: 'empty-server', address: address ?? null, detail };
    }
    const where = address === undefined ? '' : ` at ${address}`;
    const detail = `${this.#options.name} cannot reach ${name} directly${where}: ${why}`;
    return { to: name, cause, address: address ?? null, detail };
  }
}
