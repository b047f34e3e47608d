/** Takes a base backup for the archive, and verifies it. */
import type { Clock, Timer } from '../../base/clock.ts';
import type { BackupItem } from '../backup-format.ts';
import type { BackupStore } from '../backup-store.ts';
import { packBackup } from '../state-items.ts';
import { verifyStored } from '../verify-stored.ts';
import { baseName } from './timeline.ts';

export interface BaseOptions {
  readonly take: () => Promise<AsyncGenerator<readonly BackupItem[]>>;
  readonly clock: Clock;
}

/** A store that accepts nothing for this long loses its snapshot, which keeps old versions of rows on disk. */
const STALL_MS_MAX = 300_000;

/** Returns the backup's index. */
export async function storeBase(
  { take, clock }: BaseOptions,
  store: BackupStore,
  signal: AbortSignal,
): Promise<number> {
  const items = await take();
  const [first]: readonly BackupItem[] = (await items.next()).value ?? [];
  if (first?.type !== 'head') throw new Error('a backup must start with its head');
  let isClosed = false;
  const close = (): void => {
    isClosed = true;
    void items.return(undefined);
  };
  let timer: Timer = clock.after(STALL_MS_MAX, close);
  async function* all(head: BackupItem): AsyncGenerator<readonly BackupItem[]> {
    yield [head];
    for await (const batch of items) {
      timer.cancel();
      if (!isClosed) timer = clock.after(STALL_MS_MAX, close);
      yield batch;
    }
    if (isClosed) throw new Error('the store has stalled');
  }
  const name = baseName(first.head);
  await store.put(name, packBackup(all(first)), signal).finally(() => {
    timer.cancel();
    close();
  });
  const problem = await verifyStored({ store, clock }, name, signal);
  if (problem === undefined) return first.head.index;
  // After a failover, the next leader may already rely on the file.
  if (problem.isDamaged || !signal.aborted) await store.remove(name);
  throw new Error(`${name} did not pass verification: ${problem.message}`);
}
