/** Runs Raft, the state machine and the scheduler on the main thread. Compare `consensus-thread.ts`. */

import { type ConsensusOptions, startConsensus } from './consensus.ts';
import { type ConsensusHandle, type Platform, transferLeadership } from './platform.ts';
import type { Work } from './work.ts';

type SharedParts = 'self' | 'timing' | 'minFreeBytes' | 'system' | 'transport' | 'backend' | 'messenger';

export async function startInlineConsensus(
  { disk, zones, probes, secretBox }: Platform,
  { work, ...parts }: Pick<ConsensusOptions, SharedParts> & { readonly work: Work },
): Promise<ConsensusHandle> {
  const hooks = probes === undefined ? {} : { probes };
  const consensus = await startConsensus({ ...parts, disk, zones, secretBox, executor: work.executor, ...hooks });
  const { calls, damage, scheduler, stateActor, state } = consensus;
  return {
    here: consensus,
    state,
    calls,
    damage,
    raft: consensus.raft,
    scheduler,
    stateActor,
    reader: () => state.storage,
    follow: () => {},
    transfer: (timeoutMs) => transferLeadership(consensus.raft, timeoutMs),
    stop() {
      parts.system.stopAll();
      return consensus.stop();
    },
  };
}
