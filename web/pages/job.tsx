/** The job page: schedule, run history and definition. */

import { useState } from 'react';
import { Link, Redirect } from 'wouter';
import type { Job, Preview, ScoreLine } from '../../src/api/job-schemas.ts';
import type { Queue } from '../../src/api/queues/schemas.ts';
import type { Execution, ListedRun } from '../../src/api/runs/schemas.ts';
import { pluralize } from '../../src/base/text/pluralize.ts';
import { HOUR_MS } from '../../src/base/time-units.ts';
import { documentTriggers } from '../../src/jobs/dependencies.ts';
import { kindOf } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { describeRetention } from '../../src/jobs/runs/retention-text.ts';
import { isPaused, isTime } from '../api/api-types.ts';
import { ApiError, encodeSegment, query } from '../api/client.ts';
import { FAST_POLL_MS, type Page, useApi } from '../api/queries.ts';
import { ROOT } from '../api/root.ts';
import { Card, PageHeader } from '../components/card.tsx';
import { definitionOf, writeDraft } from '../format/job-document.ts';
import { count, endOfPause, pairsOf, skippedTimes, triggersText, withLocalTimes } from '../format/text.ts';
import { formatTime, isSameOffset, precisionOf, useZone } from '../format/time.ts';
import { BackfillsCard } from '../jobs/backfills-card.tsx';
import { CommandWarning } from '../jobs/command-warning.tsx';
import { DeliveriesCard } from '../jobs/deliveries-card.tsx';
import { JobActions } from '../jobs/job-actions.tsx';
import { JobDescription } from '../jobs/job-description.tsx';
import { EXEC_JOB } from '../jobs/job-list.ts';
import { NoSuchJob } from '../jobs/no-jobs.tsx';
import { quarantineText, ReleaseButton } from '../jobs/quarantine.tsx';
import { RangesCard } from '../jobs/ranges-card.tsx';
import { History, WhyNow } from '../jobs/run-history.tsx';
import { Versions } from '../jobs/versions.tsx';
import { backlogText, queuePath } from '../queues/queue-text.ts';
import { SchedulesCard } from '../queues/schedules-card.tsx';
import { StatisticsCard } from '../statistics/statistics-card.tsx';
import { spanFor, TimelineCard } from '../timeline/timeline-card.tsx';
import { DependenciesCard } from '../workflows/dependencies-card.tsx';

const MEANING_MAX = 160;
/** Schedules that are not time-based. */
const TIMELESS: ReadonlySet<string> = new Set(['@manually', '@reboot']);

