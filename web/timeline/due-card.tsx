/** The card of due jobs, with the controls that select their window and label. */
import { memo } from 'react';
import type { Upcoming } from '../../src/api/upcoming/schemas.ts';
import { query } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { Choice } from '../components/choice.tsx';
import { Pagination, usePage } from '../components/pagination.tsx';
import { TimeFilter } from '../components/time-filter.tsx';
import { useUrlState } from '../components/url-state.ts';
import { count } from '../format/text.ts';
import { formatTime, isInstant, useDebounced } from '../format/time.ts';
import { DelayedWork, DueJobs, NotShown } from './due-jobs.tsx';
import { SPAN_CHOICES, type SpanName, useSpan } from './timeline-card.tsx';

const PER_PAGE = 200;

/** Memoised, because its page renders every second. */
export const DueCard = memo(function DueCard({
  zone,
  span: fallback,
}: {
  readonly zone: string;
  readonly span: SpanName;
}) {
  const [read, write] = useUrlState();
  const [span] = useSpan(fallback);
  const [from = '', to = ''] = [read('from'), read('to')].map((text) => (isInstant(text) ? text : ''));
  const label = useDebounced(read('label')).trim();
  const [key = '', value] = label.split(/\s*=\s*(.*)/s);
  const page = usePage();
  const { data, error } = useApi<Upcoming>(
    `/v1/upcoming${query({
      from,
      to: to || (Number(from) > Date.now() ? Number(from) + span.ms : `${span.ms / 1_000}s`),
      ...(value ? { [`metadata[${key}]`]: value } : {}),
      periods: 'true',
      _start: page * PER_PAGE,
      _end: (page + 1) * PER_PAGE,
    })}`,
  );
  const chooseSpan = (name: SpanName) => {
    write('to', '');
    write('span', name);
  };
  const upcoming = data?.body;
  return (
    <>
      <div className="filters">
        <Choice label="Time range" values={SPAN_CHOICES} value={to === '' ? span.name : ''} onChange={chooseSpan} />
        <div className="times-filter">
          <TimeFilter field="from" text="From" zone={zone} />
          <TimeFilter field="to" text="To" zone={zone} />
        </div>
        <input
          type="search"
          aria-label="Label"
          placeholder="Label, such as team=db"
          value={read('label')}
          onChange={({ target }) => write('label', target.value)}
        />
        {label !== '' && !value && <span className="soft">To filter by label, write name=value</span>}
      </div>
      <ErrorMessage error={error} />
      {upcoming !== undefined && (
        <Card title={titleOf(upcoming)} note={windowOf(upcoming, zone)}>
          {upcoming.items.length > 0 && <DueJobs upcoming={upcoming} zone={zone} />}
          <Pagination total={upcoming.total} perPage={PER_PAGE} />
          <DelayedWork jobs={upcoming.delayed} zone={zone} />
          <NotShown groups={upcoming.not_shown} />
        </Card>
      )}
    </>
  );
});

function titleOf({ items, total }: Upcoming): string {
  if (total <= 1) return total === 0 ? 'No due jobs' : '1 due job';
  return `${items.length === total ? 'All' : `${items.length} of`} ${count(total, 'due job')}, the rarest first`;
}

function windowOf({ from, to, items }: Upcoming, zone: string): string {
  const minute = (at: string) => formatTime(Math.floor(Date.parse(at) / 60_000) * 60_000, zone);
  const legend = items.some((job) => job.mean_duration_ms !== undefined) ? ' · a blue bar shows the mean duration' : '';
  return `${minute(from)} to ${minute(to)}, ${zone}${legend}`;
}
