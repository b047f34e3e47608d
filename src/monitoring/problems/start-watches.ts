/** Runs the watches for the cluster's own problems. They notify only while a rule asks for them. */
import type { Clock } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import { CLUSTER_EVENT_NAMES } from '../../jobs/problems/cluster-events.ts';
import { clusterRecipients, type Rules } from '../../messages/routing.ts';
import { startRounds } from '../rounds.ts';

interface WatchesOptions {
  readonly watches: readonly { round(): Promise<void>; roundWithoutSubscriber(): Promise<void> }[];
  readonly rules: () => Rules;
  /** Brings the stored receivers in `rules` up to date. */
  readonly loadReceivers: () => Promise<void>;
  readonly clock: Clock;
  readonly log: Pick<Log, 'debug'>;
}

export const ROUND_MS = 10_000;

/** Returns a function that stops them. */
export function startWatches({ watches, rules, loadReceivers, clock, log }: WatchesOptions): () => void {
  const isWanted = (): boolean =>
    [...CLUSTER_EVENT_NAMES, 'incident' as const].some((event) => clusterRecipients(rules(), event).length > 0);
  const round = async (): Promise<void> => {
    const loading = loadReceivers();
    // An unreadable state must not hold up a report, but unread receivers must not lose their problems.
    if (isWanted()) loading.catch(() => {});
    else await loading;
    if (!isWanted()) {
      for (const watch of watches) await watch.roundWithoutSubscriber();
      return;
    }
    for (const watch of watches) await watch.round();
  };
  const logged = (error: unknown): void => log.debug('the cluster could not be checked', { error: messageOf(error) });
  return startRounds({ clock, round: () => round().catch(logged), intervalMs: () => ROUND_MS });
}
