/** The run finder: one selector for listing, searching, counting and repairing runs. */
import { Fragment, type ReactNode, useState } from 'react';
import { Link, useSearchParams } from 'wouter';
import { query } from '../api/client.ts';
import { PageHeader } from '../components/card.tsx';
import { CountCard, CountMenu } from '../finder/count-card.tsx';
import { ExportButton } from '../finder/export-dialog.tsx';
import { NameMatches } from '../finder/name-matches.tsx';
import { PeriodMenu } from '../finder/period-menu.tsx';
import { countsOfSearch } from '../finder/phase-counts.ts';
import { RunTable } from '../finder/run-table.tsx';
import { RunTabs } from '../finder/run-tabs.tsx';
import { SearchField } from '../finder/search-field.tsx';
import { type EndedSearch, SearchResults } from '../finder/search-results.tsx';
import { finderPath, ignoredFilter, selectorOf } from '../finder/selector.ts';
import { displayNameOf } from '../jobs/job-list.ts';

export function RunsPage(): ReactNode {
  const [params] = useSearchParams();
  const selector = selectorOf(params);
  const { job, node, text } = selector;
  /** Each bulk write starts the list and the counts again. */
  const [refreshes, setRefreshes] = useState(0);
  const [endedSearch, setEndedSearch] = useState<EndedSearch>();
  const ended = endedSearch?.search === query(selector) ? endedSearch : undefined;
  const refresh = (): void => {
    setEndedSearch(undefined);
    setRefreshes((earlier) => earlier + 1);
  };
  const ignored = ignoredFilter(params);
  return (
    <>
      <PageHeader
        title={`Runs of ${job === undefined ? 'all jobs' : displayNameOf(job)}${node === undefined ? '' : ` on ${node}`}`}
        tab="Runs"
      />
      {ignored !== undefined && (
        <p className="fault" role="alert">
          {ignored} Correct the URL, or <Link href={finderPath(selector)}>use only the filters below</Link>.
        </p>
      )}
      <div className="run-finder">
        <SearchField selector={selector} />
        <PeriodMenu selector={selector} />
        <CountMenu />
        {ignored === undefined && <ExportButton selector={selector} />}
      </div>
      <RunTabs
        key={`tabs ${query({ ...selector, phase: '' })} ${refreshes}`}
        selector={selector}
        hasActions={ignored === undefined && Object.keys(selector).length > 0}
        isSearching={text !== undefined && ended === undefined}
        searched={'phase' in selector ? undefined : countsOfSearch(ended?.found)}
        onRefresh={refresh}
      />
      <Fragment key={`${query(selector)} ${refreshes}`}>
        <CountCard selector={selector} />
        {text === undefined ? (
          <RunTable selector={selector} />
        ) : (
          <section className="card">
            <NameMatches selector={selector} />
            <SearchResults selector={selector} onEnded={setEndedSearch} />
          </section>
        )}
      </Fragment>
    </>
  );
}
