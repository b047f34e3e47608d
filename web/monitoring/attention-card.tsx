/** The overview's list of problems: one row for each shared cause or other job, with the cause and a link to the repair. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Cluster } from '../../src/api/cluster/schemas.ts';
import type { Attention, AttentionItem } from '../../src/api/problems/schemas.ts';
import { type Failure, isPaused } from '../api/api-types.ts';
import { encodeSegment, query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { useWrites } from '../api/queries.ts';
import { Choice } from '../components/choice.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { ManualLink } from '../components/manual-link.tsx';
import { ServerText } from '../components/server-text.tsx';
import { StatusIcon } from '../components/status-icon.tsx';
import { showServerToast, showToast } from '../components/toast.ts';
import { useUrlState } from '../components/url-state.ts';
import { capitalize, count, endOfPause } from '../format/text.ts';
import { formatTimeWithZone, useZone } from '../format/time.ts';
import { ReleaseButton } from '../jobs/quarantine.tsx';
import { queuePath } from '../queues/queue-text.ts';
import { gridPath } from '../workflows/workflow-text.ts';
import { CauseRow } from './cause-row.tsx';
import { clusterProblems } from './health.ts';
import { appearanceOf, causeText, groupByJob, type JobProblems, jobPath, repairPath } from './problems.ts';
import { UndeliveredRow } from './undelivered-row.tsx';

const SHOWN_FIRST = 6;
const SHOWN_MORE = 50;

interface AttentionCardProps {
  readonly attention: Attention | undefined;
  readonly cluster: Cluster | undefined;
  /** Only to show which failed jobs are paused. */
  readonly failures: readonly Failure[];
}

export function AttentionCard({ attention, cluster, failures }: AttentionCardProps): ReactNode {
  const [read, write] = useUrlState();
  const [shown, setShown] = useState(SHOWN_FIRST);
  // The list follows the headline's figures even under the pointer.
  const [frozen, hold] = useFrozenOnHover(attention, `${attention?.total} ${attention?.jobs}`);
  const { items = [], total = 0, causes = [] } = frozen ?? {};
  const ofCluster = cluster === undefined ? [] : clusterProblems(cluster);
  const undelivered = attention?.undelivered;
  if (items.length === 0 && ofCluster.length === 0 && undelivered === undefined) return null;

  const jobsIn = (category: string): readonly JobProblems[] =>
    groupByJob(items.filter((item) => category === '' || appearanceOf(item).category === category));
  const categories = [...new Set(items.map((item) => appearanceOf(item).category))];
  const category = categories.find((name) => name === read('problem')) ?? '';
  const selected = causes.find(({ key }) => key === read('cause'));
  // A filter by kind lists single jobs, because a cause can span several kinds.
  const groups = category !== '' ? [] : selected === undefined ? causes : [selected];
  const jobs =
    category !== '' ? jobsIn(category) : groupByJob(items.filter((item) => item.shared_cause === selected?.key));
  // A button for one more row would take the space of that row.
  const hidden = jobs.length > shown + 1 ? jobs.length - shown : 0;
  return (
    <section className="card attention" {...hold}>
      <div className="row reach">
        <h2>Needs attention</h2>
        {categories.length > 1 && (category !== '' || jobsIn('').length > SHOWN_FIRST) && (
          <Choice
            label="Kind of problem"
            values={['', ...categories].map((name) => [name, `${name || 'All'} ${jobsIn(name).length}`] as const)}
            value={category}
            onChange={(name) => write('problem', name)}
          />
        )}
      </div>
      {ofCluster.map(({ kind, title, why }) => (
        <div key={title} className="need">
          <StatusIcon kind="bad" />
          <b className="need-job">Cluster</b>
          <div className="need-problems">
            <Link href="/cluster">
              <ServerText>{title}</ServerText>
            </Link>
            <p>
              <ServerText>{why}</ServerText> <ManualLink problem={kind} />
            </p>
          </div>
        </div>
      ))}
      {undelivered !== undefined && <UndeliveredRow undelivered={undelivered} />}
      {groups.map((shared) => (
        <CauseRow
          key={shared.key}
          shared={shared}
          isSelected={shared === selected}
          onToggle={() => write('cause', shared === selected ? '' : shared.key)}
        />
      ))}
      {jobs.slice(0, jobs.length - hidden).map((problems) => (
        <JobRow
          key={problems[0].job}
          problems={problems}
          paused={failures.find(({ job }) => job === problems[0].job)?.paused ?? null}
        />
      ))}
      {hidden > 0 && (
        <button type="button" className="unfold" onClick={() => setShown(shown + SHOWN_MORE)}>
          Show {hidden > SHOWN_MORE && `${SHOWN_MORE} of `}
          {hidden} more
        </button>
      )}
      {hidden === 0 && total > items.length && (
        <p className="soft none">
          {count(total - items.length, 'less urgent problem is', 'less urgent problems are')} not listed
          {causes.length > 0 && ' individually'}.
        </p>
      )}
    </section>
  );
}

