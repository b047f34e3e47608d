/** Plans how a node copies each tail (the last part of an attempt's output) to the servers. */

export interface TailDue {
  readonly execution: string;
  readonly servers: readonly string[];
}

export interface TailLimits {
  /** Initial and maximum resend delay, with exponential backoff. */
  readonly resendMs: number;
  readonly resendMsMax: number;
}

interface Tail {
  readonly execution: string;
  readonly bytes: number;
  readonly storedBy: Set<string>;
  /** Null until first sent. */
  sentTo: readonly string[] | null;
  /** Round-robin index of the next server to try. */
  turn: number;
  nextMs: number;
  delayMs: number;
}

/**
 * Tracks which full tails need more copies and chooses the servers to send them to. Each resend rotates through the
 * servers that lack the tail, so all are tried eventually. A server that failed to acknowledge is ranked last for a
 * while. Pure logic; callers pass in monotonic times in ms.
 */
export class TailCopies {
  readonly #limits: TailLimits;
  /** This node's ID if it is a server. A local copy needs no network. */
  readonly #own: string | null;
  /** Least recently sent first. */
  readonly #tails = new Map<string, Tail>();
  /** Nothing is due before this time. */
  #fromMs = Number.POSITIVE_INFINITY;
  readonly #silentUntilMs = new Map<string, number>();
  #nextTurn = 0;

  constructor(limits: TailLimits, own: string | null) {
    this.#limits = limits;
    this.#own = own;
  }

  add(execution: string, bytes: number): void {
    const { resendMs: delayMs } = this.#limits;
    const storedBy = new Set<string>();
    const turn = this.#nextTurn++;
    this.#tails.set(execution, { execution, bytes, storedBy, sentTo: null, turn, nextMs: 0, delayMs });
    this.#fromMs = 0;
  }

  delete(execution: string): void {
    this.#tails.delete(execution);
  }

  stored(execution: string, server: string): void {
    this.#silentUntilMs.delete(server);
    this.#tails.get(execution)?.storedBy.add(server);
  }

  /** Discards the copies on servers that have left the cluster, and makes those tails due immediately. */
  keepServers(servers: readonly string[]): void {
    for (const tail of this.#tails.values()) {
      const gone = [...tail.storedBy].filter((server) => !servers.includes(server));
      if (gone.length === 0) continue;
      for (const server of gone) tail.storedBy.delete(server);
      tail.nextMs = 0;
      tail.delayMs = this.#limits.resendMs;
      this.#fromMs = 0;
    }
  }

  /** Returns the number of servers that have the tail, or infinity if there is no tail to copy. */
  copies(execution: string): number {
    return this.#tails.get(execution)?.storedBy.size ?? Number.POSITIVE_INFINITY;
  }

  /** Takes due tails up to about `bytesMax`, marking them sent. New and resent tails alternate, so neither starves. */
  takeDue(nowMs: number, servers: readonly string[], copiesWanted: number, bytesMax: number): readonly TailDue[] {
    if (nowMs < this.#fromMs) return [];
    const due = [...this.#tails.values()].filter(({ nextMs }) => nextMs <= nowMs);
    const fresh = due.filter(({ sentTo }) => sentTo === null);
    const resends = due.filter(({ sentTo }) => sentTo !== null);
    const taken: TailDue[] = [];
    let bytes = 0;
    for (let index = 0; index < due.length && bytes < bytesMax; index += 1) {
      for (const tail of [fresh[index], resends[index]]) {
        if (tail === undefined) continue;
        // A fully replicated tail is not sent, so it does not count.
        if (tail.storedBy.size < copiesWanted) bytes += tail.bytes;
        const chosen = this.#choose(tail, nowMs, servers, copiesWanted);
        if (chosen.length > 0) taken.push({ execution: tail.execution, servers: chosen });
        tail.sentTo = chosen;
        tail.nextMs = nowMs + tail.delayMs;
        tail.delayMs = Math.min(2 * tail.delayMs, this.#limits.resendMsMax);
        this.#tails.delete(tail.execution);
        this.#tails.set(tail.execution, tail);
      }
    }
    this.#fromMs = Number.POSITIVE_INFINITY;
    for (const { nextMs } of this.#tails.values()) this.#fromMs = Math.min(this.#fromMs, nextMs);
    return taken;
  }

  #choose(tail: Tail, nowMs: number, servers: readonly string[], copiesWanted: number): readonly string[] {
    for (const server of tail.sentTo ?? []) {
      if (!tail.storedBy.has(server)) this.#silentUntilMs.set(server, nowMs + this.#limits.resendMsMax);
    }
    const start = tail.turn % Math.max(1, servers.length);
    const missing = [...servers.slice(start), ...servers.slice(0, start)].filter(
      (server) => !tail.storedBy.has(server),
    );
    const rank = (server: string): number => {
      if ((this.#silentUntilMs.get(server) ?? 0) > nowMs) return 2;
      return server === this.#own ? 0 : 1;
    };
    const chosen = missing
      .toSorted((left, right) => rank(left) - rank(right))
      .slice(0, Math.max(0, copiesWanted - tail.storedBy.size));
    const last = chosen.findLast((server) => server !== this.#own);
    if (last !== undefined) tail.turn = servers.indexOf(last) + 1;
    return chosen;
  }
}

/** Two servers must store a full output, if the cluster has that many. */
export function copiesWanted(servers: readonly string[]): number {
  return Math.max(1, Math.min(2, servers.length));
}
