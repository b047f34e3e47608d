/**
 * Recovery of a log that has lost acknowledged entries (decision 0016), flagged as `isWounded`. Until it has them
 * again, the server does not vote or campaign, and its acknowledgements do not count.
 *
 *   recovering server                     leader
 *     read-request, isWounded ──────────► stops counting it, then confirms with a quorum of the others
 *     ◄─────────────── read-answer index  every entry that its lost acknowledgements helped commit is at or below it
 *     … follows like a learner …
 *     log durable and committed up to the index: hasHealed ──► the actor persists that ──► healed()
 */

import { UNKNOWN_CHAIN } from '../model/types.ts';
import type { Progress } from './progress.ts';
import type { RaftState } from './state.ts';

/** Leader only: records from a response whether the follower is recovering. */
export function recordRecoveryState(progress: Progress, answer: { readonly isWounded?: true }): void {
  const isWounded = answer.isWounded === true;
  if (isWounded === progress.isWounded) return;
  progress.isWounded = isWounded;
  // On either transition the known match index is stale, so probe again.
  progress.restart();
}

/** Leader only: handles a recovery request. Always resets the progress, since the follower may have lost more. */
export function restartPeerRecovery(progress: Progress): void {
  progress.isWounded = true;
  progress.restart();
}

/** Asks the leader which index the log must reach. Called on every tick, so it retries until there is a response. */
export function requestRecoveryIndex(state: RaftState): void {
  const { id: from, leader: to, role, term } = state;
  if (!state.isWounded || role !== 'follower' || to === null || (state.wound?.index ?? null) !== null) return;
  if (state.wound === null) {
    state.wound = { readId: state.nextReadId, index: null, isHealed: false };
    state.nextReadId += 1;
  }
  state.send(state.flagIfRecovering({ type: 'read-request', from, to, term, id: state.wound.readId }));
}

/** Returns true if the response answers the recovery request. Its index stays valid even if the leader changes. */
export function acceptRecoveryIndex(state: RaftState, id: number, index: number): boolean {
  if (state.wound?.readId !== id) return false;
  if (state.wound.index === null) state.wound = { ...state.wound, index };
  checkRecovered(state);
  return true;
}

/** Call after each step that may have advanced the durable or committed index. */
export function checkRecovered(state: RaftState): void {
  const { wound } = state;
  if (wound === null || wound.index === null || wound.isHealed || state.log.deliverableEnd <= wound.index) return;
  // Wait until the leader has supplied the chain hash (running checksum) of the last compacted entry.
  if (state.log.base.chain === UNKNOWN_CHAIN) return;
  state.wound = { ...wound, isHealed: true };
  state.hasHealed = true;
}
