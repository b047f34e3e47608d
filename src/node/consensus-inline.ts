/** Runs the consensus side on the node's own thread. `consensus-thread.ts` runs it on a worker thread instead. */

import type { ActorRef } from '../actors/actor.ts';
import type { ActorSystem } from '../actors/system.ts';
import type { BackendMessage } from '../api/reads/change-feed.ts';
import type { Transport } from '../cluster/transport/transport.ts';
import type { NotifierRef } from '../messages/notifier-actor.ts';
import { startConsensus } from './consensus.ts';
import { type ConsensusHandle, type Platform, transferLeadership } from './platform.ts';
import type { Self, Timing } from './self.ts';
import type { Work } from './work.ts';

export async function startInlineConsensus(
  { disk, zones, probes }: Platform,
  parts: {
    readonly self: Self;
    readonly timing: Timing;
    readonly system: ActorSystem;
    readonly transport: Transport | null;
    readonly work: Work;
    readonly backend: ActorRef<BackendMessage>;
    readonly messenger: NotifierRef;
  },
): Promise<ConsensusHandle> {
  const { self, timing, system, transport, work, backend, messenger } = parts;
  const consensus = await startConsensus({
    self,
    timing,
    system,
    disk,
    zones,
    transport,
    executor: work.executor,
    backend,
    messenger,
    ...(probes === undefined ? {} : { probes }),
  });
  const { calls, scheduler, stateActor, state } = consensus;
  return {
    here: consensus,
    state,
    calls,
    scheduler,
    stateActor,
    reader: () => state.storage,
    follow: () => {},
    transfer: (timeoutMs) => transferLeadership(consensus.raft, timeoutMs),
    stop() {
      system.stopAll();
      return consensus.stop();
    },
  };
}
