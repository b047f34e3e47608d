/** Reads the log that any release has stored, without repairing it on disk. */

import { promisify } from 'node:util';
import { CodedError } from '../base/errors.ts';
import type { Identity } from '../cluster/identity.ts';
import { ballotFileOn } from '../raft/log/ballot.ts';
import { openLogStore } from '../raft/log/log-open.ts';
import type { LogStore } from '../raft/log/log-store.ts';
import type { Configuration, Entry, SnapshotMeta } from '../raft/model/raft-protocol.ts';
import type { Disk } from '../store/disk.ts';
import type { Journal } from '../store/storage.ts';

const BATCH_BYTES = 1024 * 1024;
const RAISE_TYPE = Buffer.from('"raise-level"');

export function openStoredLog(
  disk: Disk,
  journal: Journal,
  { clusterUuid, nodeId }: Identity,
  state: SnapshotMeta,
): Promise<LogStore> {
  return openLogStore({
    journal: withWritesInMemory(journal),
    ballot: { read: ballotFileOn(disk).read, replace: (_content, done) => done(null) },
    clusterUuid: clusterUuid ?? '',
    node: nodeId,
    state,
  });
}

/** Opening a log writes at most its head and one record, and deletes records that it never reads again. */
function withWritesInMemory(journal: Journal): Journal {
  const written = new Map<string, Uint8Array>();
  return {
    damage: journal.damage,
    keys: (prefix) => journal.keys(prefix),
    get: (key) => written.get(key) ?? journal.get(key),
    read: (key, done) => (written.has(key) ? done(null, written.get(key)) : journal.read(key, done)),
    write(batch, done) {
      for (const write of batch) if (write.type === 'put') written.set(write.key, write.value);
      done(null);
    },
    close: () => journal.close(),
  };
}

/** The newest configuration counts, even if it is not committed. */
export function configurationOf(log: LogStore): Configuration {
  return log.configurations.at(-1)?.configuration ?? { voters: [], outgoing: [], learners: [] };
}

export async function* entriesOf(log: LogStore, afterIndex: number, lastIndex: number): AsyncIterable<Entry> {
  for (let from = afterIndex + 1; from <= lastIndex;) {
    const entries = await promisify(log.read.bind(log))(from, lastIndex + 1, BATCH_BYTES);
    if (entries.length === 0) throw new CodedError('directory-unusable', `entry ${from} is missing from the log`);
    yield* entries;
    from += entries.length;
  }
}

export interface LevelHistory {
  /** The index of the first command; undefined if there is none. */
  readonly firstCommandIndex: number | undefined;
  /** The indexes of the entries that raise the level to the given one or higher, in order. */
  readonly raiseIndexes: readonly number[];
}

export async function readLevelHistory(log: LogStore, afterIndex: number, level: number): Promise<LevelHistory> {
  let firstCommandIndex: number | undefined;
  const raiseIndexes: number[] = [];
  let nextLevel = level;
  for await (const { index, kind, data } of entriesOf(log, Math.max(afterIndex, log.base.index), log.lastIndex)) {
    if (kind !== 'command') continue;
    firstCommandIndex ??= index;
    const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
    if (!bytes.includes(RAISE_TYPE)) continue;
    const [, command] = JSON.parse(bytes.toString()) as [number, { readonly type: string; readonly level: number }];
    if (command.type !== 'raise-level' || command.level < nextLevel) continue;
    raiseIndexes.push(index);
    nextLevel = command.level + 1;
  }
  return { firstCommandIndex, raiseIndexes };
}
