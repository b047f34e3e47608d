/**
 * Detects whether the server rejects this UI as cross-origin, which happens if a proxy hides the original host name.
 */
import { useQuery } from '@tanstack/react-query';
import { ApiError, fetchJson } from './client.ts';

/** Checking this job writes nothing, but the browser sends `Origin` as it does with every write. */
const PROBE_JOB = { name: 'check', schedule: '@manually', command: 'true', targets: 1 };

/** Returns the reason why the server rejects writes from this origin, or undefined if it accepts them. */
export function useOriginError(): string | undefined {
  const { data } = useQuery({
    queryKey: ['foreign'],
    staleTime: Number.POSITIVE_INFINITY,
    queryFn: ({ signal }) => checkOrigin(signal),
  });
  return data ?? undefined;
}

/** Returns the rejection as data, so that it is cached and stays visible during a refetch. */
async function checkOrigin(signal: AbortSignal): Promise<string | null> {
  try {
    await fetchJson('/v1/check', { method: 'POST', body: PROBE_JOB, signal });
    return null;
  } catch (error) {
    // The token may be scoped to other jobs.
    if (error instanceof ApiError && error.code === 'forbidden') return null;
    if (error instanceof ApiError && error.status === 403) return error.message;
    throw error;
  }
}
