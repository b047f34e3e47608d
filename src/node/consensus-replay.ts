/** Rebuilds an empty state from a log that began at an older feature level, as far as today's rules cannot. */

import { promisify } from 'node:util';
import type { Log } from '../base/telemetry.ts';
import type { LogStore } from '../raft/log/log-store.ts';
import type { Entry } from '../raft/model/raft-protocol.ts';
import { readMeta } from '../scheduler/state/core/state.ts';
import { OLDEST_LEVEL } from '../scheduler/state/model/feature-level.ts';
import { openChecked } from '../scheduler/storage/checked-storage.ts';
import { liveCommandOf } from '../scheduler/storage/live-command.ts';
import type { OpenedState } from '../scheduler/storage/open-state.ts';
import { FIRST_NAME, pointToState } from '../scheduler/storage/state-names.ts';
import type { Disk } from '../store/disk.ts';

interface ReplayOptions {
  readonly disk: Disk;
  readonly log: Pick<Log, 'info'>;
  readonly logStore: LogStore;
  /** All entries of an only voter will be committed. */
  readonly isAlone: boolean;
}

/**
 * Returns the state after the entry that raised the level to `OLDEST_LEVEL`. Returns `opened` if it needs no old entries, or if
 * that entry is not known to be committed: a snapshot then has to replace it.
 */
export async function replayOldEntries(opened: OpenedState, options: ReplayOptions): Promise<OpenedState> {
  const { disk, log, logStore, isAlone } = options;
  const meta = readMeta(opened.storage);
  if (meta.featureLevel >= OLDEST_LEVEL || logStore.base.index > 0 || logStore.isWounded) return opened;
  const next = await commandAfter(logStore, meta.appliedIndex);
  if (next === undefined || liveCommandOf(meta, next) !== 'too-old') return opened;
  const [{ replayFromStart }, { readLevelHistory }] = await Promise.all([
    import('../migrations/replay-log.ts'),
    import('../migrations/stored-log.ts'),
  ]);
  const [lastIndex] = (await readLevelHistory(logStore, 0, OLDEST_LEVEL)).raiseIndexes;
  if (lastIndex === undefined || (lastIndex > logStore.hardState.commit && !isAlone)) return opened;
  log.info(`applying the log entries from before feature level ${OLDEST_LEVEL}`, { lastIndex });
  // The next start removes this storage unless the pointer file refers to it, so no state stops below the level.
  let name = `${FIRST_NAME}-replayed`;
  while (name === opened.name || name === opened.kept) name += '-again';
  await disk.removeStorage(name);
  const storage = await openChecked(disk, name);
  await replayFromStart(disk, { log: logStore, lastIndex }, storage);
  await pointToState(disk, name, opened.kept);
  await opened.storage.close();
  await disk.removeStorage(opened.name);
  return { ...opened, name, storage };
}

async function commandAfter(logStore: LogStore, index: number): Promise<Entry | undefined> {
  for (let at = index + 1; at <= logStore.lastIndex; at += 1) {
    const [entry] = logStore.slice(at, at + 1, Number.POSITIVE_INFINITY) ?? (await read(logStore, at));
    if (entry?.kind === 'command') return entry;
  }
  return undefined;
}

function read(logStore: LogStore, index: number): Promise<readonly Entry[]> {
  return promisify(logStore.read.bind(logStore))(index, index + 1, 0);
}