interface JobRowProps extends Pick<Failure, 'paused'> {
  readonly problems: JobProblems;
}

function JobRow({ problems, paused }: JobRowProps): ReactNode {
  const [first] = problems;
  const { job, taken } = first;
  const zone = useZone(first.zone);
  const [noun, path] =
    first.is_queue && !first.is_scheduled
      ? ['Queue', queuePath]
      : first.is_workflow
        ? ['Workflow', gridPath]
        : ['Job', jobPath];
  const sinceMs = Math.min(...problems.map(({ since }) => Date.parse(since)));
  return (
    <div className={taken === undefined ? 'need' : 'need taken'}>
      <StatusIcon kind={appearanceOf(first).status} />
      <div className="need-job">
        <Link href={path(job)}>{job}</Link>{' '}
        <p>
          {noun} · since {formatTimeWithZone(sinceMs - (sinceMs % 60_000), zone)}
        </p>
      </div>
      <div className="need-problems">
        {problems.map((problem) => (
          <div key={problem.kind} className="need-problem">
            <div>
              <Link href={repairPath(problem)}>
                <ServerText>{capitalize(problem.summary)}</ServerText>
              </Link>{' '}
              <code className="last-line" title={causeText(problem, zone)}>
                {causeText(problem, zone)}
              </code>
              {problem.taken !== undefined && <p>{acknowledgementText(problem.taken, zone)}</p>}
            </div>
            <div className="act">
              <ManualLink problem={problem.kind}>Help</ManualLink>
              {problem.kind === 'quarantined' ? (
                <ReleaseButton job={job} />
              ) : (
                <AcknowledgeButton
                  problem={problem}
                  subject={problems.length === 1 ? job : `${job}, ${problem.summary}`}
                />
              )}
            </div>
          </div>
        ))}
        {paused !== null && isPaused({ paused }) && <p>Paused {endOfPause(paused, zone)}.</p>}
      </div>
    </div>
  );
}

function acknowledgementText(taken: NonNullable<AttentionItem['taken']>, zone: string): string {
  const end = taken.is_indefinite ? 'the problem ends' : formatTimeWithZone(taken.until, zone);
  return `${taken.is_maintenance ? 'Silenced for maintenance' : 'Acknowledged'}${taken.by ? ` by ${taken.by}` : ''} until ${end}.`;
}

interface AcknowledgeProps {
  readonly problem: AttentionItem;
  readonly subject: string;
}

/** Silences a problem, and shows others that somebody is working on it. */
function AcknowledgeButton({ problem: { job, kind, taken }, subject }: AcknowledgeProps): ReactNode {
  const writes = useWrites();
  if (!usePermissions().may('take')) return null;
  const [text, fields, message] =
    taken === undefined
      ? (['Acknowledge', {}, `You acknowledged the problem of ${job}.`] as const)
      : taken.is_maintenance
        ? (['End maintenance', { release: 'true' }, `The maintenance period of ${job} has ended.`] as const)
        : (['Unacknowledge', { release: 'true' }, `The problem of ${job} is no longer acknowledged.`] as const);
  const path = `/v1/jobs/${encodeSegment(job)}/take${query({ ...fields, kind })}`;
  // A promise, because the row may move out of view, and `mutate` would then drop its callbacks.
  const toggle = (): Promise<void> =>
    writes.mutateAsync([{ method: 'POST', path }]).then(
      () => showToast(message),
      (error: Error) => showServerToast(`${capitalize(error.message)}.`),
    );
  return (
    <button
      type="button"
      className="small"
      disabled={writes.isDisabled}
      aria-label={`${text}: ${subject}`}
      onClick={() => void toggle()}
    >
      {text}
    </button>
  );
}
