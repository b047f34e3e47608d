/** The overview page: what needs attention, what is running and what is due next. */
import { useMemo, useState } from 'react';
import { Link } from 'wouter';
import type { Cluster, Member } from '../../src/api/cluster/schemas.ts';
import type { Queues } from '../../src/api/queues/schemas.ts';
import type { Failures } from '../../src/api/runs/schemas.ts';
import { isPaused } from '../api/api-types.ts';
import { query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { useApi, useStaleness, useWrites } from '../api/queries.ts';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import { showToast } from '../components/toast.ts';
import { count, endOfPause } from '../format/text.ts';
import { instantOf, localOf, useNow, useZone } from '../format/time.ts';
import { EXEC_JOB, useJobs } from '../jobs/job-list.ts';
import { NewJob, NoJobs } from '../jobs/no-jobs.tsx';
import { PauseDialog } from '../jobs/pause-dialog.tsx';
import { AttentionCard, lateJobs } from '../monitoring/attention-card.tsx';
import { formatSince, hasRecovered, isSpan, SINCE, useFailures, useSince } from '../monitoring/failures.ts';
import { describeCluster, headline } from '../monitoring/health.ts';
import { RunningCard } from '../monitoring/running-card.tsx';
import { hasWaitedLong, isBehind } from '../queues/queue-text.ts';
import { StartsCard } from '../timeline/starts.tsx';
import { TimelineCard, useTimelineRows } from '../timeline/timeline-card.tsx';

const LINES_MAX = 12;
const RESELECT_MS = 60_000;
const SPAN = '1h';
const QUEUES_MAX = 200;
const CHECK_MS = 10_000;

export function OverviewPage() {
  const zone = useZone();
  const [since, setSince] = useSince();
  const found = useFailures(since);
  const failures = found.data?.body;
  const cluster = useApi<Cluster>('/v1/cluster').data?.body;
  const isStale = useStaleness() !== null;
  const members = useApi<readonly Member[]>('/v1/members').data?.body;
  const soon = useJobs({ _sort: 'next', _end: LINES_MAX }, RESELECT_MS);
  const names = useMemo(() => {
    const failing = (failures?.items ?? []).filter((item) => item.is_lasting && item.job !== EXEC_JOB);
    const all = [...failing.slice(0, LINES_MAX / 2).map(({ job }) => job), ...soon.jobs.map(({ name }) => name)];
    return [...new Set(all)].slice(0, LINES_MAX).sort();
  }, [failures, soon.jobs]);
  const late = lateJobs(useTimelineRows(names, SPAN), failures?.items ?? []);
  const backlog = useApi<Queues>(`/v1/queues${query({ _sort: 'oldest', _end: QUEUES_MAX })}`);
  const { items: queues = [], total: queuesTotal } = backlog.data?.body ?? {};
  const nowMs = useNow(CHECK_MS);
  const behind = queues.filter((queue) => isBehind(queue, nowMs));
  // The list starts with the longest wait, so a queue that is not listed has waited no longer than any that is.
  const isComplete = queues.length === queuesTotal || queues.some((queue) => !hasWaitedLong(queue, nowMs));
  const pausedJobs = useJobs({ paused: 'true', _end: 1 }).total ?? 0;
  const paused = soon.jobs.find((job) => isPaused(job) && job.paused?.label === null)?.paused;

  if (soon.total === 0) return <NoJobs />;
  return (
    <>
      <PageHeader
        title={
          paused
            ? 'All jobs are paused.'
            : headline(
                cluster,
                failures === undefined || backlog.isPending
                  ? undefined
                  : {
                      ...countsOf(failures, [...late.map(({ job }) => job), ...behind.map(({ name }) => name)]),
                      since: formatSince(since, zone),
                      isComplete,
                    },
                isStale,
              )
        }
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
      </PageHeader>
      <div className="cols needs-first">
        <div>
          <TimelineCard jobs={names} nexts={soon.nexts} zone={zone} span={SPAN} />
          <StartsCard zone={zone} span={SPAN} hasPast />
        </div>
        <div>
          <AttentionCard
            failures={failures}
            error={found.error}
            late={late}
            behind={behind}
            queues={queues}
            cluster={cluster}
            since={<SinceChoice since={since} zone={zone} onChange={setSince} />}
          />
          <RunningCard queues={queues} />
        </div>
      </div>
    </>
  );
}

/** `others` are the jobs that are late or behind. A job with several problems counts once. */
function countsOf({ items }: Failures, others: readonly string[]) {
  const lasting = items.filter((item) => item.is_lasting);
  const open = lasting.filter((item) => item.taken === undefined).map(({ job }) => job);
  return {
    needs: new Set([...open, ...others]).size,
    taken: lasting.length - open.length,
    over: items.filter(hasRecovered).length,
  };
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

const DAY_MS = 86_400_000;
const CUSTOM = 'own';

interface SinceChoiceProps {
  readonly since: string;
  readonly zone: string;
  readonly onChange: (since: string) => void;
}

/** Selects the period for which failures are listed: a preset or a custom start time. */
function SinceChoice({ since, zone, onChange }: SinceChoiceProps) {
  const isCustom = !isSpan(since);
  return (
    <span className="since">
      <select
        aria-label="Period"
        value={isCustom ? CUSTOM : since}
        onChange={({ target: { value } }) => onChange(value === CUSTOM ? String(Date.now() - DAY_MS) : value)}
      >
        {SINCE.map(([value, text]) => (
          <option key={value} value={value}>
            since {text}
          </option>
        ))}
        <option value={CUSTOM}>since …</option>
      </select>
      {isCustom && (
        <input
          type="datetime-local"
          aria-label={`Start time, ${zone}`}
          value={localOf(Number(since), zone)}
          onChange={({ target: { value } }) => {
            const atMs = instantOf(value, zone);
            if (!Number.isNaN(atMs)) onChange(String(atMs));
          }}
        />
      )}
    </span>
  );
}
