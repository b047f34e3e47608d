/** The run finder's tabs with their counts, and the bulk actions that apply to the selected runs. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { CountedRuns } from '../../src/api/selection/schemas.ts';
import { ApiError, query } from '../api/client.ts';
import { SLOW_POLL_MS, useApi } from '../api/queries.ts';
import { useUrlState } from '../components/url-state.ts';
import { formatTime, useZone } from '../format/time.ts';
import { BulkButton } from './bulk-dialog.tsx';
import { joinCounts } from './count-card.tsx';
import { ACTIVE, countOf, countText, type PhaseCounts, phasesOf, withLowerBounds } from './phase-counts.ts';
import { FAILED, finderPath, type Selector } from './selector.ts';
import { useScan } from './use-scan.ts';
import { verbsFor } from './verbs.ts';

export const TABS = [
  { name: 'All', phase: '' },
  { name: 'Active', phase: 'active' },
  { name: 'Failed', phase: FAILED },
  { name: 'Succeeded', phase: 'succeeded' },
] as const;

const ROUTE = '/v1/runs/count';
/** About a second of the server's time. Counting further takes a click. */
const STEPS_MAX = 4;

interface RunTabsProps {
  /** Only its phase may change. */
  readonly selector: Selector;
  readonly hasActions: boolean;
  /** A server runs only a few searches at once, so the counts wait for the rows. */
  readonly isSearching: boolean;
  /** The counts from a complete search of all phases, which need no scan. */
  readonly searched: PhaseCounts | undefined;
  readonly onRefresh: () => void;
}

export function RunTabs({ selector, hasActions, isSearching, searched, onRefresh }: RunTabsProps): ReactNode {
  const zone = useZone();
  const [read] = useUrlState();
  const [startedMs] = useState(Date.now);
  const { phase: selected = '', ...others } = selector;
  const fields = { ...others, by: 'phase' };
  const isDeferred = isSearching || searched !== undefined;
  const scan = useScan(ROUTE, fields, { join: joinCounts, stepsMax: STEPS_MAX, isDeferred });
  // A count that takes a single request is cheap enough to keep up to date, unless it is a search.
  const isCheap = selector['text'] === undefined && scan.steps === 1 && scan.found?.next === null;
  const live = useApi<CountedRuns>(isCheap ? `${ROUTE}${query(fields)}` : null, SLOW_POLL_MS);
  const fresh = isCheap && live.isFetchedAfterMount ? live.data?.body : undefined;
  const all = searched ?? (fresh?.next === null ? fresh : scan.found);
  const isLive = isCheap && (fresh === undefined || fresh === all);
  const isComplete = all?.next === null;
  // Indexes skip the successes, so these two tabs are often exact even in a long history.
  const indexed = useScan(
    ROUTE,
    { ...fields, phase: `active,${FAILED}` },
    { join: joinCounts, stepsMax: !isComplete && scan.steps >= STEPS_MAX ? STEPS_MAX : 0, isDeferred },
  ).found;
  const countsFor = (phase: string): PhaseCounts | undefined => {
    if (isComplete || all === undefined || indexed === undefined) return all;
    if (!phasesOf(phase).every((one) => phasesOf(`active,${FAILED}`).includes(one)))
      return withLowerBounds(all, indexed);
    return indexed.next === null || countOf(indexed, phase) > countOf(all, phase) ? indexed : all;
  };
  // The list shows why the selector was refused.
  const isRefused = scan.error instanceof ApiError && [400, 404].includes(scan.error.status);
  const mayHave = (phase: string): boolean => {
    const counts = countsFor(phase);
    return counts === undefined
      ? scan.error !== null && !isRefused
      : counts.next !== null || countOf(counts, phase) > 0;
  };
  return (
    <div className="run-tabs">
      <nav aria-label="Runs by state">
        {TABS.map(({ name, phase }) => (
          <Link
            key={name}
            href={finderPath({ ...others, phase, by: read('by') })}
            aria-current={phase === selected ? 'page' : undefined}
          >
            {name} <span>{countText(countsFor(phase), phase)}</span>
          </Link>
        ))}
      </nav>
      {selected === 'active' && (
        <small className="active-phases">
          {ACTIVE.filter(mayHave).map((phase) => (
            <Link key={phase} href={finderPath({ ...others, phase, by: read('by') })}>
              {`${countText(countsFor(phase), phase)} ${phase}`.trim()}
            </Link>
          ))}
        </small>
      )}
      {!isLive && !isRefused && (all !== undefined || scan.error !== null) && (
        <small>
          {isComplete
            ? `Counted at ${formatTime(startedMs, zone)}. `
            : scan.isRunning
              ? 'Counting … '
              : 'Not all runs are counted. '}
          <button
            type="button"
            className="link"
            onClick={isComplete ? onRefresh : scan.isRunning ? scan.stop : scan.resume}
          >
            {isComplete ? 'Refresh' : scan.isRunning ? 'Stop counting' : 'Count all'}
          </button>
        </small>
      )}
      {hasActions && (
        <div className="act">
          {verbsFor(selected, mayHave).map((verb) => (
            <BulkButton key={verb} verb={verb} selectors={[selector]} isSmall onDone={onRefresh} />
          ))}
        </div>
      )}
    </div>
  );
}
