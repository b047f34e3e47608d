/** Builds the data directory of an old server in memory, from the start of a released log. */
import assert from 'node:assert/strict';
import { seededRandom } from '../../src/base/random.ts';
import { SystemClock } from '../../src/base/system-clock.ts';
import { silentLog } from '../../src/base/telemetry.ts';
import { type Identity, readIdentity, saveIdentity } from '../../src/cluster/identity.ts';
import type { MigrationOptions } from '../../src/migrations/build-copy.ts';
import { flush } from '../../src/migrations/end-format-1.ts';
import { loadFormat1Replayer, loadLevel17Replayer } from '../../src/migrations/replayers.ts';
import { ballotFileOn } from '../../src/raft/log/ballot.ts';
import { bootstrapLog, openLogStore } from '../../src/raft/log/log-open.ts';
import { durable, type LogStore } from '../../src/raft/log/log-store.ts';
import { chainEntry } from '../../src/raft/model/log-record.ts';
import type { AppendWork, LogEntry } from '../../src/raft/model/types.ts';
import { readRowHash } from '../../src/scheduler/state/core/overlay.ts';
import { readMeta } from '../../src/scheduler/state/core/state.ts';
import type { MetaRow } from '../../src/scheduler/state/model/rows.ts';
import { openChecked } from '../../src/scheduler/storage/checked-storage.ts';
import { stateMeta } from '../../src/scheduler/storage/snapshot.ts';
import { pointToState, readStateNames } from '../../src/scheduler/storage/state-names.ts';
import type { Disk } from '../../src/store/disk.ts';
import type { Row } from '../../src/store/storage.ts';
import { readLogs } from '../released/replay.ts';
import { MemoryDrive } from '../store/memory-disk.ts';

export const CLUSTER_UUID = 'c'.repeat(32);
export const LAST_INDEX = 60;
const RECORD_ENTRIES = 20;

/** Each has jobs and runs. The first is at level 6, and the second at level 16. Entry 1 is the configuration. */
const LOGS = {
  1: readLogs('b34cc85')[1]?.entries.slice(0, LAST_INDEX) ?? [],
  2: readLogs('841d5fd0')[0]?.entries.slice(0, LAST_INDEX) ?? [],
};

export interface OldServer {
  readonly format: 1 | 2;
  /** The last entry in the stored state. Without it, there is no state. */
  readonly appliedIndex?: number;
  /** The log ends here, before the `added` commands. Default: `LAST_INDEX`. */
  readonly lastIndex?: number;
  /** Commands with their data format. */
  readonly added?: readonly (readonly [1 | 2, object])[];
  /** Default: `appliedIndex`. */
  readonly commitIndex?: number;
  /** The log is compacted up to this entry, which must end a record. */
  readonly baseIndex?: 21 | 41;
  /** Default: s1, the only voter. */
  readonly name?: string;
  readonly voters?: readonly string[];
}

export function nodeIdOf(name: string): string {
  return name.slice(1).repeat(32);
}

export function raiseTo(level: number, format: 1 | 2): readonly [1 | 2, object] {
  return [format, { type: 'raise-level', nowMs: 0, level, version: `0.${level}.0` }];
}

export function newDrive(): MemoryDrive {
  return new MemoryDrive({ label: 'data', clock: new SystemClock() });
}

/** Whatever `use` leaves open is closed, as at the end of a process. */
export async function withDisk<Result>(
  drive: MemoryDrive,
  use: (options: MigrationOptions) => Promise<Result>,
): Promise<Result> {
  return use({ disk: drive.open(), log: silentLog }).finally(() => drive.crash(seededRandom(1), 'prefix'));
}

