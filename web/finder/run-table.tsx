/** The runs that match a selector. */

import type { ReactNode } from 'react';
import type { FoundRuns } from '../../src/api/selection/schemas.ts';
import { query } from '../api/client.ts';
import { FAST_POLL_MS, useApi } from '../api/queries.ts';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { count } from '../format/text.ts';
import { DroppedNote } from './dropped-note.tsx';
import { phasesOf } from './phase-counts.ts';
import { RunRows } from './run-rows.tsx';
import { ScanProgress } from './scan-progress.tsx';
import type { Selector } from './selector.ts';
import { useScan } from './use-scan.ts';

/** The run list has no error groups, misses some runs with a key, and would read every job to find a batch. */
const SCANNED_FIELDS = ['group', 'key', 'batch'];

const JOB_ORDER = 'The runs are listed job by job.';
const ACTIVE_ORDER = 'Long backlogs, runs behind a concurrency key and delayed runs come last.';
const ALL_ORDER = `Active runs come first, then the most recently finished. ${ACTIVE_ORDER}`;

const PER_PAGE = 50;
const ROWS_MAX = 1_000;

/** The selector must not change. */
export function RunTable({ selector }: { readonly selector: Selector }): ReactNode {
  const { route, fields, order } = sourceOf(selector);
  const scan = useScan(route, fields, { join, pageSize: PER_PAGE });
  // A list that takes a single request is cheap enough to keep up to date.
  const isLive = scan.steps === 1 && isFull(scan.found);
  const live = useApi<FoundRuns>(isLive ? `${route}${query({ ...fields, limit: PER_PAGE })}` : null, FAST_POLL_MS);
  const found = isLive && live.isFetchedAfterMount && isFull(live.data?.body) ? live.data?.body : scan.found;
  const [runs, hold] = useFrozenOnHover(found?.items ?? [], String(scan.steps));
  return (
    <section className="card" aria-label="Runs" {...hold}>
      <DroppedNote dropped={found?.dropped_runs} />
      <RunRows items={runs.map((run) => ({ run }))} />
      {order !== undefined && runs.length > 1 && <p className="soft run-order">{order}</p>}
      {scan.isRunning || scan.error !== null || !isFull(found) ? (
        <ScanProgress
          scan={scan}
          text={
            found &&
            `${count(runs.length, 'match', 'matches')}${found.scanned ? ` in ${count(found.scanned, 'run')}` : ''}`
          }
        />
      ) : runs.length === 0 ? (
        <p className="soft none">{Object.keys(selector).length > 0 ? 'No matching runs' : 'No runs yet'}</p>
      ) : found?.next === null ? null : runs.length < ROWS_MAX && scan.found?.next !== null ? (
        <button type="button" className="older" onClick={scan.resume}>
          Show more
        </button>
      ) : (
        <p className="soft">More runs match. Add a filter to see them.</p>
      )}
    </section>
  );
}

/** A scan goes job by job, so one job can fill the page. The run list is ordered by time across jobs. */
function sourceOf(selector: Selector): { readonly route: string; readonly fields: Selector; readonly order?: string } {
  if (SCANNED_FIELDS.some((field) => field in selector))
    return { route: '/v1/runs/find', fields: selector, ...(!('job' in selector) && { order: JOB_ORDER }) };
  const phases = phasesOf(selector['phase'] ?? '');
  const isMixed = phases.includes('waiting') && phases.includes('delayed');
  const order = phases.includes('succeeded') ? ALL_ORDER : ACTIVE_ORDER;
  return { route: '/v1/runs', fields: { ...selector, view: 'activity' }, ...(isMixed && { order }) };
}

function isFull(found: FoundRuns | undefined): boolean {
  return found !== undefined && (found.next === null || found.items.length >= PER_PAGE);
}

function join(earlier: FoundRuns | undefined, step: FoundRuns): FoundRuns {
  // A run that finishes during the scan can be found twice.
  const runs = new Map([...(earlier?.items ?? []), ...step.items].map((run) => [run.id, run]));
  return { ...earlier, ...step, items: [...runs.values()], scanned: (earlier?.scanned ?? 0) + (step.scanned ?? 0) };
}
