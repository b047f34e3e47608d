/** The run finder: one selector for listing, searching, counting and repairing runs. */
import { Fragment, type ReactNode, useState } from 'react';
import { Link, Redirect, useSearchParams } from 'wouter';
import { query } from '../api/client.ts';
import { PageHeader } from '../components/card.tsx';
import { BulkButton } from '../finder/bulk-dialog.tsx';
import { CountCard } from '../finder/count-card.tsx';
import { ExportButton } from '../finder/export-dialog.tsx';
import { RunTable } from '../finder/run-table.tsx';
import { SearchResults } from '../finder/search-results.tsx';
import { finderPath, ignoredFilter, selectorOf, upgradedFields } from '../finder/selector.ts';
import { SelectorForm } from '../finder/selector-form.tsx';
import { verbsFor } from '../finder/verbs.ts';
import { useDebounced } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';

const TYPING_MS = 500;

export function RunsPage(): ReactNode {
  const [params] = useSearchParams();
  const selector = selectorOf(params);
  const { job, node, phase, text = '' } = selector;
  const isTyping = useDebounced(text, TYPING_MS) !== text;
  /** Each bulk write starts the list and the count again. */
  const [writes, setWrites] = useState(0);
  const ignored = ignoredFilter(params);
  const upgraded = upgradedFields(params);
  if (upgraded !== undefined) return <Redirect to={finderPath(upgraded)} replace />;
  return (
    <>
      <PageHeader
        title={`Runs of ${job === undefined ? 'all jobs' : displayNameOf(job)}${node === undefined ? '' : ` on ${node}`}`}
        tab="Runs"
        actions={
          ignored === undefined && (
            <>
              {Object.keys(selector).length > 0 &&
                verbsFor(phase).map((verb) => (
                  <BulkButton key={verb} verb={verb} selectors={[selector]} onDone={() => setWrites(writes + 1)} />
                ))}
              <ExportButton selector={selector} />
            </>
          )
        }
      />
      {ignored !== undefined && (
        <p className="fault" role="alert">
          {ignored} Correct the URL, or <Link href={finderPath(selector)}>use only the filters below</Link>.
        </p>
      )}
      <SelectorForm selector={selector} />
      {!isTyping && (
        <Fragment key={`${query(selector)} ${writes}`}>
          <CountCard selector={selector} />
          {text === '' ? (
            <RunTable selector={selector} />
          ) : (
            <section className="card">
              <SearchResults selector={selector} />
            </section>
          )}
        </Fragment>
      )}
    </>
  );
}
