/**
 * Ids and fencing tokens are the log index plus an offset. They must not repeat even if two clusters start from the
 * same backup, data directory or disk image, so the offset grows whenever the cluster may be continuing from a copy:
 *
 *   restore or recovery   ids continue at the current time in ms, times `IDS_PER_MS`
 *   new leader            one id is skipped per ms since the last entry: the directories may be restored copies,
 *                         and the cluster that last used them wrote fewer entries than that
 *
 * Fencing tokens thus fit in 32 bits until the cluster's downtime totals 24 days.
 */
import type { MetaRow } from '../model/rows.ts';

type Indexed = Pick<MetaRow, 'appliedIndex' | 'indexOffset'>;

/** Skips the ids that the lost cluster used after the backup was made. */
export const INDEX_GAP = 1_000_000_000;
/** Exceeds any cluster's id rate. The ids fit in a uid and in a safe integer until the year 2500. */
const IDS_PER_MS = 16;

export function idIndex({ appliedIndex, indexOffset = 0 }: Indexed): number {
  return appliedIndex + indexOffset;
}

/** Returns an offset beyond every id that any cluster can have used up to `nowMs`. */
export function offsetForNow({ appliedIndex, indexOffset = 0 }: Indexed, nowMs: number): number {
  return Math.max(indexOffset, nowMs * IDS_PER_MS - appliedIndex);
}

/** Returns the meta changes for a leader's first command. `sinceMs` is the cluster time when it took office. */
export function newLeaderMeta(meta: MetaRow, { term, loggedMs }: { term: number; loggedMs: number }): Partial<MetaRow> {
  if (meta.ledTerm === term) return {};
  // A new cluster has no ids yet.
  const downtimeMs = meta.loggedMs === 0 ? 0 : loggedMs - meta.loggedMs;
  return { ledTerm: term, indexOffset: (meta.indexOffset ?? 0) + downtimeMs };
}
