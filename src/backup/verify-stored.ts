/** Reads a scheduled backup back from its store, and checks it as `carillon restore` does. */
import type { Clock } from '../base/clock.ts';
import { messageOf } from '../base/errors.ts';
import { HOUR_MS } from '../base/time-units.ts';
import type { BackupStore } from './backup-store.ts';
import { readBackup } from './read-backup.ts';
import { RestoreCheck } from './restorable.ts';
import { Throttle } from './state-items.ts';

export interface BackupProblem {
  readonly message: string;
  /** The file is truncated or fails its checksum. Otherwise it may be intact, or still good for restoring jobs. */
  readonly isDamaged: boolean;
}

const REREAD = { minMs: 60_000, maxMs: 12 * HOUR_MS, bytesPerMinute: 100_000 } as const;

/** The pause before a backup is verified again. It grows with the size, to limit the traffic. */
export function rereadPauseMs(bytes: number): number {
  return Math.min(REREAD.maxMs, Math.max(REREAD.minMs, (bytes / REREAD.bytesPerMinute) * 60_000));
}

/** Returns undefined if the backup can be restored. */
export async function verifyStored(
  { store, clock }: { readonly store: BackupStore; readonly clock: Clock },
  name: string,
  signal: AbortSignal,
): Promise<BackupProblem | undefined> {
  const [check, throttle] = [new RestoreCheck(), new Throttle(clock)];
  let mayBeIntact = false;
  async function* read(): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of store.read(name)) {
        signal.throwIfAborted();
        yield chunk;
      }
    } catch (error) {
      mayBeIntact = true;
      throw error;
    }
  }
  try {
    for await (const items of readBackup(read())) {
      check.add(items);
      await throttle.rest(items.reduce((bytes, item) => bytes + (item.type === 'row' ? item.row.value.length : 0), 0));
    }
    mayBeIntact = true;
    check.assertRestorable('it');
    return undefined;
  } catch (error) {
    return { message: messageOf(error), isDamaged: !mayBeIntact };
  }
}
