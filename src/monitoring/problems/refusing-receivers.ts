/** Finds the receivers that refuse everything. Any server can send a test or have been the leader, so all are asked. */
import type { ReceiverOutcome } from '../../messages/receiver-outcomes.ts';
import type { Episode } from '../../scheduler/state/model/notification-rows.ts';
import { findEpisode } from '../../scheduler/state/notifications/cluster-problems.ts';

export interface ReceiverFacts {
  readonly refusing: readonly ReceiverOutcome[];
  /** Only a delivery or the receiver's removal ends its problem: a new leader may not have tried yet. */
  readonly hasRecovered: (name: string) => boolean;
}

interface Circumstances {
  readonly nowMs: number;
  readonly episodes: readonly Episode[];
  readonly hasReceiver: (name: string) => boolean;
}

const REFUSING_MS = 30_000;

export function judgeReceivers(
  reported: readonly ReceiverOutcome[],
  { nowMs, episodes, hasReceiver }: Circumstances,
): ReceiverFacts {
  const latest = new Map<string, ReceiverOutcome>();
  const acceptedMs = new Map<string, number>();
  for (const outcome of reported
    .filter((one) => hasReceiver(one?.name))
    .sort((left, right) => left.atMs - right.atMs)) {
    latest.set(outcome.name, outcome);
    if (outcome.failingSinceMs === undefined) acceptedMs.set(outcome.name, outcome.atMs);
  }
  const isRefusing = ({ name, atMs, failingSinceMs, isFinal }: ReceiverOutcome): boolean =>
    failingSinceMs !== undefined &&
    (isFinal ? nowMs : atMs) - Math.max(failingSinceMs, acceptedMs.get(name) ?? 0) >= REFUSING_MS;
  return {
    refusing: [...latest.values()].filter(isRefusing),
    hasRecovered(name) {
      const outcome = latest.get(name);
      if (outcome === undefined) return !hasReceiver(name);
      const reportedMs = findEpisode(episodes, { kind: 'refusing-receiver', subject: name })?.problem.sinceMs ?? 0;
      // A success from before the refusals proves nothing.
      return outcome.failingSinceMs === undefined && outcome.atMs > reportedMs - REFUSING_MS;
    },
  };
}
