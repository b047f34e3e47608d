/** Raises the feature level: the stored formats and behaviour that all servers of the cluster support. */
import type { Log } from '../base/telemetry.ts';
import type { Leader } from '../scheduler/leader/leader.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { isAtLevel } from '../scheduler/state/model/feature-level.ts';
import type { NodeRow } from '../scheduler/state/model/rows.ts';
import type { Sessions } from './sessions.ts';

export interface RaiseOptions {
  /** Returns the server ids, or null while a membership change is uncommitted. */
  readonly servers: () => readonly string[] | null;
  readonly state: State;
  readonly log: Pick<Log, 'info'>;
}

/** Proposes a higher feature level once every server's build supports it, and no server holds it. */
export function raiseLevel({ servers, state, log }: RaiseOptions, sessions: Sessions, leader: Leader): void {
  const rows = servers()?.map((server) => sessions.row(server)) ?? [];
  const common = commonLevel(rows, (row) => sessions.isPresent(row) && sessions.isCurrent(row));
  if (common === null || isAtLevel(state, common.level)) return;
  const { level: featureLevel, version } = common;
  log.info('raising the feature level, which all servers support; they can no longer be downgraded', {
    featureLevel,
    version,
  });
  leader.propose({ type: 'raise-level', nowMs: leader.nowMs, ...common });
}

interface CommonLevel {
  readonly level: number;
  /** The version of a server that supports no higher level. */
  readonly version: string;
}

/**
 * Returns the highest feature level that all servers support. Returns null while any server is unregistered or
 * unreachable, because it may come back with an older build.
 */
function commonLevel(
  servers: readonly (NodeRow | undefined)[],
  isPresent: (row: NodeRow) => boolean,
): CommonLevel | null {
  let lowest: CommonLevel | null = null;
  for (const row of servers) {
    if (row === undefined || !isPresent(row)) return null;
    const { knownLevel: level = 1, version } = row;
    if (lowest === null || level < lowest.level) lowest = { level, version };
  }
  return lowest;
}
