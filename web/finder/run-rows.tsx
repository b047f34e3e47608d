/** A table of runs with one line each. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import type { SearchHit } from '../../src/api/search/schemas.ts';
import { StatusLabel } from '../components/status-icon.tsx';
import { causeOf, timeOfRun, waitReasonOf } from '../format/status.ts';
import { duration, formatTime, type Precision, precisionOf, timeColumnLabel, useNow, useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { runPath } from '../runs/run-again.ts';
import { errorParts } from '../runs/run-error.ts';
import { isWaiting, phaseStatus, phaseText, RepairLink, repairText } from '../runs/run-status.tsx';
import { RunType } from '../runs/run-type.tsx';
import { WaitText } from '../runs/wait-text.tsx';

type Item = SearchHit | { readonly run: ListedRun };

/** Search hits show their match instead of their duration. */
export function RunRows({ items }: { readonly items: readonly Item[] }): ReactNode {
  const zone = useZone();
  const [first] = items;
  if (first === undefined) return null;
  const precision = precisionOf(items.map(({ run }) => timeOfRun(run)));
  const hasMatches = 'excerpt' in first;
  return (
    <table className="run-rows">
      <thead>
        <tr>
          <th className="key">Run</th>
          <th className="phase">State</th>
          <th>Details</th>
          {hasMatches && <th>Match</th>}
          <th className="num time">{timeColumnLabel('Scheduled', zone)}</th>
          {!hasMatches && <th className="num took-time">Duration</th>}
        </tr>
      </thead>
      <tbody>
        {items.map((item) => (
          <Row key={item.run.id} item={item} precision={precision} />
        ))}
      </tbody>
    </table>
  );
}

function Row({ item, precision }: Readonly<{ item: Item; precision: Precision }>): ReactNode {
  const zone = useZone();
  const { run } = item;
  const href = runPath(run.job, run.id);
  const { finished_at: finishedAt } = run;
  return (
    <tr className={run.phase === 'delayed' ? 'delayed' : undefined}>
      <td className="key" onPointerEnter={showIfCut}>
        <Link href={href}>
          <b>{displayNameOf(run.job)}</b> <RunType type={run.type} />
          <span className="soft">{run.key ?? run.concurrency_key ?? run.schedule}</span>
        </Link>
      </td>
      <td className="phase" onPointerEnter={showIfCut}>
        <StatusLabel kind={phaseStatus(run)}>
          {phaseText(run)}
          {repairText(run.repair)}
        </StatusLabel>
      </td>
      <td className="why" onPointerEnter={showIfCut}>
        <RepairLink run={run} /> <Details run={run} zone={zone} />
      </td>
      {'excerpt' in item && (
        <td className="search-excerpt" onPointerEnter={showIfCut}>
          <Link href={href}>
            <Match {...item} />
          </Link>
        </td>
      )}
      <td className="num time soft" title={finishedAt ? `Finished: ${formatTime(finishedAt, zone)}` : undefined}>
        {formatTime(timeOfRun(run), zone, precision)}
      </td>
      {!('excerpt' in item) && (
        <td className="num took-time soft">
          <Duration run={run} />
        </td>
      )}
    </tr>
  );
}

function showIfCut({ currentTarget: cell }: { readonly currentTarget: HTMLElement }): void {
  cell.title = cell.scrollWidth > cell.clientWidth ? (cell.textContent ?? '') : '';
}

/** Why the run is waiting or why it failed. Otherwise, where it ran and what triggered it. */
function Details({ run, zone }: Readonly<{ run: ListedRun; zone: string }>): ReactNode {
  const { why = '', next_try_at: nextAt, blocked_by: blocker, last_error: error } = run;
  const lastError = error && `; last error: ${errorParts(error.why, error.error_line).join(': ')}`;
  if (blocker === 'backoff' && nextAt !== undefined)
    return `next attempt at ${formatTime(nextAt, zone, 'second')}${lastError ?? ''}`;
  if (isWaiting(run))
    return (
      <>
        <WaitText run={run} zone={zone} />
        {lastError}
      </>
    );
  const line = run.error_line ?? run.last_line;
  if (why !== '') return line === undefined ? waitReasonOf(run, zone) : errorParts(why, line).join(': ');
  const [node, ...others] = run.nodes;
  const place = node && `on ${node}${others.length > 0 ? ` and ${others.length} more` : ''}`;
  return <span className="soft">{[place, causeOf(run), line].filter(Boolean).join(', ')}</span>;
}

/** Keeps the match within a narrow cell. */
const BEFORE_MAX = 16;

function Match({ field, attempt = 1, excerpt: { before, match, after } }: SearchHit): ReactNode {
  const lead = [...before];
  return (
    <>
      <small>{`${field.replace('_', ' ')}${attempt > 1 ? ` of attempt ${attempt}` : ''}`}</small>{' '}
      <code>
        {lead.length > BEFORE_MAX ? `…${lead.slice(-BEFORE_MAX).join('')}` : before}
        <mark>{match}</mark>
        {after}
      </code>
    </>
  );
}

function Duration({ run }: { readonly run: ListedRun }): ReactNode {
  const nowMs = useNow();
  const { took_ms: tookMs, started_at: startedAt, finished_at: finishedAt } = run;
  if (tookMs !== null) return duration(tookMs);
  return startedAt === null || finishedAt !== null ? '' : duration(nowMs - Date.parse(startedAt));
}
