import assert from 'node:assert/strict';
import type { OldState } from '../../src/format-1/contract.ts';
import { convertState } from '../../src/format-1/conversion.ts';
import { HASH_KEY, readRowHash } from '../../src/scheduler/state/core/overlay.ts';
import type { Row, Storage } from '../../src/store/storage.ts';
import { newDisk } from '../format-1/old-state.ts';
import type { Checkpoint } from './replay.ts';

/** Converts a state of the frozen server to data format 2, and returns the hash of the new rows. */
export async function conversionHash(checkpoint: Checkpoint): Promise<number> {
  return readRowHash(await convertedStorage(checkpoint));
}

export async function convertedStorage({ state, clock }: Checkpoint): Promise<Storage> {
  let rows: readonly Row[] = [];
  state.flush(assert.ifError);
  clock.advance(1_000);
  state.storage.scan({ from: '', to: '\x7f', limit: 1_000_000 }, (_, stored) => {
    rows = stored.filter(({ key }) => key !== HASH_KEY);
  });
  clock.advance(1_000);
  assert.ok(rows.length > 0);
  const old: OldState = {
    index: state.meta.appliedIndex,
    takeChangedKeys: () => null,
    get: (key) => state.storage.get(key),
    scan: async ({ from, to, limit }) => rows.filter(({ key }) => from <= key && key < to).slice(0, limit),
    async *pages() {
      yield rows;
    },
  };
  const disk = newDisk();
  return disk.openStorage(await convertState(old, disk, () => {}));
}
