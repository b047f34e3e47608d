import type { Attention, AttentionItem } from '../../src/api/problems/schemas.ts';
import { query } from '../api/client.ts';
import { QUEUE_POLL_MS, useApi } from '../api/queries.ts';

/** The problems of all jobs, or of `job`. Undefined until they are known. */
export function useProblems(job?: string): readonly AttentionItem[] | undefined {
  return useApi<Attention>(`/v1/attention${query({ job, limit: 1_000 })}`, QUEUE_POLL_MS).data?.body.items;
}
