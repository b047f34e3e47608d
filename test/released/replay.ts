/** Replays the Raft logs that released builds recorded. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import type { Replayer } from '../../src/migrations/replayers.ts';
import type { State } from '../../src/scheduler/state/core/state.ts';
import type { Storage } from '../../src/store/storage.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { runningClock } from '../helpers/running-clock.ts';
import { MemoryDatabase } from '../store/memory-storage.ts';

/** A replayer, or today's state machine. */
export type StateMachine = Replayer<Pick<State, 'meta' | 'rowHash' | 'flush'>, { readonly type: string }>;

export interface RecordedLog {
  /** Where the log was recorded. */
  readonly source: string;
  /** Base64-encoded; empty for an entry without a command. */
  readonly entries: readonly string[];
  /** The Raft term of each entry. Default: 1. */
  readonly terms?: readonly number[];
  /** Hashes of all rows, at regular intervals. */
  readonly hashes: readonly { readonly index: number; readonly hash: number }[];
}

export interface Checkpoint {
  readonly index: number;
  flushedStorage(): Promise<Storage>;
}

export interface ReplayOptions {
  /** Called after each row hash that matches. */
  readonly onMatch?: (checkpoint: Checkpoint) => Promise<void>;
  /** Applies the entries after the one that raises the feature level to `level`. */
  readonly successor?: { readonly level: number; readonly machine: StateMachine };
}

/** Throws at the first row hash that differs from the recorded one. Returns how many entries the last machine applied. */
export async function replay(
  first: StateMachine,
  { source, entries, terms, hashes }: RecordedLog,
  { onMatch, successor }: ReplayOptions = {},
): Promise<number> {
  const storage = new MemoryDatabase({ label: 'state', clock: runningClock() }).open();
  let [machine, state, index, firstIndex] = [first, first.openState(storage), 0, 0];
  const flushedStorage = async (): Promise<Storage> => {
    await promisify(state.flush.bind(state))();
    return storage;
  };
  for (const { index: lastIndex, hash } of hashes) {
    const types = new Set<string>();
    while (index < lastIndex) {
      if (machine === first && successor !== undefined && state.meta.featureLevel >= successor.level)
        [machine, state, firstIndex] = [successor.machine, successor.machine.openState(await flushedStorage()), index];
      const entry = entries[index] as string;
      const term = terms?.[index] ?? 1;
      const command = entry === '' ? null : machine.decodeCommand(Buffer.from(entry, 'base64'));
      index += 1;
      machine.apply(state, { index, term }, command);
      if (command !== null) types.add(command.type);
    }
    assert.equal(state.rowHash(), hash, `${source}: the rows differ after entry ${index} (${[...types].join(', ')})`);
    await onMatch?.({ index, flushedStorage });
  }
  return index - firstIndex;
}

export function readLogs(name: string): readonly RecordedLog[] {
  const file = join(projectRoot(), `test/released/log-${name}.json.gz`);
  const logs = JSON.parse(gunzipSync(readFileSync(file)).toString('utf8')) as Omit<RecordedLog, 'source'>[];
  return logs.map((log) => ({ source: name, ...log }));
}
