/** Measures how long the disk of a directory takes for a synced write, such as each Raft log write needs. */
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';

const FILE = 'sync-probe';
const WRITES = 9;
const BLOCK = new Uint8Array(4_096).fill(1);
/** On a slow disk, stop after this long. */
const BUDGET_MS = 500;

/** Returns the median of a few writes. Calls for one directory must not overlap. */
export async function measureSyncMs(directory: string): Promise<number> {
  const path = join(directory, FILE);
  const file = await open(path, 'w', 0o600);
  try {
    await rm(path);
    const durations: number[] = [];
    const endMs = performance.now() + BUDGET_MS;
    do {
      await file.write(BLOCK);
      const startMs = performance.now();
      await file.datasync();
      durations.push(performance.now() - startMs);
    } while (durations.length < WRITES && performance.now() < endMs);
    return durations.sort((left, right) => left - right)[Math.floor(durations.length / 2)] ?? 0;
  } finally {
    await file.close();
  }
}
