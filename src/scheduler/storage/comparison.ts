/**
 * Compares the hash of all rows between servers. They all record it after the same log entries and exchange it, so a
 * server with a corrupt or diverged state finds that it is in the minority.
 *
 * Only hashes at the same index are compared, so a lagging server is never suspected. Each message repeats the recent
 * hashes, which makes up for lost messages.
 */
import { type Electorate, jointVoteResult } from '../../raft/model/configuration.ts';

export interface StateHash {
  readonly index: number;
  /** The row hash after this entry is applied. */
  readonly hash: number;
}

export type Verdict =
  /** No majority has reported the same hash yet. */
  | { readonly type: 'open' }
  /** A majority has this server's state. */
  | { readonly type: 'confirmed' }
  /** A majority agrees on a state that differs from this server's. */
  | { readonly type: 'outvoted'; readonly index: number; readonly by: readonly string[] };

/** Cluster time between two hashes. */
const EVERY_MS = 10_000;
/** Hashes kept per server. Servers that lag by fewer than this can be compared. */
const HASHES_MAX = 8;

/** True for the first entry of each ten seconds of cluster time, so all servers choose the same entries. */
export function isHashPoint(loggedMsBefore: number, loggedMs: number): boolean {
  return Math.floor(loggedMs / EVERY_MS) > Math.floor(loggedMsBefore / EVERY_MS);
}

export class Comparison {
  /** Oldest first. */
  #own: readonly StateHash[] = [];
  readonly #others = new Map<string, readonly StateHash[]>();
  /** By server: the newest index already compared. */
  readonly #compared = new Map<string, number>();

  get own(): readonly StateHash[] {
    return this.#own;
  }

  note(note: StateHash): void {
    this.#own = [...this.#own, note].slice(-HASHES_MAX);
  }

  receive(server: string, notes: readonly StateHash[]): void {
    this.#others.set(server, notes.slice(-HASHES_MAX));
  }

  /** Forgets this server's hashes after its state was replaced. */
  forgetOwn(): void {
    this.#own = [];
  }

  /** Forgets all servers except these. */
  keep(servers: readonly string[]): void {
    for (const server of this.#others.keys()) {
      if (servers.includes(server)) continue;
      this.#others.delete(server);
      this.#compared.delete(server);
    }
  }

  /** Compares the newest index that both servers have hashed; null if there is none or it was already compared. */
  compareWith(server: string): { readonly index: number; readonly isEqual: boolean } | null {
    const note = this.#own.findLast(({ index }) => this.#hashOf(server, index) !== undefined);
    if (note === undefined || note.index <= (this.#compared.get(server) ?? 0)) return null;
    this.#compared.set(server, note.index);
    return { index: note.index, isEqual: this.#hashOf(server, note.index) === note.hash };
  }

  /** Decides by the newest index at which a majority agrees. `node` is this server, which need not be a voter. */
  judge(node: string, electorate: Electorate): Verdict {
    for (const { index, hash } of this.#own.toReversed()) {
      const hashOf = (server: string) => (server === node ? hash : this.#hashOf(server, index));
      const has = (wanted: number) => (server: string) => hashOf(server) === wanted || undefined;
      if (jointVoteResult(electorate, has(hash)) === 'won') return { type: 'confirmed' };
      for (const server of this.#others.keys()) {
        const other = hashOf(server);
        if (other === undefined || jointVoteResult(electorate, has(other)) !== 'won') continue;
        return { type: 'outvoted', index, by: electorate.voters.filter((voter) => hashOf(voter) === other) };
      }
    }
    return { type: 'open' };
  }

  #hashOf(server: string, index: number): number | undefined {
    return this.#others.get(server)?.find((note) => note.index === index)?.hash;
  }
}
