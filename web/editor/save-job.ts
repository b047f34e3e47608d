/** Saves a job with optimistic concurrency control. */
import { useMutation } from '@tanstack/react-query';
import type { Job } from '../../src/api/job-schemas.ts';
import { ApiError, encodeSegment, fetchJson, fetchResponse } from '../api/client.ts';
import { client } from '../api/queries.ts';
import { parseExactly } from '../format/exact-json.ts';
import { type Document, definitionOf, writeDraft } from '../format/job-document.ts';
import type { BaseVersion } from './draft-store.ts';

interface Saving {
  readonly document: Document;
  readonly base: BaseVersion;
}

/** Resolves to the saved job or, on a conflict, to the stored version, whose index is null if the job was deleted. */
export function useSaveJob() {
  return useMutation({
    mutationFn: async ({ document, base }: Saving) => {
      const headers = conditionOf(document, base);
      try {
        return {
          type: 'saved',
          ...(await fetchJson<Job>('/v1/jobs', { method: 'POST', body: writeDraft(document), headers })),
        } as const;
      } catch (error) {
        if (!(error instanceof ApiError) || error.status !== 412) throw error;
        return { type: 'changed', stored: await readJob(String(document['name'])) } as const;
      }
    },
    onSettled: () => void client.invalidateQueries(),
  });
}

/** Changing the name creates a new job. */
export function isNewJob(document: Document, { document: before, index }: BaseVersion): boolean {
  return index === null || document['name'] !== before['name'];
}

function conditionOf(document: Document, base: BaseVersion): Readonly<Record<string, string>> {
  return isNewJob(document, base) ? { 'If-None-Match': '*' } : { 'If-Match': `"${base.index}"` };
}

/** Preserves the exact text of numbers. */
export async function readJob(name: string, signal?: AbortSignal): Promise<BaseVersion> {
  try {
    const response = await fetchResponse(`/v1/jobs/${encodeSegment(name)}`, signal === undefined ? {} : { signal });
    const job = parseExactly(await response.text()) as Document;
    return { document: definitionOf(job), index: Number(job['modified_index']) };
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return { document: {}, index: null };
    throw error;
  }
}
