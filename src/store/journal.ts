import type { Storage } from './storage.ts';

/**
 * A key-value store that reports any acknowledged write it can no longer read. It holds the Raft log, since a server
 * that has lost acknowledged entries must not vote. Implemented by `system-journal.ts` (segment files) and, in the
 * simulator, `MemoryStorage`.
 */
export interface Journal extends Pick<Storage, 'get' | 'write' | 'close'> {
  /**
   * The corrupt or missing data found on opening, oldest first. Everything readable is still available. The next write
   * acknowledges the damage, which is then not reported again, so that write must record its consequences.
   */
  readonly damage: readonly JournalDamage[];
  /** Returns the keys that start with `prefix`, sorted. */
  keys(prefix: string): readonly string[];
  /** Like `get`, but non-blocking. Calls `done` once, asynchronously. */
  read(key: string, done: (error: Error | null, value: Uint8Array | undefined) => void): void;
}

/** Batches are numbered in the order in which they became durable. */
export interface JournalDamage {
  /** The number of the first lost batch. */
  readonly from: number;
  /** The number of the last lost batch, or null if nothing readable follows and the extent is unknown. */
  readonly to: number | null;
  /** A readable description with the file and offset. */
  readonly where: string;
}