export async function oldDirectory(server: OldServer): Promise<MemoryDrive> {
  const { name = 's1', voters = [name], appliedIndex, baseIndex } = server;
  const drive = newDrive();
  await withDisk(drive, async ({ disk }) => {
    const ids = { nodeId: nodeIdOf(name), clusterUuid: CLUSTER_UUID, voters: voters.map(nodeIdOf) };
    await saveIdentity(disk, { ...ids, promise: null, hasLog: true, clusterName: 'shop', nodeName: name, boot: 3 });
    const files = { journal: await disk.openJournal('log'), ballot: ballotFileOn(disk) };
    await bootstrapLog(files.journal, files.ballot, CLUSTER_UUID, ids.voters);
    const log = await openLogStore({ ...files, clusterUuid: CLUSTER_UUID, state: { index: 0, term: 0 } });
    const entries = entriesOf(server, log.chain(1));
    const hardState = { term: 2, vote: null, commit: server.commitIndex ?? appliedIndex ?? 1 };
    for (let at = 0; at < entries.length; at += RECORD_ENTRIES) {
      const record = { entries: entries.slice(at, at + RECORD_ENTRIES), chainBefore: log.chain(at + 1) };
      await durable((done) => log.append({ reset: null, hardState, ...record } as AppendWork, done));
    }
    if (baseIndex !== undefined) await durable((done) => log.compact(baseIndex, done));
    if (server.format === 2) await pointToState(disk, 'state');
    if (appliedIndex !== undefined) await storeState(disk, server.format, entries.slice(0, appliedIndex - 1));
  });
  return drive;
}

function entriesOf({ format, lastIndex = LAST_INDEX, added = [] }: OldServer, firstChain: number): LogEntry[] {
  const commands = [
    ...LOGS[format].slice(1, lastIndex).map((text) => Buffer.from(text, 'base64')),
    ...added.map(([own, command]) => Buffer.from(JSON.stringify([own + 1, command]))),
  ];
  const entries: LogEntry[] = [];
  for (const [at, data] of commands.entries())
    entries.push(chainEntry(entries.at(-1)?.chain ?? firstChain, at + 2, 2, data.length ? 'command' : 'no-op', data));
  return entries;
}

async function storeState(disk: Disk, format: 1 | 2, entries: readonly LogEntry[]): Promise<void> {
  const loaded = format === 1 ? loadFormat1Replayer() : loadLevel17Replayer();
  const replayer = loaded as ReturnType<typeof loadFormat1Replayer>;
  const state = replayer.openState(await openChecked(disk, 'state'));
  replayer.apply(state, { index: 1, term: 1 }, null);
  for (const entry of entries)
    replayer.apply(state, entry, entry.kind === 'command' ? replayer.decodeCommand(entry.data) : null);
  await flush(state);
}

export interface Opened {
  readonly identity: Identity;
  readonly meta: MetaRow;
  readonly hash: number;
  readonly log: Pick<LogStore, 'lastIndex' | 'hardState' | 'woundText' | 'configurations'> & { readonly base: number };
}

/** What a server finds when it starts. */
export function openDirectory(drive: MemoryDrive): Promise<Opened> {
  return withDisk(drive, async ({ disk }) => {
    const identity = (await readIdentity(disk)) ?? assert.fail('no identity');
    const storage = await openChecked(disk, (await readStateNames(disk)).name);
    const { lastIndex, hardState, woundText, configurations, base } = await openLogStore({
      journal: await disk.openJournal('log'),
      ballot: ballotFileOn(disk),
      clusterUuid: identity.clusterUuid ?? '',
      state: stateMeta(storage),
    });
    const log = { lastIndex, hardState, woundText, configurations, base: base.index };
    return { identity, meta: readMeta(storage), hash: readRowHash(storage), log };
  });
}

/** Everything that the old release reads. */
export function originalOf(drive: MemoryDrive): Promise<unknown> {
  return withDisk(drive, async ({ disk }) => {
    const stores: Record<string, readonly Row[]> = {};
    for (const name of (await disk.storageNames()).filter((one) => !one.startsWith('migration'))) {
      const storage = await disk.openStorage(name);
      stores[name] = await new Promise((resolve) =>
        storage.scan({ from: '', to: '\x7f', limit: 1e6 }, (_error, rows) => resolve(rows)),
      );
    }
    return { stores, files: ['node.json', 'ballot', 'state-name', 'clean-stop'].map((name) => drive.file(name)) };
  });
}