export function JobPage({ name }: { readonly name: string }) {
  const path = `/v1/jobs/${encodeSegment(name)}`;
  const found = useApi<Job>(`${path}?queue_schedules=true`, FAST_POLL_MS);
  const job = found.data?.body;
  const zone = useZone(job?.zone);
  // Remember the 404, because a refetch clears the error.
  const [isGone, setIsGone] = useState(false);
  const isNotFound = found.error instanceof ApiError && found.error.status === 404;
  if (isNotFound !== isGone && (isNotFound || job !== undefined)) setIsGone(isNotFound);
  const line = useApi<ScoreLine>(`${path}/score${query({ from: 0, limit: 100 })}`, FAST_POLL_MS).data?.body;
  const { isScheduled, parents } = documentTriggers(job ?? {});
  const preview = useApi<Preview>(job === undefined || !isScheduled ? null : `${path}/preview?count=3`).data?.body;
  const isOver = preview !== undefined && preview.times.length === 0;
  const delayed = useApi<Page<ListedRun>>(
    isOver ? `/v1/runs${query({ job: name, state: 'delayed', limit: 1 })}` : null,
    FAST_POLL_MS,
  );
  const runs =
    useApi<Page<ListedRun>>(`/v1/runs${query({ job: name, limit: 100 })}`, FAST_POLL_MS).data?.body.items ?? [];
  const executions =
    useApi<readonly Execution[]>(`${path}/executions${query({ _end: 100, output_size_limit: 1 })}`, FAST_POLL_MS).data
      ?.body ?? [];

  if (name === EXEC_JOB) return <Redirect to={`/runs${query({ job: name })}`} replace />;
  if (isGone)
    return (
      <>
        <NoSuchJob name={name} />
        <Versions job={name} zone={zone} />
      </>
    );
  if (job === undefined) return <PageHeader title={name} />;
  return (
    <>
      <PageHeader title={job.displayname === '' ? name : job.displayname} tab={name} actions={<JobActions job={job} />}>
        {job.displayname !== '' && <p className="mono soft">{name}</p>}
        <JobDescription text={job.description} />
        {job.quarantine !== undefined && (
          <p role="alert">
            <b>Quarantined.</b> {quarantineText(job.quarantine, zone)} <ReleaseButton job={name} />
          </p>
        )}
        {isScheduled && <ScheduleSummary job={job} preview={preview} delayed={delayed.data?.body.items[0]} />}
        {parents.length > 0 && (!isScheduled || job.waiting_since != null) && <WhyNow job={name} zone={zone} />}
        {job.queue_schedules !== undefined && (
          <p>
            Also started by <b>{pluralize(job.queue_schedules.count, 'queue schedule')}</b>.
          </p>
        )}
        {job.paused?.hold && isPaused(job) && <p>Manual and enqueued runs are held until the pause ends.</p>}
        {job.taken?.is_maintenance && (
          <p>
            Maintenance period until <b>{formatTime(job.taken.until, zone)}</b>: its problems are silenced.
          </p>
        )}
        <CommandWarning job={job} />
        <Backlog job={job} />
        <Labels job={job} />
      </PageHeader>
      {job.queue_schedules !== undefined && <SchedulesCard key={name} name={name} />}
      <BackfillsCard job={name} />
      <TimelineCard isNamed={false} jobs={[name]} zone={zone} span={spanFor(intervalOf(preview))} />
      {job.nats_stream !== undefined && <RangesCard job={name} />}
      {job.webhook !== undefined && <DeliveriesCard job={name} zone={zone} />}
      <DependenciesCard name={name} zone={zone} />
      <StatisticsCard job={name} />
      <div className="cols">
        <History job={name} isExplained={!isScheduled} line={line} runs={runs} executions={executions} zone={zone} />
        <div className="side">
          <JobSummary job={job} />
          <Versions job={name} zone={zone} />
        </div>
      </div>
    </>
  );
}

function intervalOf(preview: Preview | undefined): number {
  const [first, second] = preview?.times ?? [];
  return first === undefined || second === undefined ? HOUR_MS : Date.parse(second.utc) - Date.parse(first.utc);
}

interface ScheduleSummaryProps {
  readonly job: Job;
  readonly preview: Preview | undefined;
  /** The job's next delayed run. */
  readonly delayed: ListedRun | undefined;
}

function ScheduleSummary({ job, preview, delayed }: ScheduleSummaryProps) {
  const zone = useZone(job.zone);
  if (preview === undefined) return <p>&nbsp;</p>;
  // Use the schedule's zone, as the description does.
  const times = preview.times.map(({ utc }) => utc);
  const [next, ...later] = times.map((at) => formatTime(at, preview.zone, precisionOf(times)));
  const [first = ''] = times;
  const own =
    next === undefined || isSameOffset(first, zone, preview.zone) ? '' : ` (${formatTime(first, zone)} ${zone})`;
  // Some cron expressions have descriptions that are too long to show.
  const meaning = preview.meaning.length > MEANING_MAX ? `Schedule: ${preview.schedule}` : preview.meaning;
  return (
    <p>
      {triggersText(`${withLocalTimes(meaning, preview.zone, formatTime)}, ${preview.zone}`, job)}.{' '}
      {job.quarantine !== undefined ? null : job.disabled ? (
        <b>This job is disabled.</b>
      ) : isPaused(job) && job.paused !== null ? (
        <b>{pauseOf(job.paused, zone)}.</b>
      ) : next === undefined && delayed?.begins_at != null ? (
        <>
          Next: <b>{formatTime(delayed.begins_at, zone)}</b>, a{' '}
          <Link href={`/runs${query({ job: job.name, phase: 'delayed' })}`}>delayed run</Link>.
        </>
      ) : next === undefined ? (
        !TIMELESS.has(job.schedule) && job.queue_schedules === undefined && 'No future runs.'
      ) : (
        <>
          Next: <b>{next}</b>
          {own}
          {later.map((time) => `, ${time}`)}.{skippedTimes(preview)}
        </>
      )}
    </p>
  );
}

