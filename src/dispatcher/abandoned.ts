/** Decides the outcome of an active execution whose node's session has been closed. */
import { lostFinish, refusedFinish } from '../executors/results/finishes.ts';
import type { Finish } from '../jobs/execution.ts';
import type { State } from '../scheduler/state/core/state.ts';
import type { NodeRow } from '../scheduler/state/model/rows.ts';
import { isTriedAgain } from './orders.ts';

/**
 * How long to wait before declaring an execution lost if it would not be retried. A partitioned or restarted node is
 * usually back by then, with its attempts still running. Giving up sooner would discard their results and, with
 * `concurrency: forbid`, let the next run overlap them.
 */
const RETURN_WAIT_MS = 60_000;

/**
 * Returns the finish to record, or null while the node may still report one. `node` is its current row, or undefined if
 * it has been forgotten.
 *
 * If the node left the session gracefully, the execution never started and can be reassigned. Suppose it did start:
 * - Only the incarnation that owned the session can have started it, because a node rejects work assigned to other
 *   sessions. That incarnation is the one that left.
 * - A node sends `leave` only when it has no running attempts and an empty outbox, and can start nothing more. So the
 *   execution had finished, and its result had been removed from the outbox, which takes an acknowledgement.
 * - A leader acknowledges a finish only after its entry is committed and applied. The node received that
 *   acknowledgement before it sent `leave`, so the resulting `close-session` follows the finish in every log in which
 *   it can be committed.
 * - So any server that sees the session closed by that entry has applied the finish, and the execution is not active.
 * This does not cover the node's earlier sessions, whose active executions are lost.
 */
export function abandonedFinish(
  state: State,
  {
    execution,
    session,
    node,
    present,
  }: {
    readonly execution: string;
    /** The session that the execution was assigned to. */
    readonly session: number;
    readonly node: NodeRow | undefined;
    /** Names of the nodes with an open session. */
    readonly present: ReadonlySet<string>;
  },
  nowMs: number,
): Finish | null {
  if (node?.isOpen === true) return null;
  if (node?.hasLeft === true && node.session === session) return refusedFinish(execution, 'node-gone', nowMs);
  const patienceMs = Math.max(RETURN_WAIT_MS, node?.outlivedMs ?? 0);
  const isLate = node === undefined || node.hasLeft || nowMs - (node.closedMs ?? 0) >= patienceMs;
  // The node may return: it has not been replaced, and giving up would not start a retry any sooner.
  if (!isLate && !present.has(node.name) && !isTriedAgain(state, execution)) return null;
  return lostFinish({ execution, startedAtMs: null }, 'the node was silent for too long', nowMs);
}
