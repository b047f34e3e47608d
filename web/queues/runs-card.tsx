/** A queue's runs by state or key. A row expands to show the run's payload beside its result. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { KeptFailure, RetryingRun } from '../../src/api/failures/schemas.ts';
import type { Queue } from '../../src/api/queues/schemas.ts';
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import { encodeSegment, query } from '../api/client.ts';
import { FAST_POLL_MS, type Page, pagedLoader, useApi } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Choice } from '../components/choice.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { useUrlState } from '../components/url-state.ts';
import { BulkButton } from '../finder/bulk-dialog.tsx';
import { SearchResults } from '../finder/search-results.tsx';
import { count } from '../format/text.ts';
import { formatTime, useDebounced, useZone } from '../format/time.ts';
import { isFailure } from '../runs/run-again.ts';
import { errorParts } from '../runs/run-error.ts';
import { phaseText, RunStatus } from '../runs/run-status.tsx';
import { RunType } from '../runs/run-type.tsx';
import { RunDetails } from './run-details.tsx';

export const RUNS_ID = 'runs';
const PER_PAGE = 15;
const PAGES_MAX = 64;
const REQUESTS_MAX = 5;

const STATES = [
  ['', 'All'],
  ['pending', 'Waiting'],
  ['running', 'Running'],
  ['retrying', 'Retrying'],
  ['delayed', 'Delayed'],
  ['failed', 'Failed'],
  ['succeeded', 'Succeeded'],
] as const;

const EMPTY_TEXTS: Readonly<Record<string, string>> = {
  pending: 'No runs are waiting.',
  running: 'Nothing is running.',
  retrying: 'No runs are waiting to retry.',
  delayed: 'No runs are delayed.',
  failed: 'No failures to review.',
  succeeded: 'No recent run has succeeded.',
};

/** The states whose lists have errors and their groups. */
const BY_CAUSE: ReadonlyMap<string, string> = new Map([
  ['failed', 'failures'],
  ['retrying', 'retrying'],
]);

type Item = ListedRun | KeptFailure | RetryingRun;

interface Row extends Pick<ListedRun, 'id' | 'state' | 'phase' | 'blocked_by'> {
  readonly type?: string | undefined;
  readonly key: string | undefined;
  /** The start of the payload, or else the run's ID. */
  readonly preview: string;
  readonly error?: string | undefined;
  /** The nodes or workers of a running run. */
  readonly where?: string | undefined;
  readonly at: string;
}

