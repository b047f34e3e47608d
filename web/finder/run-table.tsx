/** The runs that match a selector. */

import type { ReactNode } from 'react';
import type { FoundRuns } from '../../src/api/selection/schemas.ts';
import { query } from '../api/client.ts';
import { FAST_POLL_MS, useApi } from '../api/queries.ts';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { count } from '../format/text.ts';
import { DroppedNote } from './dropped-note.tsx';
import { RunRows } from './run-rows.tsx';
import { ScanProgress } from './scan-progress.tsx';
import type { Selector } from './selector.ts';
import { useScan } from './use-scan.ts';

const FINAL_PHASES = /^((succeeded|failed|partially-failed|missed|cancelled),?)+$/;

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

/**
 * A scan goes job by job, so one job can fill the page. The run list is ordered by time across jobs, but gives
 * only some filters the same meaning.
 */
function sourceOf(selector: Selector): { readonly route: string; readonly fields: Selector; readonly order?: string } {
  const { phase = '', ...others } = selector;
  const hasOnly = (...fields: readonly string[]): boolean => Object.keys(others).every((one) => fields.includes(one));
  const route = '/v1/runs';
  if (phase === '' && hasOnly())
    return { route, fields: {}, order: 'Active runs come first. Delayed runs are listed only under Active.' };
  if (FINAL_PHASES.test(phase) && hasOnly('since', 'until')) return { route, fields: { ...others, state: phase } };
  const order = 'job' in others ? {} : { order: 'The runs are listed job by job.' };
  return { route: '/v1/runs/find', fields: selector, ...order };
}

function isFull(found: FoundRuns | undefined): boolean {
  return found !== undefined && (found.next === null || found.items.length >= PER_PAGE);
}

function join(earlier: FoundRuns | undefined, step: FoundRuns): FoundRuns {
  // A run that finishes during the scan can be found twice.
  const runs = new Map([...(earlier?.items ?? []), ...step.items].map((run) => [run.id, run]));
  return { ...earlier, ...step, items: [...runs.values()], scanned: (earlier?.scanned ?? 0) + (step.scanned ?? 0) };
}
