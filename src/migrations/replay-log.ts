/**
 * Applies old log entries by the rules of the release that wrote them.
 *
 *   format 1 (a scratch storage) ──switch entry, or the end of the log──► conversion ──► format 2, levels 11 to 17
 */
import { CodedError } from '../base/errors.ts';
import type { LogStore } from '../raft/log/log-store.ts';
import type { Entry } from '../raft/model/raft-protocol.ts';
import type { State } from '../scheduler/state/core/state.ts';
import type { Disk } from '../store/disk.ts';
import type { Storage } from '../store/storage.ts';
import { convertFormat1 } from './convert-format-1.ts';
import { endFormat1, flush } from './end-format-1.ts';
import { type Format1State, loadFormat1Replayer, loadLevel17Replayer } from './replayers.ts';
import { entriesOf } from './stored-log.ts';

export const FORMAT_1_STORAGE = 'migration-format-1';
/** These bound the memory that unflushed rows take. */
const UNFLUSHED_MAX = { rows: 10_000, entryBytes: 8 * 2 ** 20 } as const;

export interface Replay {
  readonly log: LogStore;
  readonly lastIndex: number;
}

/**
 * Applies the entries 1 to `lastIndex` to an empty storage, which then has the rows that release 0.17 had. If the log ends
 * in format 1, a few more indexes are used up. The returned state is flushed, and belongs to the 0.17 replayer.
 */
export async function replayFromStart(disk: Disk, replay: Replay, destination: Storage): Promise<State> {
  const { isOfFormat1 } = loadLevel17Replayer();
  for await (const { kind, data } of entriesOf(replay.log, 0, replay.lastIndex)) {
    if (kind !== 'command') continue;
    if (isOfFormat1(data)) await withFormat1Storage(disk, (scratch) => replayFormat1(replay, scratch, destination));
    break;
  }
  return replayFormat2(replay, destination);
}

export async function withFormat1Storage<Result>(
  disk: Disk,
  use: (scratch: Storage) => Promise<Result>,
): Promise<Result> {
  await disk.removeStorage(FORMAT_1_STORAGE);
  const scratch = await disk.openStorage(FORMAT_1_STORAGE);
  try {
    return await use(scratch);
  } finally {
    await scratch.close();
    await disk.removeStorage(FORMAT_1_STORAGE);
  }
}

/** Continues the state in `scratch` to the end of format 1, and converts it into the empty `destination`. */
export async function replayFormat1(replay: Replay, scratch: Storage, destination: Storage): Promise<void> {
  const replayer = loadFormat1Replayer();
  const { isOfFormat1 } = loadLevel17Replayer();
  const state = replayer.openState(scratch);
  await applyEntries(replay, state, (entry) => {
    if (state.halted !== null) return false;
    if (entry.kind === 'command' && !isOfFormat1(entry.data)) throw wrongFormat(entry);
    replayer.apply(state, entry, entry.kind === 'command' ? replayer.decodeCommand(entry.data) : null);
    return true;
  });
  if (state.halted === null) {
    checkRestoreIsComplete(state);
    await endFormat1(replayer, state, replay.log.hardState.term + 1);
  }
  await convertFormat1(scratch, destination);
}

export async function replayFormat2(replay: Replay, storage: Storage): Promise<State> {
  const replayer = loadLevel17Replayer();
  const state = replayer.openState(storage);
  await applyEntries(replay, state, (entry) => {
    const command = replayer.commandOf(state, entry);
    if (command === 'format-1') throw wrongFormat(entry);
    replayer.apply(state, entry, command);
    return true;
  });
  return state;
}

export function checkRestoreIsComplete({ meta: { restoring } }: Pick<State, 'meta'>): void {
  if (restoring !== undefined && restoring.isComplete !== true)
    throw new CodedError('directory-unusable', 'a backup was being restored here: restore it into a new cluster');
}

/** Stops early if `apply` returns false. */
async function applyEntries(
  { log, lastIndex }: Replay,
  state: Pick<Format1State, 'meta' | 'unflushed' | 'flush'>,
  apply: (entry: Entry) => boolean,
): Promise<void> {
  let entryBytes = 0;
  for await (const entry of entriesOf(log, state.meta.appliedIndex, lastIndex)) {
    if (!apply(entry)) break;
    entryBytes += entry.data.length;
    if (state.unflushed < UNFLUSHED_MAX.rows && entryBytes < UNFLUSHED_MAX.entryBytes) continue;
    await flush(state);
    entryBytes = 0;
  }
  await flush(state);
}

function wrongFormat({ index }: Entry): CodedError {
  return new CodedError(
    'directory-unusable',
    `log entry ${index} is in another data format than the state: use the directory of another server, or restore a backup`,
  );
}
