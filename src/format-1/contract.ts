/** A state in data format 1, as the conversion reads it. */

interface OldRow {
  readonly key: string;
  readonly value: Uint8Array;
}

export interface OldState {
  readonly index: number;
  /** Returns the keys that have changed since the last call, or null if they are unknown, as at the first call. */
  takeChangedKeys(): readonly string[] | null;
  /** Yields all rows of a snapshot in key order, except the row hash. Throws at the end if they do not match that hash. */
  pages(): AsyncIterable<readonly OldRow[]>;
  /** Returns the first `limit` rows with `from <= key < to`. */
  scan(range: { readonly from: string; readonly to: string; readonly limit: number }): Promise<readonly OldRow[]>;
  get(key: string): Uint8Array | undefined;
}
