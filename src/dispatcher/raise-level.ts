import type { Log } from '../base/telemetry.ts';
import { isAppended } from '../scheduler/leader/calls.ts';
import type { Leader } from '../scheduler/leader/leader.ts';
import { isAtLevel } from '../scheduler/state/feature-level.ts';
import type { NodeRow } from '../scheduler/state/rows.ts';
import type { State } from '../scheduler/state/state.ts';
import type { Sessions } from './sessions.ts';

export interface RaiseOptions {
  /** nodeIds; null while a change of them is not committed. */
  readonly servers: () => readonly string[] | null;
  readonly state: State;
  readonly log: Pick<Log, 'info'>;
}

/** Proposes a higher feature level once every server runs a build that knows more than the cluster does. */
export function raiseLevel({ servers, state, log }: RaiseOptions, sessions: Sessions, leader: Leader): void {
  const rows = servers()?.map((server) => sessions.row(server)) ?? [];
  const common = commonLevel(rows, (row) => sessions.isPresent(row));
  if (common === null || isAtLevel(state, common.level)) return;
  const { level: featureLevel, version } = common;
  log.info('the feature level rises, since all servers know it: none can go back to an older build', {
    featureLevel,
    version,
  });
  const { nowMs, sinceMs } = leader;
  leader.propose({ type: 'raise-level', nowMs, ...common, sinceMs }, (outcome) => {
    if (isAppended(outcome) && common.level >= 7) sessions.levelRaised(leader.picture.roster.rows);
  });
}

interface CommonLevel {
  readonly level: number;
  /** Of a server that knows no higher one. */
  readonly version: string;
}

/**
 * The highest feature level that all servers know. Null while one of them has not said what it knows or is not heard: it may be
 * coming back with an older build.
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
