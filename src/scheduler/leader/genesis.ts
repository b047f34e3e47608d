/** Proposes a new cluster's first commands. The leader accepts no client request until `genesis` is applied. */

import type { AskOutcome } from '../../actors/actor.ts';
import type { RaftAnswer } from '../../raft/model/raft-protocol.ts';
import type { ClusterSettings } from '../state/model/settings.ts';
import type { Leader } from './leader.ts';
import { isAppended } from './proposals.ts';

export interface Genesis {
  readonly cluster: string;
  readonly settings: ClusterSettings;
  /** A level that every founding server supports, and this build's version. */
  readonly firstLevel: { readonly level: number; readonly version: string };
}

/** The level precedes `genesis` in the log, as an entry of its own, at which a build that is too old stops. */
export function proposeGenesis(
  leader: Pick<Leader, 'propose' | 'nowMs'>,
  { cluster, settings, firstLevel }: Genesis,
  currentLevel: number,
  onRejected: () => void,
): void {
  const ifAppended = (next: () => void) => (outcome: AskOutcome<RaftAnswer>) =>
    isAppended(outcome) ? next() : onRejected();
  const create = (): void =>
    leader.propose(
      { type: 'genesis', nowMs: leader.nowMs, cluster, settings },
      ifAppended(() => {}),
    );
  if (currentLevel >= firstLevel.level) return create();
  leader.propose({ type: 'raise-level', nowMs: leader.nowMs, ...firstLevel }, ifAppended(create));
}
