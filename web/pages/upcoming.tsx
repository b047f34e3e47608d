/** The upcoming page: the jobs that are due in a window, expected starts over time, and the next scheduled and delayed runs. */
import { useMemo } from 'react';
import { Link } from 'wouter';
import type { ScoreLine } from '../../src/api/job-schemas.ts';
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import { isTime } from '../api/api-types.ts';
import { encodeSegment, query } from '../api/client.ts';
import { FAST_POLL_MS, type Page, useApi } from '../api/queries.ts';
import { Card, PageHeader } from '../components/card.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { useUrlState } from '../components/url-state.ts';
import { count } from '../format/text.ts';
import {
  formatTime,
  formatTimeWithZone,
  fromNow,
  isLocalOffset,
  precisionOf,
  untilNext,
  useNow,
  useZone,
} from '../format/time.ts';
import { useJobs } from '../jobs/job-list.ts';
import { NoJobs } from '../jobs/no-jobs.tsx';
import { useHasLeader } from '../monitoring/health.ts';
import { DueCard } from '../timeline/due-card.tsx';
import { StartsCard } from '../timeline/starts.tsx';

const JOBS_MAX = 30;
const TIMES_MAX = 25;
/** The number of times fetched per job, and of delayed runs fetched in total. */
const FETCHED_MAX = 20;
const RESELECT_MS = 30_000;
const NAMED_MAX = 6;
const SPAN = '7d';

export function UpcomingPage() {
  const zone = useZone();
  const nowMs = useNow();
  const [read] = useUrlState();
  // The other cards cover all jobs from now on, so they would contradict a filter.
  const isFiltered = ['from', 'to', 'label'].some((field) => read(field) !== '');
  const soon = useJobs({ _sort: 'next', disabled: 'false', _end: JOBS_MAX }, RESELECT_MS);
  const names = useMemo(() => soon.jobs.filter(({ next }) => isTime(next)).map(({ name }) => name), [soon.jobs]);
  const to = Math.ceil(nowMs / RESELECT_MS) * RESELECT_MS + 7 * 86_400_000;
  const { data: lines, dataUpdatedAt: atMs } = useApi<readonly ScoreLine[]>(
    names.length === 0 ? null : `/v1/score${query({ jobs: names.join(','), limit: FETCHED_MAX, to })}`,
    FAST_POLL_MS,
  );
  const delayed = useApi<Page<ListedRun>>(`/v1/runs${query({ state: 'delayed', limit: FETCHED_MAX })}`, FAST_POLL_MS)
    .data?.body;
  const hasLeader = useHasLeader();
  const times = useMemo(() => {
    const planned = (lines?.body ?? []).map(({ job, next }) => next.map((at) => ({ at, job })));
    const later = (delayed?.items ?? []).flatMap(({ job, begins_at: at }) => (at === undefined ? [] : [{ at, job }]));
    return timesOf([...planned, later]).slice(0, TIMES_MAX);
  }, [lines, delayed]);
  const [{ shown, seen }, hold] = useFrozenOnHover({ shown: times, seen: { atMs, hasLeader } });
  const precision = precisionOf(shown.map(({ at }) => at));
  const next = times.find(({ at }) => Date.parse(at) > nowMs);
  if (soon.total === 0) return <NoJobs />;
  return (
    <>
      <PageHeader
        title={
          !hasLeader
            ? 'No runs can start without a leader'
            : next === undefined
              ? 'Nothing is due soon'
              : `The next run starts ${fromNow(next.at, nowMs)}`
        }
        tab="Upcoming"
        actions={
          <Link className="btn" href="/calendars">
            Calendars
          </Link>
        }
      >
        <p>
          {next === undefined
            ? 'Scheduled jobs appear here.'
            : `${hasLeader ? '' : 'Due next: '}${next.jobs.slice(0, 3).join(', ')}, ${formatTimeWithZone(next.at, zone)}.`}
        </p>
      </PageHeader>
      <DueCard zone={zone} span={SPAN} />
      {!isFiltered && <StartsCard zone={zone} span={SPAN} hasPast={false} />}
      {!isFiltered && (
        <Card
          title="Next runs"
          note={
            soon.total === undefined
              ? ''
              : `${isLocalOffset(zone) ? '' : `${zone}, `}for the ${count(names.length, 'job')} due first`
          }
          hold={hold}
        >
          <table className="times">
            <tbody>
              {shown.map(({ at, jobs }) => (
                <tr key={at}>
                  <td className="time">{formatTime(at, zone, precision)}</td>
                  <td className="soft num">{untilNext(at, nowMs, seen)}</td>
                  <td>
                    <span className="pills">
                      {jobs.slice(0, NAMED_MAX).map((job) => (
                        <Link key={job} href={`/jobs/${encodeSegment(job)}`}>
                          {job}
                        </Link>
                      ))}
                      {jobs.length > NAMED_MAX && <span>and {jobs.length - NAMED_MAX} more</span>}
                    </span>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </Card>
      )}
    </>
  );
}

interface Time {
  readonly at: string;
  readonly jobs: readonly string[];
}

interface Start {
  readonly at: string;
  readonly job: string;
}

/** Merges the lists by time, up to the end of the earliest truncated list. */
function timesOf(lists: readonly (readonly Start[])[]): readonly Time[] {
  const ends = lists.flatMap((starts) => (starts.length < FETCHED_MAX ? [] : [starts.at(-1)?.at ?? '']));
  const end = ends.sort()[0] ?? '9';
  const jobs = new Map<string, Set<string>>();
  for (const { at, job } of lists.flat()) if (at <= end) jobs.set(at, (jobs.get(at) ?? new Set()).add(job));
  return [...jobs]
    .map(([at, names]) => ({ at, jobs: [...names] }))
    .sort((left, right) => (left.at < right.at ? -1 : 1));
}
