/**
 * Disaster recovery: turns one stopped server of a cluster that has permanently lost quorum into a new single-server
 * cluster. Its data directory is rewritten to look as if the server had just installed a snapshot:
 *
 *   node.json     gets a new node id and cluster UUID, because other copies of the directory may have been recovered too;
 *                 the `recovery` file keeps the old and new values until the end, so that an interrupted recovery can resume
 *   state         applies all log entries; ids then jump far ahead, and the leader ends active runs, as after a restore
 *   log, ballot   restart at the state's index, with this server as the only voter
 *
 * A clock reset (`reset-clock.ts`) has lost no entries, so it keeps the active runs.
 */

import { promisify } from 'node:util';
import { CodedError } from '../base/errors.ts';
import { offeredLevel } from '../base/offered-level.ts';
import type { Log } from '../base/telemetry.ts';
import { successorUuid } from '../cluster/discovery/announcement.ts';
import { FORMER_MAX, type Identity, readIdentity, saveIdentity } from '../cluster/identity.ts';
import type { Zones } from '../jobs/schedule/time/zone.ts';
import { ballotFileOn } from '../raft/log/ballot.ts';
import { findStateSource, openLogStore, resetLogToState } from '../raft/log/log-open.ts';
import type { LogStore } from '../raft/log/log-store.ts';
import { apply } from '../scheduler/state/apply.ts';
import { beginRecovery, isRestoring } from '../scheduler/state/cluster/restore.ts';
import { State } from '../scheduler/state/core/state.ts';
import { oldLevelError } from '../scheduler/state/model/feature-level.ts';
import { liveCommandOf } from '../scheduler/storage/live-command.ts';
import { openVerifiedState } from '../scheduler/storage/open-state.ts';
import { stateMeta } from '../scheduler/storage/snapshot.ts';
import { repairPointer } from '../scheduler/storage/state-names.ts';
import { recordCleanStop } from '../scheduler/storage/verify.ts';
import type { Disk } from '../store/disk.ts';
import { replayOldEntries } from './consensus-replay.ts';
import { readHeldLevel } from './level-hold-file.ts';
import { checkClockReset, resetClock } from './reset-clock.ts';

export interface Recovered {
  readonly identity: Identity;
  readonly jobs: number;
  /** Timestamp of the latest entry on this server. */
  readonly loggedMs: number;
  /** Describes any data that this server's log had lost before the recovery, or null if it lost none. */
  readonly woundText: string | null;
  readonly isClockReset: boolean;
}

export interface RecoveryOptions {
  readonly disk: Disk;
  readonly log: Log;
  readonly version: string;
  readonly knownLevel: number;
  /** Default: the hold with which the server last started. */
  readonly heldLevel?: number | undefined;
  readonly nowMs: number;
  readonly resetsClock?: boolean;
  readonly zones: Zones;
  readonly mint: () => string;
}

const MARKER_FILE = 'recovery';

