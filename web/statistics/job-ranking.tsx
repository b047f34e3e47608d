/** The job list, ranked by the jobs' statistics. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { JobRanking, RankedJob, RankingSort } from '../../src/api/statistics/schemas.ts';
import { changeText, isSlower, percentText } from '../../src/jobs/statistics-figures.ts';
import { encodeSegment, query } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import { Pagination, PER_PAGE, usePage } from '../components/pagination.tsx';
import { useUrlState } from '../components/url-state.ts';
import { count } from '../format/text.ts';
import { dayOf, useDebounced } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { dayNumber } from './day-scale.ts';
import { DayStrip } from './day-strip.tsx';
import { PeriodChoice, usePeriod } from './period.tsx';
import { durationText, headlineOf, outcomesText } from './statistics-text.ts';

interface Column {
  readonly sort: RankingSort;
  readonly heading: string;
  readonly isAscending?: boolean;
  readonly cellOf: (job: RankedJob) => ReactNode;
}

const COLUMNS: readonly Column[] = [
  { sort: 'runs', heading: 'Runs', cellOf: ({ runs }) => runs.toLocaleString('en') },
  { sort: 'success_rate', heading: 'Success rate', isAscending: true, cellOf: successRateOf },
  { sort: 'success_rate_change', heading: 'Rate change', isAscending: true, cellOf: rateChangeOf },
  { sort: 'duration', heading: 'Mean duration', cellOf: (job) => durationText(job.mean_duration_ms) },
  { sort: 'change', heading: 'Duration change', cellOf: durationChangeOf },
];

const STRIP_WIDTH = 210;

export function JobRankingPage(): ReactNode {
  const [read, write] = useUrlState();
  const [page, period] = [usePage(), usePeriod()];
  const sort = COLUMNS.find((column) => column.sort === read('rank'))?.sort ?? 'success_rate';
  const [text, label] = [useDebounced(read('q').trim()), useDebounced(read('label').trim())];
  const [key = '', value] = label.split(/\s*=\s*(.*)/s);
  const filters = { q: text, ...(value === undefined ? {} : { [`metadata[${key}]`]: value }) };
  const pathOf = (at: number): string =>
    `/v1/stats/jobs${query({ ...filters, since: period.since, days: 'true', _sort: sort, _start: at * PER_PAGE, _end: (at + 1) * PER_PAGE })}`;
  // A ranking reads the statistics of every job, so it is not refetched after each run.
  const { data, error } = useApi<JobRanking>(pathOf(page), false);
  const top = useApi<JobRanking>(pathOf(0), false).data;
  const ranking = data?.body;
  const days = ranking && dayNumber(ranking.until) - dayNumber(ranking.since);
  // The previous response stays visible while the next one loads, and its headline needs its own order.
  const topSort = COLUMNS.find((column) => column.sort === new URLSearchParams(top?.path ?? '').get('_sort'))?.sort;
  return (
    <>
      <PageHeader
        title={top === undefined || topSort === undefined ? 'Job statistics' : headlineOf(topSort, top.body)}
        tab="Job statistics"
        actions={
          <Link href={`/jobs${query({ q: text, label })}`} className="btn">
            Job list
          </Link>
        }
      >
        <p role="status">
          {ranking !== undefined &&
            `${count(ranking.total, 'job')}, today and in the previous ${days} days (UTC), compared with the period before.`}
        </p>
      </PageHeader>
      <div className="filters">
        <input
          type="search"
          aria-label="Name"
          placeholder="Name"
          value={read('q')}
          onChange={({ target }) => write('q', target.value)}
        />
        <input
          type="search"
          aria-label="Label"
          placeholder="Label: team=shop"
          value={read('label')}
          onChange={({ target }) => write('label', target.value)}
        />
        <PeriodChoice />
        <select aria-label="Ranking" value={sort} onChange={({ target }) => write('rank', target.value)}>
          {COLUMNS.map((column) => (
            <option key={column.sort} value={column.sort}>
              Rank by {column.heading.toLowerCase()}
            </option>
          ))}
        </select>
      </div>
      {label !== '' && value === undefined && (
        <p className="soft label-hint" role="alert">
          Not filtered by label: write it as <code>key=value</code>.
        </p>
      )}
      <ErrorMessage error={error} />
      {ranking !== undefined && ranking.total > 0 && (
        <section className="card">
          <table className="ranking">
            <thead>
              <tr>
                <th>Job</th>
                <th>Outcomes, last {days} days</th>
                {COLUMNS.map((column) => (
                  <Heading key={column.sort} column={column} isSorted={column.sort === sort} />
                ))}
              </tr>
            </thead>
            <tbody>
              {ranking.items.map((job) => (
                <Row key={job.name} job={job} ranking={ranking} period={period.name} />
              ))}
            </tbody>
          </table>
          {ranking.items.some(isPartlyCompared) && (
            <p className="soft">* The job’s statistics cover only a part of the period before.</p>
          )}
          <Pagination total={ranking.total} />
        </section>
      )}
    </>
  );
}

function Heading({ column, isSorted }: { readonly column: Column; readonly isSorted: boolean }): ReactNode {
  const [, write] = useUrlState();
  const { sort, heading, isAscending } = column;
  return (
    <th className="num" aria-sort={isSorted ? (isAscending ? 'ascending' : 'descending') : undefined}>
      <button type="button" className="link" onClick={() => write('rank', sort)}>
        {heading}
      </button>
      {isSorted && <span aria-hidden="true">{isAscending ? ' ↑' : ' ↓'}</span>}
    </th>
  );
}

function Row(props: { readonly job: RankedJob; readonly ranking: JobRanking; readonly period: string }): ReactNode {
  const { job, ranking, period } = props;
  const [first, last] = [dayNumber(ranking.since), dayNumber(ranking.until)];
  return (
    <tr>
      <td className="key">
        <Link href={`/jobs/${encodeSegment(job.name)}${query({ period })}`}>{displayNameOf(job.name)}</Link>
        {job.partial && <small>statistics since {dayOf(Date.parse(job.begins_at), 'UTC')}</small>}
      </td>
      <td className="outcomes">
        <svg className="strip" width={STRIP_WIDTH} height={20} role="img">
          <title>{outcomesText(job)}</title>
          <path className="grid" d={`M0 19.5H${STRIP_WIDTH}`} />
          <DayStrip days={job.days ?? []} first={first} last={last} left={0} width={STRIP_WIDTH} bottom={19.5} />
        </svg>
      </td>
      {COLUMNS.map(({ sort, heading, cellOf }) => (
        <td key={sort} className="num" data-heading={heading}>
          {cellOf(job)}
        </td>
      ))}
    </tr>
  );
}

function isPartlyCompared(job: RankedJob): boolean {
  return job.previous_partial && job.success_rate_change !== null;
}

/** Missed times lower the rate although they are not runs. */
function successRateOf({ success_rate: rate, missed }: RankedJob): ReactNode {
  return (
    <>
      {percentText(rate)}
      {missed > 0 && <span className="soft"> ({missed.toLocaleString('en')} missed)</span>}
    </>
  );
}

function rateChangeOf(job: RankedJob): ReactNode {
  const { success_rate_change: change } = job;
  if (change === null) return '–';
  const points = `${change < 0 ? '−' : '+'}${percentText(Math.abs(change)).replace('%', ' points')}`;
  return <Change text={change === 0 ? 'none' : points} isWorse={change < 0} job={job} />;
}

function durationChangeOf(job: RankedJob): ReactNode {
  const { duration_change: change } = job;
  return change === null ? '–' : <Change text={changeText(change)} isWorse={isSlower(change)} job={job} />;
}

function Change({ text, isWorse, job }: { readonly text: string; readonly isWorse: boolean; readonly job: RankedJob }) {
  return (
    <span className={isWorse ? 'worse' : 'soft'}>
      {text}
      {isPartlyCompared(job) && '*'}
    </span>
  );
}
