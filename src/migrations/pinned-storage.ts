/** The storage interface as the replayers know it. It repeats today's types, so that a change to those fails to compile here. */
import type { Storage } from '../store/storage.ts';

export interface PinnedStorage {
  get(key: string): Uint8Array | undefined;
  readonly scan: Scan;
  readonly write: (batch: readonly PinnedWrite[], done: (error: Error | null) => void) => void;
  snapshot(): { readonly scan: Scan; close(): void };
}

export interface PinnedRow {
  readonly key: string;
  readonly value: Uint8Array;
}

type PinnedWrite = ({ readonly type: 'put' } & PinnedRow) | { readonly type: 'delete'; readonly key: string };

/** A page with fewer than `limit` rows is the last one. */
type Scan = (
  range: { readonly from: string; readonly to: string; readonly limit: number },
  done: (error: Error | null, rows: readonly PinnedRow[]) => void,
) => void;

/** The two interfaces still agree. Callers rely on that when they use the `storage` of a replayer's state. */
export function pinnedStorage(storage: Storage): PinnedStorage {
  return storage;
}
