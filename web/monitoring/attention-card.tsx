/** The overview's list of jobs that need attention or failed recently, with reasons and actions. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Cluster } from '../../src/api/cluster/schemas.ts';
import type { ScoreLine, Why } from '../../src/api/job-schemas.ts';
import type { Queue } from '../../src/api/queues/schemas.ts';
import type { Failures } from '../../src/api/runs/schemas.ts';
import { type Failure, isPaused, isTime } from '../api/api-types.ts';
import { encodeSegment, query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { useApi, useStaleness, useWrites } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { StatusIcon } from '../components/status-icon.tsx';
import { showToast } from '../components/toast.ts';
import { reasonOf, statusOfFire } from '../format/status.ts';
import { capitalize, count, endOfPause, times } from '../format/text.ts';
import { duration, formatTimeWithZone, useNow, useZone } from '../format/time.ts';
import { displayNameOf, EXEC_JOB } from '../jobs/job-list.ts';
import { quarantineText, ReleaseButton } from '../jobs/quarantine.tsx';
import { ageText, queuePath, queueReasonOf } from '../queues/queue-text.ts';
import { useRunAgain } from '../runs/run-again.ts';
import { hasRecovered } from './failures.ts';
import { clusterProblem } from './health.ts';

/** Jobs that need attention come first and displace recovered jobs. */
const SHOWN_MAX = 20;
const RECOVERED_MAX = 6;

/** Returns the jobs whose last finished scheduled run was late, except those already listed as failures. */
export function lateJobs(lines: readonly ScoreLine[], failures: readonly Failure[]): readonly ScoreLine[] {
  return lines.flatMap((line) => {
    const last = line.past.find(({ outcome }) => outcome !== 'open');
    const isLate = last?.outcome === 'ran' && statusOfFire(last) === 'late';
    return isLate && !failures.some(({ job }) => job === line.job) ? [{ ...line, past: [last] }] : [];
  });
}

export function AttentionCard(props: {
  readonly failures: Failures | undefined;
  /** The error from loading `failures`. */
  readonly error: unknown;
  readonly late: readonly ScoreLine[];
  readonly behind: readonly Queue[];
  readonly queues: readonly Queue[];
  readonly cluster: Cluster | undefined;
  readonly since: ReactNode;
}) {
  const { since, error, queues, ...shown } = props;
  const [{ failures, late, behind, cluster }, hold] = useFrozenOnHover(shown, refreshKey(props.failures));
  const [isWhole, setIsWhole] = useState(false);
  const ofCluster = cluster && clusterProblem(cluster);
  const { items = [], is_cut: isCut = false } = failures ?? {};
  const lasting = items.filter((item) => item.is_lasting);
  const failed = (failure: Failure): ReactNode => (
    <Failed key={failure.job} failure={failure} kept={queues.find(({ name }) => name === failure.job)?.failed ?? 0} />
  );
  const needs = [
    ...behind.map((queue) => <Behind key={`${queue.name} is behind`} queue={queue} />),
    ...lasting.map((failure) =>
      failure.quarantine === undefined ? (
        failed(failure)
      ) : (
        <Quarantined key={failure.job} job={failure.job} zone={failure.zone} quarantine={failure.quarantine} />
      ),
    ),
    ...late.map((line) => <Late key={`${line.job} was late`} line={line} />),
  ];
  const emptyText =
    useStaleness() === null
      ? 'Nothing needs attention. Failed, missed and late runs appear here.'
      : 'No known problems, but this server’s data is out of date.';
  const recovered = items.filter(hasRecovered);
  const others = items.filter((item) => !item.is_lasting && !hasRecovered(item));
  const most = isWhole ? Number.POSITIVE_INFINITY : SHOWN_MAX;
  const left = isWhole ? Number.POSITIVE_INFINITY : Math.max(0, RECOVERED_MAX - needs.length);
  const hidden = Math.max(0, needs.length - most) + Math.max(0, recovered.length + others.length - left);
  return (
    <Card title="Needs attention" note={since} hold={hold}>
      {ofCluster !== undefined && (
        <AttentionItem kind="bad" {...ofCluster} action={<ActionLink href="/cluster" label="View the cluster" />} />
      )}
      {failures === undefined && <ErrorMessage error={error} />}
      {needs.length === 0 && ofCluster === undefined && error === null && (
        <p className="soft">{failures === undefined ? 'Loading …' : emptyText}</p>
      )}
      {needs.slice(0, most)}
      <PastFailures title="Failed, then recovered" items={recovered.slice(0, left).map(failed)} />
      <PastFailures
        title="Failed, no longer active"
        items={others.slice(0, Math.max(0, left - recovered.length)).map(failed)}
      />
      {hidden > 0 && (
        <button type="button" className="older" onClick={() => setIsWhole(true)}>
          Show {hidden} more
        </button>
      )}
      {isCut && hidden === 0 && <p className="soft">The list may be incomplete. Choose a shorter period.</p>}
    </Card>
  );
}

