/** Loads queued runs and finds the jobs whose runs have been queued for a long time. */
import { useMemo } from 'react';
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import type { Failure } from '../api/api-types.ts';
import { query } from '../api/client.ts';
import { type Page, useApi } from '../api/queries.ts';
import { LONG_WAIT_MS } from '../format/text.ts';
import { useNow } from '../format/time.ts';

const RUNS_MAX = 500;
const CHECK_MS = 10_000;

/** Newest first. */
export function usePending(): Page<ListedRun> | undefined {
  return useApi<Page<ListedRun>>(`/v1/runs${query({ state: 'pending', limit: RUNS_MAX })}`).data?.body;
}

/** Returns each job's oldest long-queued run, except for failing, paused and disabled jobs. */
export function useWaiting(failures: readonly Failure[]): readonly ListedRun[] {
  const runs = usePending()?.items;
  const nowMs = useNow(CHECK_MS);
  return useMemo(() => {
    const failing = new Set(failures.filter((failure) => failure.is_lasting).map(({ job }) => job));
    const oldest = new Map<string, ListedRun>();
    // Runs are listed newest first, so the oldest is set last.
    for (const run of runs ?? []) {
      const isLong = run.waiting_since !== null && nowMs - Date.parse(run.waiting_since) >= LONG_WAIT_MS;
      const isHeld = run.blocked_by === 'paused' || run.blocked_by === 'disabled';
      if (isLong && !failing.has(run.job) && !isHeld) oldest.set(run.job, run);
    }
    return [...oldest.values()];
  }, [failures, runs, nowMs]);
}
