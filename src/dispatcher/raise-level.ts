/** Raises the feature level: the stored formats and behaviour that all servers of the cluster support. */
import { isRestoring } from '../scheduler/state/cluster/restore.ts';
import type { Log } from '../base/telemetry.ts';
import { isAppended } from '../scheduler/leader/client-requests.ts';
import type { Leader } from '../scheduler/leader/leader.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { isAtLevel, KNOWN_LEVEL, SWITCH_LEVEL } from '../scheduler/state/model/feature-level.ts';
import type { NodeRow } from '../scheduler/state/model/rows.ts';
import type { Sessions } from './sessions.ts';

export interface RaiseOptions {
  /** Returns the server ids, or null while a membership change is uncommitted. */
  readonly servers: () => readonly string[] | null;
  readonly state: State;
  readonly log: Pick<Log, 'info'>;
}

/** Proposes a higher feature level once every server's build supports it. */
export function raiseLevel({ servers, state, log }: RaiseOptions, sessions: Sessions, leader: Leader): void {
  const rows = servers()?.map((server) => sessions.row(server)) ?? [];
  const common = commonLevel(rows, (row) => sessions.isPresent(row));
  if (common === null || common.level > KNOWN_LEVEL || isAtLevel(state, common.level)) return;
  const { level: featureLevel, version } = common;
  log.info('raising the feature level, which all servers support; they can no longer be downgraded', {
    featureLevel,
    version,
  });
  const { nowMs, sinceMs } = leader;
  leader.propose({ type: 'raise-level', nowMs, ...common, sinceMs }, (outcome) => {
    if (isAppended(outcome) && common.level >= 7) sessions.levelRaised(leader.cache.roster.rows);
  });
}

/** Proposes the switch entry once every server is ready to convert its state. */
export function proposeSwitch({ servers, state, log }: RaiseOptions, sessions: Sessions, leader: Leader): void {
  if (state.knownLevel < SWITCH_LEVEL || state.halted !== null || isRestoring(state) || !leader.hasIndexedOldWaits)
    return;
  const all = servers() ?? [];
  const version = sessions.row(all[0] ?? '')?.version;
  if (version === undefined || !all.every((server) => sessions.switchStageOf(server) === 'prepared')) return;
  log.info('raising the feature level, which all servers support; they can no longer be downgraded', {
    featureLevel: SWITCH_LEVEL,
    version,
  });
  leader.propose({ type: 'raise-level', nowMs: leader.nowMs, level: SWITCH_LEVEL, version, sinceMs: leader.sinceMs });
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
