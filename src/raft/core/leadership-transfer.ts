/**
 * Leadership transfer (thesis §3.10), which lets a leader shut down without an election timeout. The leader rejects
 * proposals, brings the target up to date and tells it to campaign immediately. The target's vote requests are flagged
 * to bypass the leader lease. If the transfer takes longer than an election timeout, the leader resumes.
 */
import { sendAppend } from './replication.ts';
import type { RaftState } from './state.ts';

/** Starts a transfer to `target` or the most up-to-date follower. Returns false if no transfer is possible. */
export function startTransfer(state: RaftState, target: string | null): boolean {
  const isPossible = state.role === 'leader' && !state.isAlone;
  if (!isPossible || (target !== null && !canTakeOver(state, target))) return false;
  // A second request neither extends nor redirects the transfer, unless it specifies another target.
  if (state.transfer !== null && (target === null || target === state.transfer.target)) return true;
  const chosen = target ?? mostUpToDateFollower(state);
  state.transfer = { target: chosen, isNamed: target !== null, elapsed: 0 };
  if (chosen !== null && !sendTimeoutNowIfCaughtUp(state, chosen)) sendAppend(state, chosen, true);
  return true;
}

/** Call on each response from a follower. Resends `timeout-now` in case it was lost. */
export function continueTransfer(state: RaftState, peer: string): void {
  const { transfer } = state;
  if (transfer === null || peer === state.id) return;
  if (transfer.target === null && canTakeOver(state, peer)) state.transfer = { ...transfer, target: peer };
  if (state.transfer?.target === peer) sendTimeoutNowIfCaughtUp(state, peer);
}

/** Drops an unreachable target. If the caller chose it, the transfer ends; otherwise another follower replaces it. */
export function dropTransferTarget(state: RaftState, peer: string): void {
  if (state.transfer?.target !== peer) return;
  state.transfer = state.transfer.isNamed ? null : { ...state.transfer, target: null };
}

/** After a configuration change, aborts the transfer if its target is no longer eligible. */
export function reviewTransfer(state: RaftState): void {
  const target = state.transfer?.target ?? null;
  if (target !== null && !canTakeOver(state, target)) state.transfer = null;
}

/** Before stepping down, tells an up-to-date follower to campaign, which saves an election timeout. */
export function handOverToSuccessor(state: RaftState): void {
  const successor = mostUpToDateFollower(state);
  if (successor !== null) sendTimeoutNowIfCaughtUp(state, successor);
}

export function tickTransfer(state: RaftState): void {
  const { transfer, limits } = state;
  if (transfer === null) return;
  const elapsed = transfer.elapsed + 1;
  state.transfer = elapsed < limits.electionTicks ? { ...transfer, elapsed } : null;
}

function canTakeOver(state: RaftState, peer: string): boolean {
  if (peer === state.id || !state.electorate.voters.includes(peer)) return false;
  const progress = state.progress.get(peer);
  return progress !== undefined && !progress.isWounded && !progress.needsState;
}

/** Returns null if no eligible follower has responded since the last quorum check. */
function mostUpToDateFollower(state: RaftState): string | null {
  const active = [...state.progress].filter(
    ([peer, progress]) => progress.isRecentlyActive && canTakeOver(state, peer),
  );
  const [best] = active.sort(([, left], [, right]) => right.match - left.match);
  return best?.[0] ?? null;
}

function sendTimeoutNowIfCaughtUp(state: RaftState, to: string): boolean {
  if (state.progressOf(to).match < state.log.lastIndex) return false;
  state.send({ type: 'timeout-now', from: state.id, to, term: state.term });
  return true;
}
