/** Proposes a new cluster's first commands. The leader accepts no client request until `genesis` is applied. */

import { encodeCommand } from '../state/model/command.ts';
import type { ClusterSettings } from '../state/model/settings.ts';
import type { Leader } from './leader.ts';
import { isAppended } from './proposals.ts';

export interface Genesis {
  readonly cluster: string;
  readonly settings: ClusterSettings;
  /** A level that every founding server supports, and this build's version. */
  readonly firstLevel: { readonly level: number; readonly version: string };
}

const PROPOSE_MS = 5_000;
const RETRY_MS = 100;

/**
 * The level must precede every other command in the log, since no server could apply one without it. It needs no timestamp, so
 * it does not wait for the clocks of a quorum. Retries until leadership changes.
 */
export function proposeFirstLevel(
  leader: Pick<Leader, 'askRaft' | 'after' | 'term'>,
  firstLevel: Genesis['firstLevel'],
  onAppended: () => void,
): void {
  const data = encodeCommand({ type: 'raise-level', nowMs: 0, ...firstLevel });
  leader.askRaft({ type: 'propose', data, term: leader.term, class: 'internal' }, PROPOSE_MS, (outcome) => {
    if (isAppended(outcome)) onAppended();
    else leader.after(RETRY_MS, () => proposeFirstLevel(leader, firstLevel, onAppended));
  });
}
