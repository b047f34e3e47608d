/** Retries or discards kept failures, in requests that are short enough for proxies. */
import { type UseMutationResult, useMutation } from '@tanstack/react-query';
import type { DiscardedFailures, RetriedFailures } from '../../src/api/failures/schemas.ts';
import { ApiError, encodeSegment, fetchJson, selection } from '../api/client.ts';
import { useOriginError } from '../api/origin-check.ts';
import { client } from '../api/queries.ts';
import { showToast } from '../components/toast.ts';
import { count } from '../format/text.ts';

export interface FailureAction {
  readonly verb: 'retry' | 'discard';
  /** Query fields that select the failures. */
  readonly filter: Readonly<Record<string, string>>;
}

export function useFailureActions(
  job: string,
): UseMutationResult<string, Error, FailureAction> & { readonly isDisabled: boolean } {
  const isCrossOrigin = useOriginError() !== undefined;
  const mutation = useMutation({
    mutationFn: (action: FailureAction) => perform(job, action),
    // The user may have left the page by then.
    onSuccess: (text) => showToast(text),
    onSettled: () => client.invalidateQueries(),
  });
  return { ...mutation, isDisabled: mutation.isPending || isCrossOrigin };
}

/** Resolves to a sentence with the result. Throws if some of the selected failures were left. */
async function perform(job: string, { verb, filter }: FailureAction): Promise<string> {
  let [done, skipped] = [0, 0];
  let because: string | undefined;
  let cursor: string | null = null;
  const summary = (): string => `${verb === 'retry' ? 'Retried' : 'Discarded'} ${count(done, 'failed run')}.`;
  do {
    const path: string = `/v1/queues/${encodeSegment(job)}/failures/${verb}${selection({ ...filter, timeout: '15s', cursor })}`;
    const { body } = await fetchJson<RetriedFailures | DiscardedFailures>(path, { method: 'POST' });
    if ('retried' in body) {
      done += body.retried;
      skipped += body.skipped;
      because ??= body.skipped_because;
    } else done += body.discarded;
    if (body.problem !== undefined) throw new ApiError(409, `${summary()} Stopped early: ${body.problem.detail}`);
    cursor = body.next;
  } while (cursor !== null);
  if (skipped > 0) throw new ApiError(409, `${summary()} Skipped ${count(skipped, 'run')}: ${because}`);
  return summary();
}
