/**
 * Keeps the first handle of a LevelDB open until all others, in any thread, have closed. `classic-level` shares the
 * database between handles, but frees its block cache with the first one, so a later read or compaction would crash.
 *
 * Load this module before starting a thread that opens a storage: the thread inherits the table of handles.
 */
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { sha256Hex } from '../base/hash.ts';
import { closeBeforeExit } from '../base/process/system-native-work.ts';

interface Handle {
  open(): Promise<void>;
  close(): Promise<void>;
}

const TABLE_KEY = 'carillon-level-handles';
/** A node needs about ten. */
const SLOTS = 1_024;
const POLL_MS = 10;
/** After this wait for other handles, opening fails, and closing leaves the handle open until its thread exits. */
const WAIT_MS = 60_000;

/** A slot holds a database's ID for an open handle, the negated ID for its lock, or 0. */
const table: BigInt64Array =
  (getEnvironmentData(TABLE_KEY) as BigInt64Array | undefined) ?? new BigInt64Array(new SharedArrayBuffer(8 * SLOTS));
setEnvironmentData(TABLE_KEY, table);

const SNAPSHOTS_KEY = 'carillon-level-snapshots';
/** The number of open snapshots, of all databases and threads. */
const snapshots: Int32Array =
  (getEnvironmentData(SNAPSHOTS_KEY) as Int32Array | undefined) ?? new Int32Array(new SharedArrayBuffer(4));
setEnvironmentData(SNAPSHOTS_KEY, snapshots);

export function countSnapshots(change: number): void {
  Atomics.add(snapshots, 0, change);
}

export function hasOpenSnapshots(): boolean {
  return Atomics.load(snapshots, 0) > 0;
}

/** `create` is called under the lock, because a new `ClassicLevel` opens by itself. */
export async function openHandle<Level extends Handle>(
  location: string,
  create: () => Level,
): Promise<{ readonly level: Level; readonly close: () => Promise<void> }> {
  const id = BigInt(`0x1${sha256Hex(location).slice(0, 15)}`);
  const unlock = await lock(id);
  if (unlock === null) throw new Error('another handle is still opening or closing it');
  try {
    const isFirst = count(id) === 0;
    const level = create();
    await level.open();
    const forget = claim(id);
    // An exit ends the first handle's thread, which stops a running compaction only if no other handle is open.
    const cancelClosing = isFirst ? undefined : closeBeforeExit(() => level.close());
    const close = async (): Promise<void> => {
      const release = await lock(id, () => !isFirst || count(id) === 1);
      if (release !== null) await level.close().then(forget).then(cancelClosing).finally(release);
    };
    return { level, close };
  } finally {
    unlock();
  }
}

/** Takes a database's lock once `isDue`. Returns the function that releases it, or null after `WAIT_MS`. */
async function lock(id: bigint, isDue = (): boolean => true): Promise<(() => void) | null> {
  for (let waitedMs = 0; waitedMs < WAIT_MS; waitedMs += POLL_MS) {
    const release = claim(-id);
    if (count(-id) === 1 && isDue()) return release;
    release();
    await pause(POLL_MS);
  }
  return null;
}

/** Returns the function that frees the slot. */
function claim(value: bigint): () => void {
  const slot = table.findIndex((_, index) => Atomics.compareExchange(table, index, 0n, value) === 0n);
  assert(slot !== -1, 'too many LevelDB handles are open');
  return () => void Atomics.store(table, slot, 0n);
}

function count(value: bigint): number {
  return table.filter((_, index) => Atomics.load(table, index) === value).length;
}
