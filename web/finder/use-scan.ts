/** Follows the steps of a scan until it is complete, has enough matches, fails, or is stopped. */
import { useEffect, useState } from 'react';
import { fetchJson, query } from '../api/client.ts';
import type { Selector } from './selector.ts';

interface Step {
  readonly next: string | null;
  readonly items?: readonly unknown[];
}

export interface Scan<Found> {
  readonly found: Found | undefined;
  readonly error: unknown;
  readonly isRunning: boolean;
  readonly steps: number;
  readonly stop: () => void;
  readonly resume: () => void;
}

interface ScanOptions<Found> {
  /** Must keep its identity between renders. */
  readonly join: (earlier: Found | undefined, step: Found) => Found;
  /** Stops after this many more items. Without it, the scan runs to its end. */
  readonly pageSize?: number;
  /** Stops after this many requests, until the scan is resumed. */
  readonly stepsMax?: number;
  /** Sends no requests while true, although the scan counts as running. */
  readonly isDeferred?: boolean;
}

/** The fields must not change. This bypasses the query cache, whose refetches would repeat the whole scan. */
export function useScan<Found extends Step>(
  route: string,
  fields: Selector,
  { join, pageSize, stepsMax = Number.POSITIVE_INFINITY, isDeferred = false }: ScanOptions<Found>,
): Scan<Found> {
  const [{ found, steps }, setState] = useState<{ readonly found?: Found; readonly steps: number }>({ steps: 0 });
  const [error, setError] = useState<unknown>(null);
  const more = pageSize ?? Number.POSITIVE_INFINITY;
  const [wanted, setWanted] = useState(more);
  const [isResumed, setIsResumed] = useState(false);
  const items = found?.items?.length ?? 0;
  const isRunning = error === null && found?.next !== null && items < wanted && (isResumed || steps < stepsMax);
  const path =
    isRunning && !isDeferred
      ? `${route}${query({ ...fields, limit: pageSize && wanted - items, cursor: found?.next })}`
      : null;
  useEffect(() => {
    if (path === null) return;
    const request = new AbortController();
    const { signal } = request;
    fetchJson<Found>(path, { signal }).then(
      ({ body }) => signal.aborted || setState((earlier) => ({ found: join(earlier.found, body), steps: steps + 1 })),
      (failure: unknown) => signal.aborted || setError(failure),
    );
    return () => request.abort();
  }, [path, join, steps]);
  const resume = (): void => {
    setError(null);
    setIsResumed(true);
    setWanted(items + more);
  };
  return { found, error, isRunning, steps, stop: () => setWanted(0), resume };
}
