/** Retries or discards one kept failure. */
import { type UseMutationResult, useMutation } from '@tanstack/react-query';
import type { DiscardedFailures, RetriedFailures } from '../../src/api/failures/schemas.ts';
import { ApiError, encodeSegment, fetchJson, selection } from '../api/client.ts';
import { useOriginError } from '../api/origin-check.ts';
import { client } from '../api/queries.ts';
import { showToast } from '../components/toast.ts';
import { count } from '../format/text.ts';

interface FailureAction {
  readonly verb: 'retry' | 'discard';
  readonly run: string;
}

export function useFailureActions(
  job: string,
): UseMutationResult<number, Error, FailureAction> & { readonly isDisabled: boolean } {
  const isCrossOrigin = useOriginError() !== undefined;
  const mutation = useMutation({
    mutationFn: (action: FailureAction) => settleFailure(job, action),
    // The user may have left the page by then.
    onSuccess: (runs, { verb }) =>
      showToast(`${verb === 'retry' ? 'Retried' : 'Discarded'} ${count(runs, 'failed run')}.`),
    onSettled: () => client.invalidateQueries(),
  });
  return { ...mutation, isDisabled: mutation.isPending || isCrossOrigin };
}

/** Resolves to the number of changed runs. */
export async function settleFailure(job: string, { verb, run }: FailureAction): Promise<number> {
  const path = `/v1/queues/${encodeSegment(job)}/failures/${verb}${selection({ run })}`;
  const { body } = await fetchJson<RetriedFailures | DiscardedFailures>(path, { method: 'POST' });
  const refusal = body.problem?.detail ?? ('retried' in body ? body.skipped_because : undefined);
  if (refusal !== undefined) throw new ApiError(409, refusal);
  return 'retried' in body ? body.retried : body.discarded;
}
