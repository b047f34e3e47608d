import type { Attention, AttentionItem } from '../../src/api/problems/schemas.ts';
import { query } from '../api/client.ts';
import { QUEUE_POLL_MS, useApi } from '../api/queries.ts';

/** The most urgent problem of each job, or of `job`. Empty on an older server. */
export function useProblems(job?: string): ReadonlyMap<string, AttentionItem> {
  const { items = [] } =
    useApi<Attention>(`/v1/attention${query({ job, limit: 1_000 })}`, QUEUE_POLL_MS).data?.body ?? {};
  return new Map(items.toReversed().map((item) => [item.job, item]));
}
