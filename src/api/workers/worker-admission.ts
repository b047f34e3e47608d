/**
 * Paces new leases. Each costs a log entry, so thousands of workers that reconnect after a failover would otherwise
 * delay scheduled jobs. Workers with attempts have permits of their own, because their leases are running out.
 *
 * A worker that reports no attempt may still have one that its dead host never delivered. That run cannot start
 * anywhere until the worker has confirmed this, so the waiting workers are looked up in the state.
 */
import { type Clock, pauseOn } from '../../base/clock.ts';

export interface AdmissionOptions {
  readonly clock: Clock;
  /** Returns the nodes with assigned attempts, according to the latest state. */
  readonly assignees: () => Promise<ReadonlySet<string>>;
}

/** A permit is used at most once per period: for 2,000 busy workers and 500 idle ones per second. */
const PERMITS = 100;
const BUSY_PERIOD_MS = 50;
const IDLE_PERIOD_MS = 200;
/**
 * If the cluster takes longer to answer, an idle worker's permit rests for a multiple of the excess. Otherwise busy
 * workers would time out and try the next server, which adds to the load.
 */
const PROMPT_MS = 100;
const REST_FACTOR = 20;
const REST_MS_MAX = 5_000;
const LOOKUP_PAUSE_MS = 2_000;

export class WorkerAdmission {
  readonly #options: AdmissionOptions;
  readonly #busy = new Permits();
  readonly #idle = new Permits();
  #isLookingUp = false;

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  /** Calls `openLease` when it is the worker's turn. A worker must not wait twice at the same time. */
  async admit(node: string, hasAttempts: boolean, openLease: () => Promise<void>): Promise<void> {
    const { clock } = this.#options;
    const permits = await new Promise<Permits>((grant) => {
      (hasAttempts ? this.#busy : this.#idle).request(node, grant);
      if (!this.#isLookingUp) void this.#promoteAssignees();
    });
    if (permits === this.#busy) {
      clock.after(BUSY_PERIOD_MS, () => permits.release());
      return openLease();
    }
    const startedMs = clock.monotonic();
    try {
      await openLease();
    } finally {
      const tookMs = clock.monotonic() - startedMs;
      const restMs = Math.min(REST_FACTOR * (tookMs - PROMPT_MS), REST_MS_MAX);
      clock.after(Math.max(IDLE_PERIOD_MS - tookMs, restMs), () => permits.release());
    }
  }

  /** Lets all waiting workers pass, so that their requests end. */
  close(): void {
    for (const permits of [this.#busy, this.#idle]) while (permits.waiting.size > 0) permits.release();
  }

  async #promoteAssignees(): Promise<void> {
    const { clock, assignees } = this.#options;
    const { waiting } = this.#idle;
    this.#isLookingUp = true;
    while (waiting.size > 0) {
      await pauseOn(clock, LOOKUP_PAUSE_MS);
      if (waiting.size === 0) break;
      // The lookup fails without a leader, and no lease can be opened then.
      for (const node of await assignees().catch(() => [])) {
        const grant = waiting.get(node);
        waiting.delete(node);
        if (grant !== undefined) this.#busy.request(node, grant);
      }
    }
    this.#isLookingUp = false;
  }
}

type Grant = (permits: Permits) => void;

class Permits {
  /** By node ID, oldest first. Bounded by the registry's limit on workers. */
  readonly waiting = new Map<string, Grant>();
  #free = PERMITS;

  request(node: string, grant: Grant): void {
    if (this.#free === 0) return void this.waiting.set(node, grant);
    this.#free -= 1;
    grant(this);
  }

  release(): void {
    const [next] = this.waiting;
    this.#free += 1;
    if (next === undefined) return;
    this.waiting.delete(next[0]);
    this.request(...next);
  }
}
