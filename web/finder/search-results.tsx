/** The progress and matches of a run search. */
import { type ReactNode, useEffect } from 'react';
import type { SearchPage } from '../../src/api/search/schemas.ts';
import { joinPages, omissionsText, progressText } from '../../src/jobs/runs/search-progress.ts';
import { query } from '../api/client.ts';
import { capitalize } from '../format/text.ts';
import { DroppedNote } from './dropped-note.tsx';
import { RunRows } from './run-rows.tsx';
import { ScanProgress } from './scan-progress.tsx';
import type { Selector } from './selector.ts';
import { useScan } from './use-scan.ts';

export interface EndedSearch {
  /** The selector, as a query. */
  readonly search: string;
  readonly found: SearchPage | undefined;
}

interface SearchResultsProps {
  readonly selector: Selector;
  /** Receives the search while it is complete, has filled its page, or is stopped. */
  readonly onEnded?: (ended: EndedSearch | undefined) => void;
}

/** Starts over when the selector changes. */
export function SearchResults(props: SearchResultsProps): ReactNode {
  return props.selector['text']?.trim() ? <Results key={query(props.selector)} {...props} /> : null;
}

function Results({ selector, onEnded }: SearchResultsProps): ReactNode {
  const scan = useScan<SearchPage>(
    '/v1/search',
    { ...selector, period: 'selector' },
    { join: joinPages, pageSize: 50 },
  );
  const { found } = scan;
  const search = scan.isRunning || scan.error !== null ? undefined : query(selector);
  useEffect(() => {
    if (search === undefined) return;
    onEnded?.({ search, found });
    return () => onEnded?.(undefined);
  }, [search, found, onEnded]);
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
      <RunRows items={found?.items ?? []} />
    </>
  );
}