/** A key that updates the frozen list when the period, an acknowledgement or a quarantine changes. */
function refreshKey(failures: Failures | undefined): string {
  if (failures === undefined) return '';
  const taken = failures.items
    .filter((item) => item.taken !== undefined || item.quarantine !== undefined)
    .map(({ job }) => job);
  return `${new Date(failures.since).toISOString().slice(0, 13)} ${taken.join()}`;
}

function PastFailures({ title, items }: { readonly title: string; readonly items: readonly ReactNode[] }) {
  if (items.length === 0) return null;
  return (
    <>
      <h3>{title}</h3>
      {items}
    </>
  );
}

function Behind({ queue }: { readonly queue: Queue }) {
  const zone = useZone();
  const nowMs = useNow();
  const { name, waiting } = queue;
  return (
    <AttentionItem
      kind="late"
      title={`${displayNameOf(name)} has ${count(waiting, 'waiting run')}`}
      why={`${waiting === 1 ? 'It' : 'The oldest'} has waited ${ageText(queue, nowMs)} ${queueReasonOf(queue, zone)}`
        .trim()
        .concat('.')}
      action={<ActionLink href={queuePath(name)} label={`View the queue of ${name}`} />}
    />
  );
}

function Quarantined({ job, zone: own, quarantine }: Required<Pick<Failure, 'job' | 'zone' | 'quarantine'>>) {
  const zone = useZone(own);
  return (
    <AttentionItem
      kind="bad"
      title={<Link href={pathOf(job)}>{`${displayNameOf(job)} is quarantined`}</Link>}
      why={quarantineText(quarantine, zone)}
      action={<ReleaseButton job={job} />}
    />
  );
}

/** `kept` is the number of the job's failed runs that wait to be retried or discarded. */
function Failed({ failure, kept }: { readonly failure: Failure; readonly kept: number }) {
  const { job, run, outcome, reason, node_name: node, last_at: at, last_line: line, is_lasting: isLasting } = failure;
  const zone = useZone(failure.zone);
  const again = useRunAgain();
  const { may } = usePermissions();
  const started = (id: string): void => showToast(`Started a new run of ${job}.`, pathOf(job, id));
  return (
    <AttentionItem
      kind={outcome === 'missed' ? 'missed' : 'bad'}
      title={<Link href={pathOf(job, run)}>{`${displayNameOf(job)} ${countsOf(failure)}`}</Link>}
      why={`${capitalize(reason)}${node === null ? '' : ` (${node})`}, ${formatTimeWithZone(at, zone)}.${useNext(failure, zone)}${acknowledgedText(failure, zone)}`}
      line={line}
      action={
        job !== EXEC_JOB &&
        may('run') && (
          <div className="need-actions">
            {(kept === 0 || may('queue-retry')) && (
              <button
                type="button"
                className="small"
                disabled={again.isDisabled}
                aria-label={`Run again: ${job}`}
                onClick={() => again.mutate({ job, run }, { onSuccess: started })}
              >
                Run again
              </button>
            )}
            {isLasting && <AcknowledgeButton failure={failure} />}
          </div>
        )
      }
    >
      {kept > 1 && (
        <p>
          <Link href={queuePath(job)}>Review {count(kept, 'failed run')}</Link>
        </p>
      )}
      <ErrorMessage error={again.error} />
    </AttentionItem>
  );
}

