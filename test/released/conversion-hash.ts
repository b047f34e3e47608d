import { convertFormat1 } from '../../src/migrations/convert-format-1.ts';
import { readRowHash } from '../../src/scheduler/state/core/overlay.ts';
import type { Storage } from '../../src/store/storage.ts';
import { runningClock } from '../helpers/running-clock.ts';
import { MemoryDatabase } from '../store/memory-storage.ts';
import type { Checkpoint } from './replay.ts';

/** Converts a state of data format 1 to format 2, and returns the hash of the new rows. */
export async function conversionHash(checkpoint: Checkpoint): Promise<number> {
  return readRowHash(await convertedStorage(checkpoint));
}

export async function convertedStorage(checkpoint: Checkpoint): Promise<Storage> {
  const destination = new MemoryDatabase({ label: 'converted', clock: runningClock() }).open();
  await convertFormat1(await checkpoint.flushedStorage(), destination);
  return destination;
}
