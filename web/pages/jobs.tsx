/** The job list, with search, filters, recent outcomes and bulk actions. */
import { useState } from 'react';
import { Link } from 'wouter';
import type { Job, ScoreLine } from '../../src/api/job-schemas.ts';
import { describeTriggers, nextRunTime } from '../../src/jobs/dependencies.ts';
import { PARENT_STATUS_SUFFIXES } from '../../src/jobs/runs/describe-outcome.ts';
import { scheduleInWords } from '../../src/jobs/schedule/schedule-words.ts';
import { isPaused, isTime } from '../api/api-types.ts';
import { encodeSegment, query } from '../api/client.ts';
import { Allowed } from '../api/permissions.ts';
import { FAST_POLL_MS, SLOW_POLL_MS, useApi } from '../api/queries.ts';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import { Choice } from '../components/choice.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { Pagination, PER_PAGE, usePage } from '../components/pagination.tsx';
import { useUrlState } from '../components/url-state.ts';
import type { Status } from '../format/status.ts';
import { count, queuedText, withLocalTimes } from '../format/text.ts';
import { formatTime, formatTimeWithZone, fromNow, untilNext, useDebounced, useNow, useZone } from '../format/time.ts';
import { BulkActions } from '../jobs/bulk-actions.tsx';
import { EXEC_JOB, useJobs } from '../jobs/job-list.ts';
import { NewJob, NoJobs, OtherJobSources } from '../jobs/no-jobs.tsx';
import { useHasLeader } from '../monitoring/health.ts';
import { JobRankingPage } from '../statistics/job-ranking.tsx';
import { type Marker, markersOf } from '../timeline/markers.ts';

const STRIP = 30;

const STATES = [
  ['', 'All'],
  ['failed,partially_failed,missed', 'Failed or missed'],
  ['failed', 'Failed'],
  ['missed', 'Missed'],
  ['success', 'Succeeded'],
  ['untriggered', 'Never ran'],
] as const;

const STATE_FILTERS = [
  ['paused', 'Paused'],
  ['disabled', 'Disabled'],
] as const;

const SORT_ORDERS = [
  ['', 'Sort by name'],
  ['next', 'Sort by next run'],
  ['last_error', 'Sort by last failure'],
] as const;

export function JobsPage() {
  const [read] = useUrlState();
  return read('rank') === '' ? <JobList /> : <JobRankingPage />;
}

function JobList() {
  const [read, write] = useUrlState();
  const [selected, setSelected] = useState<ReadonlySet<string>>(new Set());
  const page = usePage();
  const [text, status, label, sort] = [useDebounced(read('q')), read('status'), read('label'), read('sort')];
  const [key = '', value] = label.split(/=(.*)/s);
  const isInCommands = read('in') === 'commands';
  const found = useJobs(
    {
      [isInCommands ? 'uses' : 'find']: text,
      status,
      disabled: read('disabled'),
      paused: read('paused'),
      ...(value === undefined ? {} : { [`metadata[${key}]`]: value }),
      _sort: sort,
      _order: sort === 'last_error' ? 'DESC' : '',
      _start: page * PER_PAGE,
      _end: (page + 1) * PER_PAGE,
    },
    // The server reads every job from disk to search its command.
    isInCommands ? SLOW_POLL_MS : FAST_POLL_MS,
  );
  const hasLeader = useHasLeader();
  const [{ jobs, seen }, hold] = useFrozenOnHover(
    { jobs: found.jobs, seen: { atMs: found.atMs, hasLeader } },
    found.queryKey,
  );
  const names = jobs.map(({ name }) => name);
  const score = useApi<readonly ScoreLine[]>(
    names.length === 0 ? null : `/v1/score${query({ jobs: names.join(','), from: 0, limit: STRIP })}`,
    FAST_POLL_MS,
  );
  const lines = new Map(score.data?.body.map((line) => [line.job, line]));
  const { total = 0 } = found;
  const isKnown = found.total !== undefined;
  const searched = isInCommands ? 'Command or URL' : 'Name, label or owner';
  const isFiltered =
    text !== '' || status !== '' || label !== '' || STATE_FILTERS.some(([field]) => read(field) !== '');
  const choose = (some: readonly string[], isChosen: boolean) =>
    setSelected(new Set([...[...selected].filter((name) => !some.includes(name)), ...(isChosen ? some : [])]));

  if (isKnown && total === 0 && !isFiltered) return <NoJobs />;
  return (
    <>
      <PageHeader
        title={isKnown ? `${count(total, 'job')}${isFiltered ? ' found' : ''}` : 'Jobs'}
        tab="Jobs"
        actions={
          <>
            <OtherJobSources />
            <NewJob />
          </>
        }
      />
      <ErrorMessage error={found.error} />
      <div className="filters">
        <input
          type="search"
          aria-label={searched}
          placeholder={searched}
          value={read('q')}
          onChange={({ target }) => write('q', target.value)}
        />
        {(text !== '' || isInCommands) && (
          <button type="button" aria-pressed={isInCommands} onClick={() => write('in', isInCommands ? '' : 'commands')}>
            In commands and URLs
          </button>
        )}
        <Choice label="Last outcome" values={STATES} value={status} onChange={(next) => write('status', next)} />
        {STATE_FILTERS.map(([field, words]) => (
          <button
            key={field}
            type="button"
            aria-pressed={read(field) === 'true'}
            onClick={() => write(field, read(field) === 'true' ? '' : 'true')}
          >
            {words}
          </button>
        ))}
        {label !== '' && (
          <button type="button" aria-label={`Remove filter ${label}`} onClick={() => write('label', '')}>
            {label} ✕
          </button>
        )}
        <select aria-label="Sort order" value={sort} onChange={({ target }) => write('sort', target.value)}>
          {SORT_ORDERS.map(([name, words]) => (
            <option key={name} value={name}>
              {words}
            </option>
          ))}
        </select>
        <Link href={`/jobs${query({ rank: 'success_rate', label })}`} className="btn">
          Statistics
        </Link>
      </div>
      <BulkActions names={[...selected]} shown={names} onChoose={(next) => setSelected(new Set(next))} />
      <section className="card" {...hold}>
        <table className="jobs">
          <thead>
            <tr>
              <th>
                <Allowed to="run">
                  <input
                    type="checkbox"
                    aria-label="Select all jobs on this page"
                    checked={names.length > 0 && names.every((name) => selected.has(name))}
                    onChange={({ target }) => choose(names, target.checked)}
                  />
                </Allowed>
              </th>
              <th>Name</th>
              <th>Schedule</th>
              <th>Last {STRIP} outcomes</th>
              <th>Last run</th>
              <th className="num">Next run</th>
            </tr>
          </thead>
          <tbody>
            {jobs.map((job) => (
              <Row
                key={job.name}
                job={job}
                line={lines.get(job.name)}
                seen={seen}
                isChosen={selected.has(job.name)}
                onChoose={choose}
              />
            ))}
          </tbody>
        </table>
        {isKnown && total === 0 && <p className="soft none">No matching jobs</p>}
        <Pagination total={found.lines} />
      </section>
      {found.hasExec && (
        <p className="soft">
          Commands run with <code>carillon exec</code> are not listed here.{' '}
          <Link href={`/runs${query({ job: EXEC_JOB })}`}>View their runs</Link>
        </p>
      )}
    </>
  );
}

