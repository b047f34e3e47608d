/** The jobs that are due in a window, the rarest first, each with its times on a shared axis. */
import { useState } from 'react';
import { Link } from 'wouter';
import type { Upcoming } from '../../src/api/upcoming/schemas.ts';
import { describeDelayed, describeSkipped, NOT_SHOWN } from '../../src/jobs/schedule/not-shown.ts';
import { encodeSegment } from '../api/client.ts';
import { count } from '../format/text.ts';
import { duration, formatTime } from '../format/time.ts';
import { ticks, useWidth } from './timeline.tsx';

type DueJob = Upcoming['items'][number];
type Period = NonNullable<DueJob['periods']>[number];

/** A job with more runs in the window is frequent. Frequent jobs share one row if the list is long. */
const RARE_RUNS_MAX = 30;
const UNFOLDED_JOBS_MAX = 12;
const DELAYED_JOBS_MAX = 10;
/** The room for an axis label, in px. */
const LABEL_WIDTH = 44;

export function DueJobs({ upcoming, zone }: { readonly upcoming: Upcoming; readonly zone: string }) {
  const [isOpen, setOpen] = useState(false);
  const [box, width] = useWidth();
  const { items } = upcoming;
  const [fromMs, toMs] = [Date.parse(upcoming.from), Date.parse(upcoming.to)];
  const share = (atMs: number) => Math.min(1, Math.max(0, (atMs - fromMs) / (toMs - fromMs)));
  const marks = ticks(fromMs, toMs, width, zone, LABEL_WIDTH);
  const axis: Axis = { x: (atMs) => share(atMs) * width, width, marks, zone };
  const rare = items.filter((job) => job.count <= RARE_RUNS_MAX);
  const frequent = items.slice(rare.length);
  const isFoldable = items.length > UNFOLDED_JOBS_MAX && rare.length > 0 && frequent.length > 1;
  const row = (job: DueJob) => (
    <tr key={job.job}>
      <td className="key">
        <Link href={`/jobs/${encodeSegment(job.job)}`}>{job.job}</Link>
        {notesOf(job) !== '' && <small>{notesOf(job)}</small>}
      </td>
      <td className="time soft">{formatTime(job.first, zone)}</td>
      <td className="num soft">{job.count.toLocaleString('en')}</td>
      <td>
        <Lane axis={axis} label={describe(job, zone)} periods={job.periods ?? []} tookMs={job.mean_duration_ms} />
      </td>
    </tr>
  );
  return (
    <table className="due">
      <thead>
        <tr>
          <th>Job</th>
          <th>First</th>
          <th className="num">Runs</th>
          <th>
            <div ref={box}>
              <span className="unseen">Times</span>
              <svg height={18} aria-hidden="true">
                {marks
                  .filter(({ atMs, text }) => axis.x(atMs) + text.length * 6.4 < width + 8)
                  .map(({ atMs, text }) => (
                    <text key={atMs} className="tick" x={axis.x(atMs)} y={12}>
                      {text}
                    </text>
                  ))}
              </svg>
            </div>
          </th>
        </tr>
      </thead>
      <tbody>
        {rare.map(row)}
        {isFoldable && (
          <tr>
            <td colSpan={2}>
              <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
                {count(frequent.length, 'frequent job')} <span aria-hidden="true">{isOpen ? '▾' : '▸'}</span>
              </button>
            </td>
            <td className="num soft">{frequent.reduce((sum, job) => sum + job.count, 0).toLocaleString('en')}</td>
            <td>
              <Lane axis={axis} label="The times of all frequent jobs" periods={isOpen ? [] : combine(frequent)} />
            </td>
          </tr>
        )}
        {(isOpen || !isFoldable) && frequent.map(row)}
      </tbody>
    </table>
  );
}

interface Axis {
  readonly x: (atMs: number) => number;
  readonly width: number;
  readonly marks: ReturnType<typeof ticks>;
  readonly zone: string;
}

function Lane(props: {
  readonly axis: Axis;
  readonly label: string;
  readonly periods: readonly Period[];
  readonly tookMs?: number | undefined;
}) {
  const { axis, label, periods, tookMs = 0 } = props;
  const { x, width, marks, zone } = axis;
  return (
    <svg height={28} role="img" aria-label={label}>
      <path className="grid" d={`M0 14H${width}${marks.map(({ atMs }) => `M${x(atMs)} -99V99`).join('')}`} />
      {periods.map(({ first, last, count: runs }) => {
        const [start, end] = [x(Date.parse(first)), x(Date.parse(last) + tookMs)];
        const isBand = runs > 1 || periods.length > RARE_RUNS_MAX;
        const until = runs === 1 ? '' : ` to ${formatTime(last, zone)}: ${count(runs, 'run')}`;
        return (
          <g key={first}>
            <title>{`${formatTime(first, zone)}${until}`}</title>
            <path className={isBand ? 'band' : 'band lasts'} d={`M${start} 14H${end}`} />
            {!isBand && <circle className="next" cx={start} cy={14} r={4.5} />}
          </g>
        );
      })}
    </svg>
  );
}

/** Merges the overlapping periods of several jobs. */
function combine(jobs: readonly DueJob[]): readonly Period[] {
  const all = jobs.flatMap(({ periods = [] }) => periods);
  const merged: Period[] = [];
  for (const period of all.sort((left, right) => Date.parse(left.first) - Date.parse(right.first))) {
    const before = merged.at(-1);
    if (before === undefined || Date.parse(period.first) > Date.parse(before.last)) merged.push(period);
    else {
      const last = Date.parse(period.last) > Date.parse(before.last) ? period.last : before.last;
      merged[merged.length - 1] = { first: before.first, last, count: before.count + period.count };
    }
  }
  return merged;
}

function notesOf({ skipped, jitter_ms: jitterMs }: DueJob): string {
  return [...describeSkipped(skipped), ...(jitterMs ? [`starts up to ${duration(jitterMs)} later`] : [])].join(', ');
}

function describe(job: DueJob, zone: string): string {
  const took = job.mean_duration_ms === undefined ? '' : `; takes ${duration(job.mean_duration_ms)} on average`;
  return `${job.schedule} in ${job.zone}; last at ${formatTime(job.last, zone)}${took}`;
}

export function DelayedWork({ jobs, zone }: { readonly jobs: Upcoming['delayed']; readonly zone: string }) {
  if (jobs.length === 0) return null;
  return (
    <p className="soft">
      Also due:{' '}
      {jobs.slice(0, DELAYED_JOBS_MAX).map((work, index) => (
        <span key={work.job}>
          {index > 0 && '; '}
          {describeDelayed(work)} of <Link href={`/jobs/${encodeSegment(work.job)}`}>{work.job}</Link>, from{' '}
          {formatTime(work.first, zone)}
        </span>
      ))}
      {jobs.length > DELAYED_JOBS_MAX && `; and runs of ${count(jobs.length - DELAYED_JOBS_MAX, 'other job')}`}
    </p>
  );
}

export function NotShown({ groups }: { readonly groups: Upcoming['not_shown'] }) {
  return groups.map(({ reason, jobs, examples }) => (
    <p key={reason} className="soft not-shown">
      Not shown: {count(jobs, 'job')} {NOT_SHOWN[reason]}:{' '}
      {examples.map((name, index) => (
        <span key={name}>
          {index > 0 && ', '}
          <Link href={`/${reason === 'queue-schedules' ? 'queues' : 'jobs'}/${encodeSegment(name)}`}>{name}</Link>
        </span>
      ))}
      {jobs > examples.length && ', …'}
    </p>
  ));
}
