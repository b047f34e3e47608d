/** The progress and matches of a run search. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { SearchHit, SearchPage } from '../../src/api/search/schemas.ts';
import { joinPages, omissionsText, progressText } from '../../src/jobs/runs/search-progress.ts';
import { encodeSegment, query } from '../api/client.ts';
import { capitalize } from '../format/text.ts';
import { formatTime, useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { phaseText, RepairLink, RunStatus } from '../runs/run-status.tsx';
import { RunType } from '../runs/run-type.tsx';
import { DroppedNote } from './dropped-note.tsx';
import { ScanProgress } from './scan-progress.tsx';
import type { Selector } from './selector.ts';
import { useScan } from './use-scan.ts';

/** Starts over when the selector changes. */
export function SearchResults({ selector }: { readonly selector: Selector }): ReactNode {
  return selector['text']?.trim() ? <Results key={query(selector)} selector={selector} /> : null;
}

function Results({ selector }: { readonly selector: Selector }): ReactNode {
  const scan = useScan<SearchPage>('/v1/search', selector, { join: joinPages, pageSize: 50 });
  const { found } = scan;
  const isComplete = found?.next === null;
  const omissions = found === undefined ? '' : omissionsText(found);
  return (
    <>
      <ScanProgress
        scan={scan}
        text={found && progressText(found)}
        share={found?.total ? found.scanned / found.total : undefined}
      />
      <DroppedNote dropped={found?.dropped_runs} />
      {omissions !== '' && <p className="soft">{capitalize(omissions)}.</p>}
      {isComplete && found.items.length === 0 && (
        <p className="soft none">
          “{selector['text']}” was not found in the keys, headers, payloads, results, errors or output of the selected
          runs.
        </p>
      )}
      <ul className="search-hits">
        {found?.items.map((hit) => (
          <Hit key={hit.run.id} {...hit} />
        ))}
      </ul>
    </>
  );
}

function Hit({ run, field, attempt, excerpt }: SearchHit): ReactNode {
  const zone = useZone();
  const at = run.finished_at ?? run.created_at;
  return (
    <li>
      <Link href={`/jobs/${encodeSegment(run.job)}/runs/${encodeSegment(run.id)}`}>
        <b>{displayNameOf(run.job)}</b>
        <RunStatus run={run} text={phaseText(run)} />
        <time dateTime={at}>{formatTime(at, zone, 'second')}</time>
        <span className="search-excerpt">
          <RunType type={run.type} />
          <small>{`${field.replace('_', ' ')}${attempt === undefined ? '' : ` of attempt ${attempt}`}`}</small>{' '}
          <code>
            {excerpt.before}
            <mark>{excerpt.match}</mark>
            {excerpt.after}
          </code>
        </span>
      </Link>
      <RepairLink run={run} />
    </li>
  );
}
