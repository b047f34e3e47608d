/** Lists running attempts, longest-running first, and queued runs. */

import { useMemo } from 'react';
import { Link } from 'wouter';
import type { Execution, ListedRun } from '../../src/api/runs/schemas.ts';
import type { Failure } from '../api/api-types.ts';
import { encodeSegment, query } from '../api/client.ts';
import { FAST_POLL_MS, type Page, useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { StatusLabel } from '../components/status-icon.tsx';
import { waitReasonOf } from '../format/status.ts';
import { LONG_WAIT_MS } from '../format/text.ts';
import { duration, useNow, useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';

const SHOWN_MAX = 8;

export function RunningCard() {
  const nowMs = useNow();
  const zone = useZone();
  const busy = useApi<readonly Execution[]>('/v1/busy', FAST_POLL_MS).data;
  const [running, hold] = useFrozenOnHover(busy?.body ?? []);
  const { items: pending = [], next = null } = usePending() ?? {};
  /** The oldest queued run of each job. */
  const waiting = new Map(pending.map((run) => [run.job, run]));
  const waits = pending.length === 0 ? '' : `, ${pending.length}${next === null ? '' : '+'} queued`;
  return (
    <Card title="Running" note={`${running.length}${waits}`} hold={hold}>
      {running.length === 0 && <p className="soft">Nothing is running.</p>}
      {running.length > 0 && (
        <table>
          <tbody>
            {running.slice(0, SHOWN_MAX).map(({ id, run, job_name: job, node_name: node, started_at: startedAt }) => (
              <tr key={id}>
                <td className="key">
                  <Link href={`/jobs/${encodeSegment(job)}/runs/${encodeSegment(run)}`}>
                    <StatusLabel kind="run">{displayNameOf(job)}</StatusLabel>
                  </Link>
                </td>
                <td className="soft">{node}</td>
                <td className="num soft">
                  {duration(Math.max(1, Math.floor((nowMs - Date.parse(startedAt)) / 1_000)) * 1_000)}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {running.length > SHOWN_MAX && <p className="soft">and {running.length - SHOWN_MAX} more</p>}
      {[...waiting.values()].slice(0, SHOWN_MAX).map(({ id, job, ...run }) => (
        <p key={id} className="soft">
          <Link href={`/jobs/${encodeSegment(job)}/runs/${encodeSegment(id)}`}>{displayNameOf(job)}</Link> is waiting{' '}
          {waitReasonOf(run, zone)}
        </p>
      ))}
    </Card>
  );
}

const RUNS_MAX = 500;
const CHECK_MS = 10_000;

/** Newest first. */
function usePending(): Page<ListedRun> | undefined {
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
