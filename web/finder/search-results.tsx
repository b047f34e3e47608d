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

interface SearchResultsProps {
  readonly selector: Selector;
  /** Receives the selector's query while the search is complete, has filled its page, or is stopped. */
  readonly onEnded?: (search: string | undefined) => void;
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
  const ended = scan.isRunning || scan.error !== null ? undefined : query(selector);
  useEffect(() => {
    onEnded?.(ended);
    return () => onEnded?.(undefined);
  }, [ended, onEnded]);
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
      <RunRows items={found?.items ?? []} />
    </>
  );
}