function pauseOf(pause: NonNullable<Job['paused']>, zone: string): string {
  return `Paused${pauseScope(pause.label)}${pause.by === undefined ? '' : ` by ${pause.by}`} ${endOfPause(pause, zone)}`;
}

/** `label` is undefined if only this job is paused, and null if all jobs are. */
function pauseScope(label: string | null | undefined): string {
  if (label === undefined) return '';
  return label === null ? ' (all jobs)' : ` (all jobs with ${label})`;
}

/** Links to the queue page if the job is a queue or has a backlog. */
function Backlog({ job }: { readonly job: Job }) {
  const queue = useApi<Queue>(`/v1/queues/${encodeSegment(job.name)}`).data?.body;
  if (queue === undefined) return null;
  const parts = [backlogText([queue]), queue.failed > 0 && count(queue.failed, 'failed run')].filter(Boolean);
  if (parts.length === 0 && job.executor !== 'worker') return null;
  return (
    <p>
      {parts.length === 0 ? 'No runs are waiting' : parts.join(', ')}.{' '}
      <Link href={queuePath(job.name)}>View the queue</Link>
    </p>
  );
}

function Labels({ job }: { readonly job: Job }) {
  const tags = pairsOf(job.tags);
  return (
    <p className="pills">
      {pairsOf(job.metadata).map((label) => (
        <Link key={label} href={`/jobs${query({ label })}`}>
          {label}
        </Link>
      ))}
      <span>{tags.length === 0 ? 'on any node' : `on nodes with ${tags.join(', ')}`}</span>
      {!isTime(job.last_success) && !isTime(job.last_error) && <span>never ran</span>}
      {job.by && <span>changed by {job.by}</span>}
    </p>
  );
}

function JobSummary({ job }: { readonly job: Job }) {
  const { executor, executor_config: config } = job;
  return (
    <Card title="Summary">
      <pre className="command">{taskOf(executor, config ?? {})}</pre>
      <p className="soft">{rules(job).join(' ')}</p>
      <p className="soft">{describeRetention(job)}</p>
      {job.webhook !== undefined && (
        <p className="soft">
          Webhook URL: <code>{new URL(job.webhook.replace(/^\//, ''), ROOT).href}</code>.
        </p>
      )}
      <details>
        <summary>Full definition</summary>
        <pre className="definition">{writeDraft(definitionOf(job))}</pre>
      </details>
    </Card>
  );
}

/** Joins the executor's required options, as in `GET https://example.org/`. */
function taskOf(executor: string, config: Readonly<Record<string, unknown>>): string {
  const { options = {}, task = '' } = kindOf(executor) ?? {};
  const needed = Object.keys(options).filter((name) => name !== task && options[name]?.isNeeded === true);
  const words = [...needed, task].map((name) => config[name]).filter((word) => word !== undefined);
  return words.length === 0 ? executor : words.map(String).join(' ');
}

const CONCURRENCY_TEXTS: Readonly<Record<string, string>> = {
  forbid: 'A scheduled run is skipped if the previous run is still active.',
  queue: 'A scheduled run is queued until the previous run finishes.',
  'queue-all': 'All runs execute one at a time, including manual and event-triggered runs.',
  replace: 'A new run cancels the previous run if it is still active.',
};

function rules(job: Job): readonly string[] {
  const { retries, timeout, executor_config: config, concurrency, targets, owner } = job;
  const timeouts = [timeout, config?.['timeout']].filter(Boolean);
  return [
    retries === 0 ? 'No retries.' : `Up to ${retries + 1} attempts.`,
    ...(timeouts.length === 0 ? [] : [`Times out after ${timeouts.join(' or ')}.`]),
    CONCURRENCY_TEXTS[String(concurrency)] ?? 'Runs may overlap.',
    ...(typeof targets === 'number'
      ? [`Runs on ${targets} ${targets === 1 ? 'node' : 'nodes'}.`]
      : [targets === 'all' ? 'Runs on all matching nodes.' : 'Runs on the cluster’s default number of nodes.']),
    ...(owner === '' ? [] : [`Owner: ${owner}.`]),
  ];
}
