/** Decides what a server's data directory needs before this version can run it. */
import { CodedError } from '../base/errors.ts';
import type { Identity } from '../cluster/identity.ts';
import { ballotFileOn } from '../raft/log/ballot.ts';
import { hasLog } from '../raft/log/log-open.ts';
import type { LogStore } from '../raft/log/log-store.ts';
import { votesAlone } from '../raft/model/membership.ts';
import { OLDEST_LEVEL } from '../scheduler/state/model/feature-level.ts';
import type { Disk } from '../store/disk.ts';
import type { Journal } from '../store/storage.ts';
import { readText } from './markers.ts';
import { configurationOf, openStoredLog, readLevelHistory } from './stored-log.ts';
import { findStoredState, type StoredState } from './stored-state.ts';

export interface CurrentData {
  readonly type: 'current';
  /** A text says why there is no usable state. */
  readonly state: StoredState | string;
}

export interface OldData extends Omit<CurrentData, 'type'> {
  readonly type: 'old';
  readonly log: LogStore;
  readonly isAlone: boolean;
  /** False if this may as well be a server of an upgraded cluster that still waits for a snapshot. */
  readonly isCertain: boolean;
  /** The committed entry that raised the level to `OLDEST_LEVEL`, if the server stopped before it had stored the result. */
  readonly raiseIndex: number | null;
}

/** Calls `use` while the log is open. Changes neither the state nor the log. */
export async function inspectDirectory<Result>(
  disk: Disk,
  identity: Identity,
  use: (data: CurrentData | OldData) => Promise<Result>,
): Promise<Result> {
  const state = await findStoredState(disk);
  if (typeof state !== 'string' && state.meta.featureLevel >= OLDEST_LEVEL) return use({ type: 'current', state });
  const journal = await disk.openJournal('log');
  try {
    return await use(await inspectLog(disk, identity, journal, state));
  } finally {
    await journal.close();
  }
}

async function inspectLog(
  disk: Disk,
  identity: Identity,
  journal: Journal,
  state: StoredState | string,
): Promise<CurrentData | OldData> {
  const meta = typeof state === 'string' ? undefined : state.meta;
  // Start-up creates a first log, and refuses a lost one.
  if (meta === undefined && !(await hasLog(journal, ballotFileOn(disk)))) return { type: 'current', state };
  if (meta !== undefined && (await readText(disk, 'recovery')) !== '')
    throw new CodedError(
      'directory-unusable',
      `carillon cluster recover was interrupted in ${disk.label}: first run it again with the version that started it`,
    );
  const point = { index: meta?.appliedIndex ?? 0, term: meta?.appliedTerm ?? 0 };
  const log = await openStoredLog(disk, journal, identity, point);
  const { firstCommandIndex, raiseIndexes } = await readLevelHistory(log, point.index, OLDEST_LEVEL);
  const [raised, raisedAgain] = raiseIndexes;
  const isComplete = log.base.index === 0 && !log.isWounded;
  if (meta === undefined && isComplete && firstCommandIndex === raised) return { type: 'current', state };
  const isAlone = votesAlone(configurationOf(log), identity.nodeId);
  // A leader proposes the next level only after it has applied this one.
  const isCommitted = raised !== undefined && (isAlone || raisedAgain !== undefined || raised <= log.hardState.commit);
  // The cluster is at a supported level, and this log cannot rebuild the state, so only a snapshot can.
  if (meta === undefined && isCommitted && !isComplete) return { type: 'current', state };
  const isCertain = meta !== undefined || (isAlone && isComplete) || !(await isInFormat2(disk));
  return { type: 'old', state, log, isAlone, isCertain, raiseIndex: isCommitted ? raised : null };
}

async function isInFormat2(disk: Disk): Promise<boolean> {
  return (await readText(disk, 'format-2')) !== '' || (await readText(disk, 'state-name')).endsWith('\nformat 2');
}
