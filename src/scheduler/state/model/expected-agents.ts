/** Tells the loss of an agent from a planned absence. */
import { keys } from './row-keys.ts';
import type { NodeRow } from './rows.ts';
import type { RowLookup } from './state-row.ts';

/** Whether the node is an agent that should be running. The end of an ephemeral agent is a scale-in, however abrupt. */
export function isExpectedAgent(rows: RowLookup, row: NodeRow): boolean {
  const { node, isServer, via, hasLeft, isDrained, isRetired, revokedMs } = row;
  if (isServer || via !== undefined || hasLeft || isDrained || isRetired || revokedMs !== undefined) return false;
  return rows.get(keys.agent(node))?.maxOfflineMs === undefined;
}