function acknowledgedText({ taken }: Failure, zone: string): string {
  if (taken === undefined) return '';
  return ` Acknowledged${taken.by ? ` by ${taken.by}` : ''} until ${formatTimeWithZone(taken.until, zone)}.`;
}

/** Acknowledges a failure, so that two people do not work on the same one. */
function AcknowledgeButton({ failure: { job, taken } }: { readonly failure: Failure }) {
  const writes = useWrites();
  const { may } = usePermissions();
  if (!may('take')) return null;
  const [text, fields, message] =
    taken === undefined
      ? (['Acknowledge', {}, `You acknowledged the failure of ${job}.`] as const)
      : (['Unacknowledge', { release: 'true' }, `The failure of ${job} is no longer acknowledged.`] as const);
  const toggle = () =>
    writes.mutate([{ method: 'POST', path: `/v1/jobs/${encodeSegment(job)}/take${query(fields)}` }], {
      onSuccess: () => showToast(message),
      onError: (error) => showToast(`${capitalize(error.message)}.`),
    });
  return (
    <button
      type="button"
      className="small"
      disabled={writes.isDisabled}
      aria-label={`${text}: ${job}`}
      onClick={toggle}
    >
      {text}
    </button>
  );
}

/** For example, `failed twice, missed 1 run`. */
function countsOf({ failed, missed, counted_from: from }: Failure): string {
  const least = from === null ? '' : 'at least ';
  const parts = [
    ...(failed === 0 ? [] : [failed === 1 ? 'failed' : `failed ${least}${times(failed)}`]),
    ...(missed === 0 ? [] : [`missed ${count(missed, 'run')}`]),
  ];
  return parts.join(', ') || 'had a failed attempt';
}

function useNext({ paused, next, disabled, is_lasting: isLasting }: Failure, zone: string): string {
  const nowMs = useNow();
  if (disabled) return ' The job is disabled.';
  if (isPaused({ paused }) && paused !== null) return ` Paused ${endOfPause(paused, zone)}.`;
  return isLasting && isTime(next) && Date.parse(next) > nowMs ? ` Next run: ${formatTimeWithZone(next, zone)}.` : '';
}

function Late({ line: { job, past } }: { readonly line: ScoreLine }) {
  const [last] = past;
  const at = last?.scheduled_at ?? '';
  const why = useApi<Why>(at === '' ? null : `/v1/jobs/${encodeSegment(job)}/why${query({ time: at })}`, false).data
    ?.body;
  const zone = useZone(why?.zone);
  if (last === undefined) return null;
  const waited = why?.steps.find((step) => step.is_wait)?.text ?? reasonOf(last);
  return (
    <AttentionItem
      kind="late"
      title={`${job} was ${duration(last.lateness_ms ?? 0)} late`}
      why={`${capitalize(waited)}. It was due at ${formatTimeWithZone(at, zone)}.`}
      action={<ActionLink href={pathOf(job, last.run)} label={`Why was ${job} late?`} text="Why" />}
    />
  );
}

function pathOf(job: string, run?: string | null): string {
  return `/jobs/${encodeSegment(job)}${run == null ? '' : `/runs/${encodeSegment(run)}`}`;
}

/** `label` is for screen readers and must make sense out of context. */
function ActionLink({
  href,
  label,
  text = 'View',
}: {
  readonly href: string;
  readonly label: string;
  readonly text?: string;
}) {
  return (
    <Link className="btn small" aria-label={label} href={href}>
      {text}
    </Link>
  );
}

function AttentionItem(props: {
  readonly kind: 'bad' | 'missed' | 'late';
  readonly title: ReactNode;
  readonly why: string;
  readonly line?: string;
  readonly action: ReactNode;
  readonly children?: ReactNode;
}) {
  const { kind, title, why, line = '', action, children } = props;
  return (
    <div className="need">
      <StatusIcon kind={kind} />
      <div>
        <b>{title}</b>
        <p>{why}</p>
        {line !== '' && (
          <code className="last-line" title={line}>
            {line}
          </code>
        )}
        {children}
      </div>
      {action}
    </div>
  );
}
