/** The run list: active runs first, then the most recently finished. */
import { Link } from 'wouter';
import type { ListedRun } from '../../src/api/rows/run-answers.ts';
import { useAddress } from '../address.ts';
import { part, query } from '../api.ts';
import { askOn, type Page, SOON_MS, useApi, useOrders } from '../data.ts';
import { nameOf } from '../jobs.ts';
import { CAUSES, kindOfRun, timeOfRun, waitOf, wordOfRun } from '../outcome.ts';
import { Head, Problem } from '../parts/card.tsx';
import { Choice } from '../parts/choice.tsx';
import { State } from '../parts/mark.tsx';
import { useRights } from '../rights.ts';
import { useStill } from '../still.ts';
import {
  clock,
  duration,
  headOfTimes,
  instantOf,
  isInstant,
  localOf,
  type Precision,
  precisionOf,
  useNow,
  useSettled,
  useZone,
} from '../time.ts';

const PER_PAGE = 50;
const PAGES_MAX = 20;

const OPEN = 'pending,running';
/** State filters that offer a replay. */
const AGAIN: ReadonlySet<string> = new Set(['failed,partially-failed', 'missed']);
/** Per request. */
const AGAIN_MAX = 1_000;

const STATES = [
  ['', 'All'],
  [OPEN, 'Active'],
  ['delayed', 'Delayed'],
  ['failed,partially-failed', 'Failed'],
  ['missed', 'Missed'],
  ['cancelled', 'Cancelled'],
  ['succeeded', 'Succeeded'],
] as const satisfies readonly (readonly [string, string])[];

const GROUPS = [
  ['', 'All runs'],
  ['job', 'Latest per job'],
] as const satisfies readonly (readonly [string, string])[];

export function RunsPage() {
  const zone = useZone();
  const [read, write] = useAddress();
  const pages = Math.min(PAGES_MAX, Number(read('page')) || 1);
  const limit = pages * PER_PAGE;
  const [state, job, node, group] = [read('state'), read('job'), useSettled(read('node')), read('group')];
  const [q, key, since, until] = [useSettled(read('q')), useSettled(read('key')), read('from'), read('until')];
  const filters = { state, job, q, node, key, since, until };
  const path = `/v1/runs${query({ ...filters, group, limit })}`;
  const found = useApi<Page<ListedRun>>(path, SOON_MS, askOn(limit, pages));
  const { items = [], next = null } = found.data?.body ?? {};
  const [runs, hold] = useStill(items, found.data?.path);
  const precision = precisionOf(runs.map(timeOfRun));
  const isFiltered = Object.values(filters).some((one) => one !== '');
  const hasMore = pages < PAGES_MAX && (group === '' ? next !== null : items.length === limit);
  return (
    <>
      <Head title={`Runs of ${job === '' ? 'all jobs' : nameOf(job)}${node === '' ? '' : ` on ${node}`}`} tab="Runs">
        {job !== '' && (
          <p>
            <Link href="/runs">Runs of all jobs</Link>
          </p>
        )}
      </Head>
      <div className="filters">
        <Choice label="State" values={STATES} value={state} onChange={(value) => write('state', value)} />
        {job === '' && (
          <>
            <Choice label="Grouping" values={GROUPS} value={group} onChange={(value) => write('group', value)} />
            <Search field="q" text="Job name" />
          </>
        )}
        <Search field="node" text="Node name" />
        <Search field="key" text="Run key" />
        <span className="times-filter">
          <TimeFilter field="from" text="Finished from" zone={zone} />
          <TimeFilter field="until" text="to" zone={zone} />
        </span>
      </div>
      <Problem error={found.error} />
      {runs.length > 0 && group === '' && AGAIN.has(state) && (
        <RunAgain
          path={`/v1/runs/again${query({ ...filters, limit: Math.min(runs.length, AGAIN_MAX) })}`}
          count={Math.min(runs.length, AGAIN_MAX)}
          onDone={() => write('state', OPEN)}
        />
      )}
      <section className="card" {...hold}>
        {runs.length > 0 && (
          <table className="history">
            <thead>
              <tr>
                <th>{headOfTimes('Scheduled', zone)}</th>
                <th>Job</th>
                <th>Outcome</th>
                <th className="wide">Details</th>
                <th className="num">Duration</th>
                <th className="num">Finished</th>
              </tr>
            </thead>
            <tbody>
              {runs.map((run) => (
                <Row key={run.id} run={run} precision={precision} isOfMany={group !== ''} />
              ))}
            </tbody>
          </table>
        )}
        {found.data !== undefined && runs.length === 0 && (
          <p className="soft none">
            {next !== null
              ? 'No matches among the most recent runs. Choose “Latest per job” to find jobs that run rarely.'
              : isFiltered
                ? 'No matching runs'
                : 'No runs yet'}
          </p>
        )}
        {hasMore && found.data !== undefined && (
          <button type="button" className="older" onClick={() => write('page', String(Math.min(PAGES_MAX, pages * 2)))}>
            Show older
          </button>
        )}
      </section>
    </>
  );
}