export async function recoverServer(options: RecoveryOptions): Promise<Recovered> {
  const { disk, log, version, knownLevel, nowMs } = options;
  const found = await readIdentity(disk);
  if (found === undefined || found.clusterUuid === null || !found.hasLog)
    throw new CodedError(
      'directory-unusable',
      `${disk.label} is not the data directory of a server that has joined a cluster`,
    );
  const savedMarker = await readMarker(disk, found.nodeId);
  const { oldUuid, oldNode } = savedMarker ?? { oldUuid: found.clusterUuid, oldNode: found.nodeId };
  const journal = await disk.openJournal('log');
  const ballot = ballotFileOn(disk);
  const findSource = async () => {
    const source = await findStateSource({ journal, ballot, clusterUuid: oldUuid, node: oldNode });
    return source === 'peers' ? 'nobody' : source;
  };
  await repairPointer(disk, log);
  const verified = await openVerifiedState({ disk, log, nowMs, findSource });
  const state = new State(verified.storage, knownLevel);
  const { restoring, restored, ledTerm, appliedTerm } = state.meta;
  const recovered = (ledTerm === appliedTerm ? restoring : (restoring ?? restored))?.backup;
  const reset = options.resetsClock === true && { resetToMs: nowMs };
  const marker: RecoveryMarker = savedMarker ?? {
    oldUuid,
    oldNode,
    ...reset,
    ...successorOf(found, recovered, options.mint()),
  };
  const { parentUuid, node, resetToMs } = marker;
  const clusterUuid = successorUuid(parentUuid, node);
  // False if an interrupted recovery has already rewritten the state.
  const isStateOld = recovered !== clusterUuid;
  const store = isStateOld
    ? await openLogStore({ journal, ballot, clusterUuid: oldUuid, state: stateMeta(verified.storage), node: oldNode })
    : undefined;
  const { name, storage } =
    store === undefined ? verified : await replayOldEntries(verified, { disk, log, logStore: store, isAlone: true });
  if (storage !== verified.storage) state.replaceStorage(storage);
  if (store !== undefined) await applyAll(state, store);
  if (isRestoring(state) && state.meta.restoring?.isComplete !== true)
    throw new CodedError('directory-unusable', 'a backup was being restored here: restore it into a new cluster');
  if (reset && resetToMs === undefined)
    throw new CodedError('invalid', 'an earlier recovery was interrupted: finish it without --reset-clock first');
  if (reset && savedMarker === undefined) checkClockReset(state, nowMs);

  // From here until recovery completes, the server refuses to start, because its log belongs to another cluster.
  await disk.replaceFile(MARKER_FILE, Buffer.from(JSON.stringify(marker)));
  const own = { nodeId: node, clusterUuid, formerUuids: [parentUuid], voters: [node], promise: null };
  const identity = await saveIdentity(disk, { ...found, ...own });
  if (store !== undefined) {
    const formerClusters = [{ uuid: oldUuid, index: state.meta.appliedIndex }, ...(state.meta.formerClusters ?? [])];
    const term = store.hardState.term + 1;
    const level = offeredLevel({ knownLevel, heldLevel: options.heldLevel ?? (await readHeldLevel(disk)) });
    if (resetToMs !== undefined) await resetClock(disk, state, options.zones, resetToMs, log);
    const keepsRuns = resetToMs !== undefined && !isRestoring(state);
    beginRecovery(state, { backup: clusterUuid, term, level, version, nowMs, oldNode, node, keepsRuns });
    state.meta = { ...state.meta, formerClusters: formerClusters.slice(0, FORMER_MAX) };
    await flush(state);
  }
  const point = stateMeta(storage);
  await recordCleanStop(disk, name, storage);
  await storage.close();
  await resetLogToState(journal, ballot, clusterUuid, point, node);
  await journal.close();
  await disk.replaceFile(MARKER_FILE, new Uint8Array());
  return {
    identity,
    jobs: state.meta.jobs,
    loggedMs: state.meta.loggedMs,
    woundText: store?.woundText ?? null,
    isClockReset: resetToMs !== undefined,
  };
}

interface RecoveryMarker {
  /** The identity that the log and state had before recovery. */
  readonly oldUuid: string;
  readonly oldNode: string;
  /** The new cluster UUID is derived from `parentUuid` and `node`. */
  readonly parentUuid: string;
  readonly node: string;
  /** The true time of a clock reset. */
  readonly resetToMs?: number;
}

/** Picks the cluster UUID that agents know. If an earlier recovery never elected a leader, that is the one before. */
function successorOf({ clusterUuid, formerUuids }: Identity, recovered: string | undefined, node: string) {
  const hadNoLeader = recovered === clusterUuid;
  return { parentUuid: (hadNoLeader ? formerUuids?.[0] : undefined) ?? clusterUuid ?? '', node };
}

/** Returns undefined if no recovery is in progress. A marker stored before level 9 has only the old UUID, and keeps the ID. */
async function readMarker(disk: Disk, nodeId: string): Promise<RecoveryMarker | undefined> {
  const text = Buffer.from((await disk.readFile(MARKER_FILE)) ?? '').toString('utf8');
  if (text === '') return undefined;
  if (text.startsWith('{')) return JSON.parse(text) as RecoveryMarker;
  return { oldUuid: text, oldNode: nodeId, parentUuid: text, node: nodeId };
}

const BATCH_BYTES = 1024 * 1024;
const UNFLUSHED_ROWS_MAX = 10_000;

/** Applies all entries, including uncommitted ones: no quorum is left to decide which were committed. */
async function applyAll(state: State, store: LogStore): Promise<void> {
  while (state.meta.appliedIndex < store.lastIndex) {
    const from = state.meta.appliedIndex + 1;
    const entries =
      store.slice(from, store.lastIndex + 1, BATCH_BYTES) ??
      (await promisify(store.read.bind(store))(from, store.lastIndex + 1, BATCH_BYTES));
    if (entries.length === 0)
      throw new CodedError(
        'directory-unusable',
        `the state ends at entry ${from - 1}, and the next entry is missing from the log`,
      );
    for (const entry of entries) {
      const command = liveCommandOf(state.meta, entry);
      if (command === 'too-old') throw oldLevelError(`log entry ${entry.index}`, state.meta);
      apply(state, entry, command);
    }
    if (state.unflushed >= UNFLUSHED_ROWS_MAX) await flush(state);
  }
}

function flush(state: State): Promise<void> {
  return promisify(state.flush.bind(state))();
}
