import { SortedRows } from './sorted-rows.ts';
import type { Row, ScanRange, Storage, StorageSnapshot, Write } from './storage.ts';

/** In-memory storage, for rows that need not outlive the process. */
export class VolatileStorage implements Storage {
  readonly #rows = new SortedRows();
  readonly #later: (run: () => void) => void;

  /** `later` schedules the callbacks. */
  constructor(later: (run: () => void) => void = queueMicrotask) {
    this.#later = later;
  }

  get(key: string): Uint8Array | undefined {
    return this.#rows.get(key);
  }

  scan(range: ScanRange, done: (error: Error | null, rows: readonly Row[]) => void): void {
    const found = this.#rows.scan(range);
    this.#later(() => done(null, found));
  }

  write(batch: readonly Write[], done: (error: Error | null) => void): void {
    for (const write of batch) {
      if (write.type === 'put') this.#rows.put(write.key, write.value);
      else this.#rows.delete(write.key);
    }
    this.#later(() => done(null));
  }

  snapshot(): StorageSnapshot {
    const rows = this.#rows.copy();
    return { scan: (range, done) => this.#later(() => done(null, rows.scan(range))), close() {} };
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