const PARENTS: Readonly<Record<string, string>> = { missing: 'parent missing', disabled: 'parent disabled' };

function Row(props: {
  readonly job: Job;
  readonly line: ScoreLine | undefined;
  readonly seen: Parameters<typeof untilNext>[2];
  readonly isChosen: boolean;
  readonly onChoose: (names: readonly string[], isChosen: boolean) => void;
}) {
  const { job, line, seen, isChosen, onChoose } = props;
  const zone = useZone(job.zone);
  const nowMs = useNow();
  const last = [job.last_success, job.last_error].filter(isTime).sort().at(-1);
  const isSuspended = job.disabled || isPaused(job);
  const waits = queuedText(job, nowMs);
  return (
    <tr className={isSuspended ? 'off' : ''}>
      <td>
        <Allowed to="run">
          <input
            type="checkbox"
            aria-label={job.name}
            checked={isChosen}
            onChange={({ target }) => onChoose([job.name], target.checked)}
          />
        </Allowed>
      </td>
      <td className="key">
        <Link href={`/jobs/${encodeSegment(job.name)}`}>{job.name}</Link>
        {job.displayname !== '' && <small>{job.displayname}</small>}
      </td>
      <td className="when" title={job.schedule}>
        {describeTriggers({ ...job, schedule: withLocalTimes(scheduleInWords(job), zone) || job.schedule })}
      </td>
      <td className="outcomes">{line !== undefined && <Strip line={line} zone={zone} />}</td>
      <td className="last soft">
        {last === undefined ? (
          'never'
        ) : (
          <time title={`${formatTime(last, zone, 'second')}, ${zone}`}>{fromNow(last, nowMs)}</time>
        )}
      </td>
      <td className="num soft">
        {job.quarantine !== undefined ? (
          <b>quarantined</b>
        ) : isSuspended ? (
          job.disabled ? (
            'disabled'
          ) : (
            'paused'
          )
        ) : waits !== undefined ? (
          <Link href={`/runs${query({ job: job.name, phase: 'active' })}`}>{waits}</Link>
        ) : job.parent_status !== null && job.parent_status in PARENT_STATUS_SUFFIXES ? (
          (PARENTS[job.parent_status] ?? 'parent failed')
        ) : isTime(nextRunTime(job)) ? (
          <time title={`${formatTime(nextRunTime(job), zone, 'second')}, ${zone}`}>
            {untilNext(nextRunTime(job), nowMs, seen)}
          </time>
        ) : (
          '–'
        )}
      </td>
    </tr>
  );
}

const COUNT = 30;
const HEIGHTS: Readonly<Record<Status, number>> = {
  ok: 10,
  late: 14,
  run: 10,
  bad: 18,
  missed: 18,
  skip: 3,
  next: 3,
  blocked: 7,
  wait: 3,
  continued: 3,
};

/** A job's recent outcomes as narrow bars, which differ in height as well as colour. */
function Strip({ line, zone }: { readonly line: ScoreLine; readonly zone: string }) {
  const notes = markersOf({ ...line, next: [] }, Date.now()).slice(-COUNT);
  if (notes.length === 0) return null;
  const counts = new Map<string, number>();
  for (const { text } of notes) counts.set(text.replace(/,.*/, ''), (counts.get(text.replace(/,.*/, '')) ?? 0) + 1);
  const label = [...counts].map(([word, count]) => `${count} ${word}`).join(', ');
  return (
    <svg className="strip" width={COUNT * 5} height={20} role="img" aria-label={label}>
      {notes.map((note, at) => (
        <Bar key={note.atMs} note={note} x={at * 5} zone={zone} />
      ))}
    </svg>
  );
}

function Bar({ note, x, zone }: { readonly note: Marker; readonly x: number; readonly zone: string }) {
  const height = HEIGHTS[note.kind];
  return (
    <rect className={note.kind} x={x} y={19 - height} width={3.5} height={height} rx={1.2}>
      <title>{`${formatTimeWithZone(note.atMs, zone)} ${note.text}`}</title>
    </rect>
  );
}
