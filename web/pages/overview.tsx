/** The overview page: what needs attention, then the state of queues, workflows and schedules. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Cluster, Member } from '../../src/api/cluster/schemas.ts';
import type { Attention } from '../../src/api/problems/schemas.ts';
import { isPaused, isTime } from '../api/api-types.ts';
import { query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { QUEUE_POLL_MS, useApi, useStaleness, useWrites } from '../api/queries.ts';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import { showToast } from '../components/toast.ts';
import { count, endOfPause } from '../format/text.ts';
import { useZone } from '../format/time.ts';
import { useJobs } from '../jobs/job-list.ts';
import { NewJob, NoJobs } from '../jobs/no-jobs.tsx';
import { PauseDialog } from '../jobs/pause-dialog.tsx';
import { AttentionCard } from '../monitoring/attention-card.tsx';
import { EarlierFailuresCard } from '../monitoring/earlier-failures-card.tsx';
import { useFailures, useSince } from '../monitoring/failures.ts';
import { describeCluster, headline } from '../monitoring/health.ts';
import { QueuesCard } from '../monitoring/queues-card.tsx';
import { RunningCard } from '../monitoring/running-card.tsx';
import { WorkflowsCard } from '../monitoring/workflows-card.tsx';
import { StartsCard } from '../timeline/starts.tsx';
import { TimelineCard } from '../timeline/timeline-card.tsx';

const LINES_MAX = 10;
const RESELECT_MS = 60_000;
const PROBLEMS_MAX = 1_000;
/** Jobs younger than this would fill only a sliver of an hour's timeline. */
const NEW_JOB_MS = 600_000;

export function OverviewPage(): ReactNode {
  const zone = useZone();
  const [openedMs] = useState(Date.now);
  // A backlog becomes a problem by ageing, which no change event announces.
  const found = useApi<Attention>(`/v1/attention?limit=${PROBLEMS_MAX}`, QUEUE_POLL_MS);
  const isUnknown = found.errorUpdatedAt > found.dataUpdatedAt;
  const attention = found.data?.body;
  const problems = attention?.items ?? [];
  const [since] = useSince();
  const failures = useFailures(since).data?.body.items ?? [];
  const cluster = useApi<Cluster>('/v1/cluster').data?.body;
  const isStale = useStaleness() !== null;
  const members = useApi<readonly Member[]>('/v1/members').data?.body;
  const soon = useJobs({ _sort: 'next', _end: LINES_MAX }, RESELECT_MS);
  const troubled = problems
    .filter((problem) => (!problem.is_queue || problem.is_scheduled) && problem.workflow === undefined)
    .map(({ job }) => job);
  const scheduled = soon.jobs.filter(({ next }) => isTime(next)).map(({ name }) => name);
  const names = [...new Set([...troubled.slice(0, LINES_MAX / 2), ...scheduled])].slice(0, LINES_MAX).sort();
  const span = soon.jobs.every(({ created_at: at }) => openedMs - Date.parse(at) < NEW_JOB_MS) ? '5m' : '1h';
  const pausedJobs = useJobs({ paused: 'true', _end: 1 }).total ?? 0;
  const paused = soon.jobs.find((job) => isPaused(job) && job.paused?.label === null)?.paused;

  if (soon.total === 0 && cluster?.awaits_restore !== true) return <NoJobs />;
  return (
    <>
      <PageHeader
        title={paused ? 'All jobs are paused.' : headline(cluster, isUnknown ? 'unknown' : attention, isStale)}
        tab="Overview"
        actions={<Actions isPaused={paused !== undefined} />}
      >
        {paused && (
          <p>
            <b>Scheduled runs are skipped {endOfPause(paused, zone)}.</b>
            {paused.by && ` Paused by ${paused.by}.`}
          </p>
        )}
        {!paused && pausedJobs > 0 && (
          <p>
            <Link href="/jobs?paused=true">{count(pausedJobs, 'job is', 'jobs are')} paused</Link>
          </p>
        )}
        <p>{cluster !== undefined && members !== undefined ? describeCluster(cluster, members) : '\u00a0'}</p>
        {isUnknown && (
          <p>
            Check the <Link href="/runs?phase=failed,partially-failed">failed runs</Link> and the queues instead.
          </p>
        )}
      </PageHeader>
      <AttentionCard attention={attention} cluster={cluster} failures={failures} />
      <div className="card-pair optional">
        <QueuesCard problems={problems} />
        <WorkflowsCard problems={problems} />
      </div>
      {names.length > 0 && <TimelineCard title="Schedules" jobs={names} nexts={soon.nexts} zone={zone} span={span} />}
      {soon.total !== undefined && <StartsCard zone={zone} span={span} hasPast />}
      <div className="card-pair">
        <RunningCard />
        <EarlierFailuresCard problems={problems} />
      </div>
    </>
  );
}

function Actions({ isPaused: isHeld }: { readonly isPaused: boolean }) {
  const writes = useWrites();
  const { may, isLimited } = usePermissions();
  const [isAsking, setIsAsking] = useState(false);
  const submit = (path: string, message: string) => {
    setIsAsking(false);
    writes.mutate([{ method: 'POST', path }], { onSuccess: () => showToast(message) });
  };
  return (
    <>
      {may('pause') &&
        !isLimited &&
        (isHeld ? (
          <button
            type="button"
            disabled={writes.isDisabled}
            onClick={() => submit('/v1/resume?all=true', 'The pause on all jobs was lifted.')}
          >
            Resume all
          </button>
        ) : (
          <button type="button" disabled={writes.isDisabled} onClick={() => setIsAsking(true)}>
            Pause all …
          </button>
        ))}
      <NewJob />
      <ErrorMessage error={writes.error} />
      {isAsking && (
        <PauseDialog
          what="all jobs"
          onNo={() => setIsAsking(false)}
          onPause={(fields) => submit(`/v1/pause${query({ all: 'true', ...fields })}`, 'All jobs are paused.')}
        />
      )}
    </>
  );
}
