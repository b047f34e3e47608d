/** Webhook deliveries that started no run. A job keeps one record for each reason and event, with a count. */
import type { ErrorCode } from '../../base/errors.ts';

/** Unauthenticated senders can cause only a few different records, so they cannot push out all the others. */
const RECORDS_MAX = 10;
/** A record is shown, and its count continues, until this long after its newest delivery. */
const SHOWN_MS = 7 * 86_400_000;

export interface RefusedDelivery {
  /** `ignored`: the delivery was acknowledged, but the job does not run for its event. */
  readonly reason: ErrorCode | 'ignored';
  /** Only for an authenticated delivery. */
  readonly event?: string;
  readonly count: number;
  readonly firstMs: number;
  /** Like the fields below, that of the newest delivery. */
  readonly lastMs: number;
  readonly message: string;
  readonly address?: string;
}

/** Returns the records with `added` counted in, newest first. */
export function withRefusedDelivery(
  records: readonly RefusedDelivery[],
  added: RefusedDelivery,
): readonly RefusedDelivery[] {
  const recent = recentDeliveries(records, added.lastMs);
  const same = recent.find(({ reason, event }) => reason === added.reason && event === added.event);
  const merged =
    same === undefined
      ? added
      : {
          ...(same.lastMs > added.lastMs ? same : added),
          count: same.count + added.count,
          firstMs: Math.min(same.firstMs, added.firstMs),
        };
  const others = recent.filter((record) => record !== same);
  const newer = others.filter(({ lastMs }) => lastMs > merged.lastMs);
  return [...newer, merged, ...others.slice(newer.length)].slice(0, RECORDS_MAX);
}

export function recentDeliveries(records: readonly RefusedDelivery[], nowMs: number): readonly RefusedDelivery[] {
  return records.filter(({ lastMs }) => lastMs > nowMs - SHOWN_MS);
}
