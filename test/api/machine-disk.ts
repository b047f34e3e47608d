import { DiskReader } from '../../src/api/state/disk-reader.ts';
import { encodeRow } from '../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { ScanRange, Storage } from '../../src/store/storage.ts';
import type { Machine } from '../scheduler/machine.ts';

/** Reads a state machine's current rows as if they were all on disk. */
export function diskOf(machine: Machine): DiskReader {
  const storage = storageOf(machine);
  return new DiskReader(() => storage);
}

export function storageOf(machine: Machine): Storage {
  const rows = [...machine.rows()].toSorted(([left], [right]) => (left < right ? -1 : 1));
  // The state machine keeps the meta row separately.
  const byKey = new Map(rows).set(keys.meta, machine.state.meta);
  return {
    get(key: string) {
      const row = byKey.get(key);
      return row && encodeRow(row);
    },
    snapshot(this: Storage) {
      return { scan: this.scan, close() {} };
    },
    scan({ from, to, limit, reverse = false }: ScanRange, done: (error: null, rows: unknown) => void) {
      const found = rows.filter(([key]) => key >= from && key < to);
      const page = (reverse ? found.toReversed() : found).slice(0, limit);
      done(
        null,
        page.map(([key, row]) => ({ key, value: encodeRow(row) })),
      );
    },
  } as unknown as Storage;
}
