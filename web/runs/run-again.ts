/** Retries a run that has its own input, and otherwise starts a new run of its job. */
import { type UseMutationResult, useMutation } from '@tanstack/react-query';
import type { RetriedFailures } from '../../src/api/failures/schemas.ts';
import type { Run, WholeRun } from '../../src/api/runs/schemas.ts';
import { isProblem } from '../../src/jobs/run.ts';
import { ApiError, encodeSegment, fetchJson, query } from '../api/client.ts';
import { useOriginError } from '../api/origin-check.ts';
import { client, type Started } from '../api/queries.ts';

interface Original {
  readonly job: string;
  /** Null for a missed time that had no run. */
  readonly run: string | null;
}

export function runPath(job: string, id: string): string {
  return `/jobs/${encodeSegment(job)}/runs/${encodeSegment(id)}`;
}

export function isFailure({ state }: Pick<Run, 'state'>): boolean {
  return isProblem(state);
}

/** Whether a plain run of the job would differ from this run, which therefore has to be retried. */
export function hasOwnInput(run: WholeRun): boolean {
  const { given, type, concurrency_key: concurrencyKey, workflow, cause } = run;
  // A plain run would have neither the workflow run's logical time and inputs nor the parents' results.
  const isStep = Boolean(workflow) && (cause === 'parent' || isFailure(run));
  return (given ?? type ?? concurrencyKey) !== undefined || isStep;
}

/** Resolves to the ID of the new run. */
export function useRunAgain(): UseMutationResult<string, Error, Original> & { readonly isDisabled: boolean } {
  const isCrossOrigin = useOriginError() !== undefined;
  const mutation = useMutation({ mutationFn: runAgain, onSettled: () => void client.invalidateQueries() });
  return { ...mutation, isDisabled: mutation.isPending || isCrossOrigin };
}

/** Fails if the original cannot be read, rather than start a run without its payload. */
async function runAgain({ job, run }: Original): Promise<string> {
  const original = run === null ? undefined : (await fetchJson<WholeRun>(`/v1/runs/${encodeSegment(run)}`)).body;
  if (original === undefined || !hasOwnInput(original)) {
    const { body } = await fetchJson<Started>(`/v1/jobs/${encodeSegment(job)}/run?wait=false`, { method: 'POST' });
    return body.run?.id ?? '';
  }
  const path = `/v1/queues/${encodeSegment(job)}/failures/retry${query({ run })}`;
  const { body } = await fetchJson<RetriedFailures>(path, { method: 'POST' });
  if (body.run !== undefined) return body.run;
  const reason = body.problem?.detail ?? body.skipped_because ?? 'it has already been retried or discarded';
  throw new ApiError(409, `The run was not retried: ${reason}`);
}