export function RunsCard({ queue }: { readonly queue: Queue }): ReactNode {
  const { name } = queue;
  const zone = useZone();
  const [read, write] = useUrlState();
  const [state, key] = [read('state'), useDebounced(read('key'))];
  const group = BY_CAUSE.has(state) ? read('group') : '';
  const pages = Math.min(PAGES_MAX, Math.max(1, Math.floor(Number(read('page'))) || 1));
  const limit = pages * PER_PAGE;
  const isRunning = state === 'running';
  const phase = state === 'pending' ? 'waiting' : state;
  const path = BY_CAUSE.has(state)
    ? `/v1/queues/${encodeSegment(name)}/${BY_CAUSE.get(state)}${query({ group, key, limit, sample: state === 'retrying' ? 'true' : '' })}`
    : state === '' || state === 'succeeded'
      ? `/v1/runs${query({ job: name, state, key, limit })}`
      : `/v1/runs/find${query({ job: name, phase, key, limit })}`;
  const load = state === 'retrying' ? undefined : pagedLoader<Item>(limit, REQUESTS_MAX);
  const found = useApi<Page<Item>>(path, FAST_POLL_MS, load);
  const { items = [], next = null } = found.data?.body ?? {};
  const hasMore = state === 'retrying' ? items.length === limit : next !== null;
  /** Counts the actions on rows, each of which updates a frozen list. */
  const [actions, setActions] = useState(0);
  const [live, hold] = useFrozenOnHover(items.map(rowOf), `${found.data?.path} ${actions}`);
  // The rows of a busy queue change every second, so they stand still while one is open.
  const [opened, setOpened] = useState<{ readonly id: string; readonly path: string; readonly rows: readonly Row[] }>();
  const open = opened?.path === path ? opened : undefined;
  const rows = open?.rows ?? live;
  const choose = (field: 'state' | 'key', value: string): void => {
    write('group', '');
    if (field === 'key' && read('key') === '' && !BY_CAUSE.has(state)) write('state', '');
    write(field, value);
  };
  return (
    <section className="card" {...hold}>
      <div className="row">
        <h2 id={RUNS_ID} tabIndex={-1}>
          Runs
        </h2>
        <small>
          {open !== undefined && 'not updated while a run is open · '}
          <Link href={`/runs${query({ job: name, phase, group })}`}>Filter, count and repair</Link>
        </small>
      </div>
      <div className="filters">
        <Choice label="State" values={STATES} value={state} onChange={(value) => choose('state', value)} />
        <input
          type="search"
          aria-label="Run key or text"
          placeholder="Key, payload or error"
          value={read('key')}
          onChange={({ target }) => choose('key', target.value)}
        />
        {(state === 'delayed' || state === 'retrying') && queue[state] > 0 && key + group === '' && (
          <BulkButton
            verb="now"
            text="Run all now"
            noun={`${state} run`}
            isSmall
            selectors={[{ job: name, phase: state }]}
          />
        )}
        {group !== '' && (
          <button type="button" onClick={() => write('group', '')}>
            Show all causes
          </button>
        )}
      </div>
      <ErrorMessage error={found.error} />
      <ul className="queue-runs">
        {rows.map((row) => (
          <li key={row.id}>
            <details
              open={open?.id === row.id}
              onToggle={({ currentTarget: { open: isOpen } }) =>
                setOpened((before) =>
                  isOpen ? { id: row.id, path, rows } : before?.id === row.id ? undefined : before,
                )
              }
            >
              <summary>
                <RunStatus run={row} text={phaseText(row)} />{' '}
                <span className="preview">
                  <RunType type={row.type} />
                  {row.key !== undefined && <b>{row.key}</b>} <code>{row.preview}</code>
                  {isRunning && row.where && <small>on {row.where}</small>}
                  {row.error && <code className="error">{row.error}</code>}
                </span>{' '}
                <time dateTime={row.at}>
                  {state === 'retrying' && 'next at '}
                  {isRunning && 'since '}
                  {formatTime(row.at, zone, 'second')}
                </time>
              </summary>
              {open?.id === row.id && (
                <RunDetails
                  job={name}
                  id={row.id}
                  isKept={state === 'failed'}
                  onDone={() => {
                    setOpened(undefined);
                    setActions(actions + 1);
                    document.getElementById(RUNS_ID)?.focus({ preventScroll: true });
                  }}
                />
              )}
            </details>
          </li>
        ))}
      </ul>
      {found.data !== undefined &&
        rows.length === 0 &&
        (key === '' ? (
          <p className="soft none">
            {next === null
              ? emptyText(queue, state)
              : 'None among the first runs. Choose “Filter, count and repair” to search them all.'}
          </p>
        ) : (
          <SearchResults selector={{ job: name, text: key }} />
        ))}
      {hasMore && pages < PAGES_MAX && (
        <button type="button" className="older" onClick={() => write('page', String(Math.min(PAGES_MAX, pages * 4)))}>
          Show more
        </button>
      )}
    </section>
  );
}

function emptyText({ name }: Queue, state: string): ReactNode {
  return (
    EMPTY_TEXTS[state] ?? (
      <>
        No recent runs. To enqueue one: <code>{`carillon queue enqueue ${name} --payload '{}'`}</code>
      </>
    )
  );
}

function rowOf(item: Item): Row {
  const key = item.key ?? item.concurrency_key ?? ('schedule' in item ? item.schedule : undefined);
  if ('retry_at' in item)
    return {
      id: item.run,
      type: item.type,
      state: 'running',
      phase: 'retrying',
      blocked_by: 'backoff',
      key,
      preview: count(item.attempts, 'attempt'),
      error: item.error,
      at: item.retry_at,
    };
  if ('failed_at' in item)
    return { id: item.run, type: item.type, state: 'failed', key, preview: '', error: item.error, at: item.failed_at };
  const at = item.finished_at ?? item.started_at ?? item.begins_at ?? item.created_at;
  const error = isFailure(item) ? errorParts(item.why, item.error_line ?? item.last_line).join(': ') : undefined;
  const where = item.phase === 'running' ? item.nodes.join(', ') : undefined;
  return { ...item, key, where, preview: item.payload_preview ?? item.id, error, at };
}
