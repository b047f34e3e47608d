/**
 * Makes a cluster of its own out of one server of a cluster that has lost its majority for good. The server is stopped, and its
 * directory becomes, step by step, that of a server which has just taken a snapshot:
 *
 *   node.json       a new nodeId and uuid, since other copies of the directory may have been recovered; both, and the old ones,
 *                   stand in `recovery` until all is done, for a second try
 *   state           all entries of the log; then ids go on far above, and the leader ends what is open, as after a restore
 *   log, ballot     begin anew where the state stands, with this server as the only voter
 */
import { CodedError } from '../base/errors.ts';
import type { Log } from '../base/telemetry.ts';
import { type Identity, readIdentity, saveIdentity } from '../cluster/identity.ts';
import { successorUuid } from '../cluster/successor.ts';
import { ballotFileOn } from '../raft/ballot.ts';
import { beginLogAnew, findStateSource, openLogStore } from '../raft/log-open.ts';
import type { LogStore } from '../raft/log-store.ts';
import { apply } from '../scheduler/state/apply.ts';
import { decodeCommand } from '../scheduler/state/command.ts';
import { beginRecovery, isHeld } from '../scheduler/state/restore-rows.ts';
import { State } from '../scheduler/state/state.ts';
import { openSoundState } from '../scheduler/storage/opening.ts';
import { stateMeta } from '../scheduler/storage/snapshot.ts';
import { noteCleanStop } from '../scheduler/storage/verify.ts';
import type { Disk } from '../store/disk.ts';

export interface Recovered {
  readonly identity: Identity;
  readonly jobs: number;
  /** Logged time of the newest entry that this server has. */
  readonly loggedMs: number;
  /** What the log of this server had lost before; null: nothing. */
  readonly woundText: string | null;
}

export interface RecoveryOptions {
  readonly disk: Disk;
  readonly log: Log;
  /** Of this build. */
  readonly version: string;
  readonly knownLevel: number;
  readonly nowMs: number;
  /** A new random nodeId. */
  readonly mint: () => string;
}

const NOTE_FILE = 'recovery';

export async function recoverServer(options: RecoveryOptions): Promise<Recovered> {
  const { disk, log, version, knownLevel, nowMs } = options;
  const found = await readIdentity(disk);
  if (found === undefined || found.clusterUuid === null || !found.hasLog)
    throw new CodedError(
      'directory-unusable',
      `${disk.label} is not the data directory of a server that had a cluster`,
    );
  const noted = await readNote(disk, found.nodeId);
  const { oldUuid, oldNode } = noted ?? { oldUuid: found.clusterUuid, oldNode: found.nodeId };
  const journal = await disk.openJournal('log');
  const ballot = ballotFileOn(disk);
  const findSource = async () => {
    const source = await findStateSource({ journal, ballot, clusterUuid: oldUuid, node: oldNode });
    return source === 'peers' ? 'nobody' : source;
  };
  const { name, storage } = await openSoundState({ disk, log, findSource });
  const state = new State(storage, knownLevel);
  const { restoring } = state.meta;
  const note = noted ?? { oldUuid, oldNode, ...successorOf(found, restoring?.backup, options.mint()) };
  const { parentUuid, node } = note;
  const clusterUuid = successorUuid(parentUuid, node);
  // Else a first try has come so far.
  const isStateOld = restoring?.backup !== clusterUuid;
  const store = isStateOld
    ? await openLogStore({ journal, ballot, clusterUuid: oldUuid, state: stateMeta(storage) })
    : undefined;
  if (store !== undefined) await applyAll(state, store);
  if (isHeld(state) && state.meta.restoring?.isComplete !== true)
    throw new CodedError('directory-unusable', 'a backup was being restored here: restore it into a new cluster');

  // From here on the server does not start before all is done: its log is that of another cluster.
  await disk.replaceFile(NOTE_FILE, Buffer.from(JSON.stringify(note)));
  const own = { nodeId: node, clusterUuid, formerUuids: [parentUuid], voters: [node], promise: null };
  const identity = await saveIdentity(disk, { ...found, ...own });
  if (store !== undefined) {
    const term = store.hardState.term + 1;
    beginRecovery(state, { backup: clusterUuid, term, level: knownLevel, version, nowMs, oldNode, node });
    await flush(state);
  }
  const point = stateMeta(storage);
  await noteCleanStop(disk, name, storage);
  await storage.close();
  await beginLogAnew(journal, ballot, clusterUuid, point, node);
  await journal.close();
  await disk.replaceFile(NOTE_FILE, new Uint8Array());
  return { identity, jobs: state.meta.jobs, loggedMs: state.meta.loggedMs, woundText: store?.woundText ?? null };
}

interface Note {
  /** Of the log and the state as they were. */
  readonly oldUuid: string;
  readonly oldNode: string;
  /** The new uuid is made of these two. */
  readonly parentUuid: string;
  readonly node: string;
}

/** Agents know the cluster before. If a recovered one has not led yet, that is still the one before it. */
function successorOf({ clusterUuid, formerUuids }: Identity, recovered: string | undefined, node: string) {
  const isUnled = recovered === clusterUuid;
  return { parentUuid: (isUnled ? formerUuids?.[0] : undefined) ?? clusterUuid ?? '', node };
}

/** Undefined: no recovery is under way. Builds before 0.9.0 note the old uuid alone, and keep the nodeId. */
async function readNote(disk: Disk, nodeId: string): Promise<Note | undefined> {
  const text = Buffer.from((await disk.readFile(NOTE_FILE)) ?? '').toString('utf8');
  if (text === '') return undefined;
  if (text.startsWith('{')) return JSON.parse(text) as Note;
  return { oldUuid: text, oldNode: nodeId, parentUuid: text, node: nodeId };
}

const PART_BYTES = 1024 * 1024;
const UNFLUSHED_ROWS_MAX = 10_000;

/** Committed or not: whoever could say so is gone. */
async function applyAll(state: State, store: LogStore): Promise<void> {
  while (state.meta.appliedIndex < store.lastIndex) {
    const from = state.meta.appliedIndex + 1;
    const entries =
      store.slice(from, store.lastIndex + 1, PART_BYTES) ??
      (await new Promise<ReturnType<LogStore['slice']>>((resolve, reject) =>
        store.read(from, store.lastIndex + 1, PART_BYTES, (error, read) =>
          error === null ? resolve(read) : reject(error),
        ),
      ));
    if (entries === undefined || entries.length === 0)
      throw new CodedError(
        'directory-unusable',
        `the state ends at entry ${from - 1}, and the log does not have the next one`,
      );
    for (const entry of entries) apply(state, entry, entry.kind === 'command' ? decodeCommand(entry.data) : null);
    if (state.unflushed >= UNFLUSHED_ROWS_MAX) await flush(state);
  }
}

function flush(state: State): Promise<void> {
  return new Promise((resolve, reject) => state.flush((error) => (error === null ? resolve() : reject(error))));
}
