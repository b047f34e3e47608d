/** The part of a recovery that takes a stopped server's state and outputs back to the true time. */
import { promisify } from 'node:util';
import { CodedError, messageOf } from '../base/errors.ts';
import type { Log } from '../base/telemetry.ts';
import { moveOutput, ORDER_PREFIX } from '../executors/results/output-store.ts';
import { writeInstant } from '../jobs/schedule/time/instant.ts';
import type { Zones } from '../jobs/schedule/time/zone.ts';
import { FalseFuture } from '../scheduler/rewind/false-future.ts';
import { rewindState } from '../scheduler/rewind/rewind-state.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { scanPages } from '../store/async-storage.ts';
import { DAMAGED_PARTS } from '../store/damage.ts';
import { readDamage, writeDamage } from '../store/damage-records.ts';
import type { Disk } from '../store/disk.ts';
import { setAside } from '../store/expendable-store.ts';
import { corruptionError, isCorruptionError } from '../store/open-error.ts';
import { endOfPrefix, isStorageKey, type Storage } from '../store/storage.ts';

const ROWS_PER_PAGE = 100;

export function checkClockReset({ meta }: State, nowMs: number): void {
  if (meta.loggedMs > nowMs) return;
  const times = `cluster time (${writeInstant(meta.loggedMs)}) is not ahead of this machine's clock (${writeInstant(nowMs)})`;
  throw new CodedError('invalid', `${times}: correct the clock first, or start the server as usual`);
}

export async function resetClock(disk: Disk, state: State, zones: Zones, nowMs: number, log: Log): Promise<void> {
  try {
    const storage = await disk.openStorage('output');
    await rewindOutputs(storage, new FalseFuture(nowMs, state.meta.loggedMs)).finally(() => storage.close());
  } catch (error) {
    if (!isCorruptionError(error)) throw error;
    await setAside(disk, { part: 'output', cause: messageOf(error), foundMs: nowMs, isHealed: false }, log);
  }
  for (const part of DAMAGED_PARTS) {
    const record = await readDamage(disk, part);
    if (record !== null && record.foundMs > nowMs) await writeDamage(disk, { ...record, foundMs: nowMs }, log);
  }
  await rewindState(state, zones, nowMs);
}

/** Otherwise a time that runs again would show the output of its early run. */
async function rewindOutputs(storage: Storage, future: FalseFuture): Promise<void> {
  const write = promisify(storage.write.bind(storage));
  const range = { from: ORDER_PREFIX, to: endOfPrefix(ORDER_PREFIX), limit: ROWS_PER_PAGE };
  for await (const rows of scanPages(storage, range)) {
    if (!rows.every(({ key }) => isStorageKey(key))) throw corruptionError('a key is invalid');
    const writes = rows.flatMap(({ key }) => moveOutput(storage, key, (id) => future.renamed(id), future.nowMs));
    if (writes.length > 0) await write(writes);
  }
}
