/**
 * Decides whether this server is in the NATS API's queue group. NATS sends each request to any member, and clients do
 * not retry a stale response elsewhere, so a restarted server joins only once it is ready. It then stays even without a
 * leader, as with HTTP: requests wait out an election, and a cluster without quorum still serves reads and answers
 * writes with `no-leader`. The cost is that a server cut off from the leader but not from NATS rejects its share of
 * writes, which is rare.
 */
import type { HealthView } from '../backend.ts';
import { LAGGING } from '../health-checks.ts';

/** A server that starts without quorum never becomes ready, so it joins this long after start-up regardless. */
export const JOIN_ANYWAY_MS = 5_000;

/** These checks recover on their own while requests are served. Any other failure keeps the server out. */
const TOLERATED_CHECKS: ReadonlySet<string> = new Set(['leader', 'session']);

/** Keeps a starting server unready until it has joined the group. */
export const NOT_SUBSCRIBED: HealthView['checks'][number] = {
  name: 'nats-api',
  isOk: false,
  detail: 'this server does not answer on NATS yet',
};

export class QueueGroupMembership {
  readonly #startedMs: number;
  #mayJoin = false;

  /** Times are monotonic. */
  constructor(startedMs: number) {
    this.#startedMs = startedMs;
  }

  belongs(checks: HealthView['checks'], nowMs: number): boolean {
    const failed = checks.filter(({ name, isOk }) => !isOk && name !== NOT_SUBSCRIBED.name);
    if (failed.length === 0 || nowMs - this.#startedMs >= JOIN_ANYWAY_MS) this.#mayJoin = true;
    return this.#mayJoin && failed.every(({ name }) => TOLERATED_CHECKS.has(name));
  }

  /** A lagging server stays subscribed to the jobs' subjects: it can buffer a message, which is lost without a subscriber. */
  takesMessages(checks: HealthView['checks'], nowMs: number): boolean {
    const others = checks.filter((check) => check !== LAGGING);
    return this.belongs(others, nowMs);
  }
}
