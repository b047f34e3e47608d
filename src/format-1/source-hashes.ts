/**
 * The hash of each old row as a draft has seen it, in a scratch storage. If their sum is the halted state's row hash, the
 * draft has missed no change.
 */
import { hashBytes } from '../scheduler/state/core/row-hash.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { Storage, Write } from '../store/storage.ts';

const BATCH_ROWS = 5_000;

export class SourceHashes {
  sum = 0;
  readonly storage: Storage;
  readonly #batch: Write[] = [];

  constructor(storage: Storage) {
    this.storage = storage;
  }

  add(key: string, value: Uint8Array): void {
    if (key === keys.meta) return;
    const hash = hashBytes(key, value);
    this.sum = (this.sum + hash) >>> 0;
    this.#batch.push({ type: 'put', key, value: Buffer.from(String(hash)) });
  }

  /** Call at most once per key between flushes. */
  replace(key: string, value: Uint8Array | undefined): void {
    const before = this.storage.get(key);
    if (before !== undefined) this.sum = (this.sum - Number(Buffer.from(before).toString())) >>> 0;
    if (value !== undefined) this.add(key, value);
    else if (before !== undefined) this.#batch.push({ type: 'delete', key });
  }

  get isFull(): boolean {
    return this.#batch.length >= BATCH_ROWS;
  }

  async flush(): Promise<void> {
    if (this.#batch.length === 0) return;
    const error = await new Promise<Error | null>((resolve) => this.storage.write(this.#batch.splice(0), resolve));
    if (error !== null) throw error;
  }
}
