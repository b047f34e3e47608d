/** Queries about a node's leader, session and state, for the checks of a healthy cluster. */

import type { State } from '../../../src/scheduler/state/core/state.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { check } from '../checks/violation.ts';
import type { SimNode } from './sim-node.ts';
import type { World } from './world.ts';

export function followsLeader({ leader }: World, server: SimNode): boolean {
  const progress = server.running?.progress();
  const term = leader?.running?.progress()?.term;
  return progress != null && leader !== undefined && progress.leader === leader.id && progress.term === term;
}

export function hasSession({ leader }: World, node: SimNode): boolean {
  if (leader === undefined) return false;
  const row = stateOf(leader).get(keys.node(node.id));
  return row?.isOpen === true && row.boot === node.running?.self.boot;
}

/** The state of a running server. */
export function stateOf(node: SimNode): State {
  const state = node.running?.consensus?.state;
  check(state != null, () => `${node.name} has no state`);
  return state;
}

/** Returns null if the server has no state yet, or its disk may be closed or lost. */
export function readableState(node: SimNode): State | null {
  return node.isStopping || node.isExitExpected ? null : (node.running?.consensus?.state ?? null);
}
