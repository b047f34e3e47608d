/** Collects the next write and the next committed entries for `Raft.ready`. Each is returned only once. */

import type { AppendWork, LogEntry, ReadyCapacity } from '../model/types.ts';
import { limitBytes } from './log.ts';
import { takePeerIndexes } from './rollback-detection.ts';
import type { RaftState } from './state.ts';

export function takeAppend(state: RaftState): AppendWork | null {
  const { unstable, lastIndex } = state.log;
  const { term, vote } = state;
  const entries = unstable.hasNext ? unstable.next() : NO_ENTRIES;
  const point = unstable.isSnapshotInProgress ? null : unstable.snapshot;
  const reset = point === null ? null : { point, configuration: state.log.configurations.at(point.index) };
  const isChanged = term !== state.issuedHardState.term || vote !== state.issuedHardState.vote;
  const peerIndexes = takePeerIndexes(state);
  const isWrite = entries.length > 0 || reset !== null || isChanged || peerIndexes !== null;
  if (!isWrite && state.answers.length === 0) return null;
  // The commit index is persisted only with other writes. It is not worth its own sync, because the leader resends it.
  const hardState = isWrite ? { term, vote, commit: state.log.committed } : null;
  if (hardState !== null) state.issuedHardState = hardState;
  state.isWriting ||= isWrite;
  // The receipt covers all entries not yet known to be durable, even those whose earlier receipt was ignored as stale.
  const last = unstable.entries.length > 0 ? { index: lastIndex, term: state.log.term(lastIndex) as number } : null;
  unstable.acceptInProgress();
  const answers = state.answers;
  state.answers = [];
  const first = entries[0];
  const chainBefore = first === undefined ? 0 : state.log.point(first.index - 1).chain;
  const receipt = { term, last, resetIndex: point?.index ?? 0 };
  const work = { reset, entries, chainBefore, hardState, answers, receipt };
  return peerIndexes === null ? work : { ...work, peerIndexes };
}

export function takeCommitted(state: RaftState, capacity: ReadyCapacity): readonly LogEntry[] {
  const { log } = state;
  if (state.isInstalling || state.needsState) return NO_ENTRIES;
  if (capacity.committedEntries <= 0 || capacity.committedBytes <= 0) return NO_ENTRIES;
  const low = log.delivered + 1;
  const high = Math.min(log.deliverableEnd, low + capacity.committedEntries);
  if (low >= high || state.isReadingToDeliver) return NO_ENTRIES;
  let entries: readonly LogEntry[] | undefined;
  if (state.readEntries[0]?.index === low) {
    entries = limitBytes(state.readEntries, 0, Math.min(high - low, state.readEntries.length), capacity.committedBytes);
    state.readEntries = [];
  } else {
    entries = log.slice(low, high, capacity.committedBytes);
  }
  if (entries === undefined) {
    state.isReadingToDeliver = true;
    const bytesMax = Math.min(capacity.committedBytes, state.limits.appendBytesMax);
    state.reads.push({ target: null, term: state.term, low, high, bytesMax });
    return NO_ENTRIES;
  }
  log.delivered += entries.length;
  return entries;
}

const NO_ENTRIES: readonly LogEntry[] = [];