interface RunAgainProps {
  readonly path: string;
  readonly count: number;
  readonly onDone: () => void;
}

/** Replays the listed runs, each at most once. */
function RunAgain({ path, count, onDone }: RunAgainProps) {
  const orders = useOrders();
  const { may } = useRights();
  if (!may('run-again')) return null;
  return (
    <p>
      <button
        type="button"
        disabled={orders.isDisabled}
        onClick={() => orders.mutate([{ method: 'POST', path }], { onSuccess: onDone })}
      >
        {count === 1 ? 'Replay this run' : `Replay these ${count} runs`}
      </button>
      <Problem error={orders.error} />
    </p>
  );
}

function Search({ field, text }: { readonly field: string; readonly text: string }) {
  const [read, write] = useAddress();
  return (
    <input
      type="search"
      aria-label={text}
      placeholder={text}
      value={read(field)}
      onChange={({ target }) => write(field, target.value)}
    />
  );
}

/** Stores a timestamp in the URL, so that a link means the same in every time zone. */
function TimeFilter({ field, text, zone }: { readonly field: string; readonly text: string; readonly zone: string }) {
  const [read, write] = useAddress();
  const shown = read(field);
  return (
    <label>
      {text}
      <input
        type="datetime-local"
        value={isInstant(shown) ? localOf(Number(shown), zone) : ''}
        onChange={({ target: { value } }) => {
          const nextMs = instantOf(value, zone);
          write(field, Number.isNaN(nextMs) ? '' : String(nextMs));
        }}
      />
    </label>
  );
}

/** Returns why the run is waiting or why it failed, with its last line of output. */
function whyOf(run: ListedRun, zone: string): string {
  const { why = '', last_line: line } = run;
  return line === undefined ? waitOf(run, zone) : `${why}: ${line}`;
}

interface RowProps {
  readonly run: ListedRun;
  readonly precision: Precision;
  /** The list is grouped by job, and this row shows the job's latest run. */
  readonly isOfMany: boolean;
}

function Row({ run, precision, isOfMany }: RowProps) {
  const zone = useZone();
  const nowMs = useNow();
  const tookMs =
    run.took_ms ?? (run.started_at === null || run.finished_at !== null ? null : nowMs - Date.parse(run.started_at));
  const [first, ...others] = run.nodes;
  const why = whyOf(run, zone);
  return (
    <tr>
      <td className="time">
        <Link href={`/jobs/${part(run.job)}/runs/${part(run.id)}`}>{clock(timeOfRun(run), zone, precision)}</Link>
      </td>
      <td className="key">
        <Link href={isOfMany ? `/runs${query({ job: run.job })}` : `/jobs/${part(run.job)}`}>{nameOf(run.job)}</Link>
      </td>
      <td>
        <State kind={kindOfRun(run.state)}>{wordOfRun(run.state)}</State>
      </td>
      <td className={`soft why${why === '' ? '' : ' said'}`}>
        {[first, others.length > 0 ? `and ${others.length} more` : '', CAUSES[run.cause], why]
          .filter(Boolean)
          .join(', ')}
      </td>
      <td className="num soft">{tookMs === null ? '' : duration(Math.max(0, tookMs))}</td>
      <td className="num soft ended">{run.finished_at === null ? '' : clock(run.finished_at, zone)}</td>
    </tr>
  );
}
