/** Reads a scheduled backup back from its store, and checks it as `carillon restore` does. */
import type { Clock } from '../base/clock.ts';
import { messageOf } from '../base/errors.ts';
import type { BackupStore } from './backup-store.ts';
import { readBackup } from './read-backup.ts';
import { RestoreCheck } from './restorable.ts';
import { Throttle } from './state-items.ts';

export interface BackupProblem {
  readonly message: string;
  /** The file is truncated or fails its checksum. Otherwise it may be intact, or still good for restoring jobs. */
  readonly isDamaged: boolean;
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
