/** The runs that match a selector. */

import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import type { FoundRuns } from '../../src/api/selection/schemas.ts';
import { encodeSegment, query } from '../api/client.ts';
import { FAST_POLL_MS, useApi } from '../api/queries.ts';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { causeOf, timeOfRun, waitReasonOf } from '../format/status.ts';
import { count } from '../format/text.ts';
import { duration, formatTime, type Precision, precisionOf, timeColumnLabel, useNow, useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { errorParts } from '../runs/run-data.tsx';
import { phaseText, RunStatus } from '../runs/run-status.tsx';
import { RunType } from '../runs/run-type.tsx';
import { DroppedNote } from './dropped-note.tsx';
import { ScanProgress } from './scan-progress.tsx';
import type { Selector } from './selector.ts';
import { useScan } from './use-scan.ts';

const FINAL_PHASES = /^((succeeded|failed|partially-failed|missed|cancelled),?)+$/;

const PER_PAGE = 50;
const ROWS_MAX = 1_000;

/** The selector must not change. */
export function RunTable({ selector }: { readonly selector: Selector }): ReactNode {
  const zone = useZone();
  const { phase = '', ...others } = selector;
  // A scan goes job by job, so one job would fill the page. Only the history orders all jobs by time.
  const isRecent = Object.keys(others).length === 0 && (phase === '' || FINAL_PHASES.test(phase));
  const [route, fields] = isRecent ? ['/v1/runs', { state: phase }] : ['/v1/runs/find', selector];
  const scan = useScan(route, fields, { join, pageSize: PER_PAGE });
  // A list that takes a single request is cheap enough to keep up to date.
  const isLive = scan.steps === 1 && isFull(scan.found);
  const live = useApi<FoundRuns>(isLive ? `${route}${query({ ...fields, limit: PER_PAGE })}` : null, FAST_POLL_MS);
  const found = isLive && live.isFetchedAfterMount && isFull(live.data?.body) ? live.data?.body : scan.found;
  const [runs, hold] = useFrozenOnHover(found?.items ?? [], String(scan.steps));
  const precision = precisionOf(runs.map(timeOfRun));
  return (
    <section className="card" {...hold}>
      <div className="row">
        <h2>{isRecent ? 'Most recent runs' : 'Matching runs'}</h2>
        {!isRecent && others['job'] === undefined && <small>job by job</small>}
      </div>
      <DroppedNote dropped={found?.dropped_runs} />
      {runs.length > 0 && (
        <table className="history">
          <thead>
            <tr>
              <th>{timeColumnLabel('Scheduled', zone)}</th>
              <th>Job</th>
              <th>Outcome</th>
              <th className="wide">Details</th>
              <th className="num">Duration</th>
              <th className="num">Finished</th>
            </tr>
          </thead>
          <tbody>
            {runs.map((run) => (
              <Row key={run.id} run={run} precision={precision} />
            ))}
          </tbody>
        </table>
      )}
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

function isFull(found: FoundRuns | undefined): boolean {
  return found !== undefined && (found.next === null || found.items.length >= PER_PAGE);
}

function join(earlier: FoundRuns | undefined, step: FoundRuns): FoundRuns {
  // A run that finishes during the scan can be found twice.
  const runs = new Map([...(earlier?.items ?? []), ...step.items].map((run) => [run.id, run]));
  return { ...earlier, ...step, items: [...runs.values()], scanned: (earlier?.scanned ?? 0) + (step.scanned ?? 0) };
}

/** Returns why the run is waiting or why it failed, with its last line of output. */
function whyOf(run: ListedRun, zone: string): string {
  const { why = '' } = run;
  const line = run.exception ?? run.last_line;
  return line === undefined ? waitReasonOf(run, zone) : errorParts(why, line).join(': ');
}

interface RowProps {
  readonly run: ListedRun;
  readonly precision: Precision;
}

function Row({ run, precision }: RowProps) {
  const zone = useZone();
  const nowMs = useNow();
  const tookMs =
    run.took_ms ?? (run.started_at === null || run.finished_at !== null ? null : nowMs - Date.parse(run.started_at));
  const [first, ...others] = run.nodes;
  const why = whyOf(run, zone);
  return (
    <tr>
      <td className="time">
        <Link href={`/jobs/${encodeSegment(run.job)}/runs/${encodeSegment(run.id)}`}>
          {formatTime(timeOfRun(run), zone, precision)}
        </Link>
      </td>
      <td className="key">
        <Link href={`/jobs/${encodeSegment(run.job)}`}>{displayNameOf(run.job)}</Link>
        {run.type !== undefined && ' '}
        <RunType type={run.type} />
      </td>
      <td>
        <RunStatus run={run} text={phaseText(run)} />
      </td>
      <td className={`soft why${why === '' ? '' : ' said'}`}>
        {[
          run.key ?? run.concurrency_key ?? run.schedule,
          first,
          others.length > 0 ? `and ${others.length} more` : '',
          causeOf(run),
          why,
        ]
          .filter(Boolean)
          .join(', ')}
      </td>
      <td className="num soft">{tookMs === null ? '' : duration(Math.max(0, tookMs))}</td>
      <td className="num soft ended">{run.finished_at === null ? '' : formatTime(run.finished_at, zone)}</td>
    </tr>
  );
}
