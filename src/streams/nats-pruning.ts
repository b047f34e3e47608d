/**
 * From version 2.15.4, NATS prunes a work queue when it restarts: it removes every message that the consumer has passed and
 * that its current filter selects. After a filter was widened, those include the messages of a range. NATS leaves no trace
 * of this, so a range counts as pruned if no such message is left. It may also never have had one.
 */
import type { StreamConfig } from '@nats-io/jetstream';
import { canRun, mapRanges } from '../jobs/runs/stream-ledger.ts';
import { remainderOf, type StreamRange } from '../jobs/runs/stream-ranges.ts';
import type { NatsStream } from './nats-requests.ts';
import type { StreamFeed } from './stream-feed.ts';

/**
 * Messages that have run from a range stay stored, so an older one also rules out pruning. That does not hold for a
 * replicated stream, which NATS also prunes periodically, starting where it last stopped.
 */
export async function mayBePruned(
  stream: NatsStream,
  { num_replicas: replicas }: Pick<StreamConfig, 'num_replicas'>,
  { first, last }: StreamRange,
  filter: readonly string[],
): Promise<boolean> {
  if (!stream.prunesWorkQueues) return false;
  const oldest = await stream.next(replicas > 1 ? first : 1, filter);
  return oldest === undefined || oldest.seq > last;
}

/** Call before the filter changes. Afterwards, the messages of newly selected subjects would hide a pruning. */
export async function recordPruned(stream: NatsStream, config: StreamConfig, feed: StreamFeed): Promise<void> {
  const { progress } = feed;
  if (progress === undefined || config.retention !== 'workqueue') return;
  const { ledger } = progress;
  const { subjects } = ledger.source;
  const pruned = new Set<StreamRange>();
  for (const range of ledger.ranges) {
    const isAtRisk = range.except.length > 0 && range.state !== 'dismissed' && canRun(ledger, range);
    if (isAtRisk && (await mayBePruned(stream, config, range, subjects))) pruned.add(range);
  }
  if (pruned.size === 0) return;
  const split = (range: StreamRange): readonly StreamRange[] => [
    { ...range, subjects, state: 'gone' },
    ...remainderOf(range, subjects).map((rest) => ({ ...rest, state: range.state })),
  ];
  await feed.write({ ...progress, ledger: mapRanges(ledger, (range) => (pruned.has(range) ? split(range) : range)) });
}
