/** The overview's list of jobs that need attention or failed recently, with reasons and actions. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Cluster } from '../../src/api/rows/cluster-answers.ts';
import type { ScoreLine, Why } from '../../src/api/rows/job-answers.ts';
import type { Failures, ListedRun } from '../../src/api/rows/run-answers.ts';
import { part, query } from '../api.ts';
import { type Failure, isPaused, isTime } from '../api-types.ts';
import { type Started, useApi, useOrders, useStaleness } from '../data.ts';
import { isMended } from '../failures.ts';
import { needOfCluster } from '../health.ts';
import { EXEC_JOB, nameOf } from '../jobs.ts';
import { say } from '../notices.ts';
import { kindOfFire, reasonOf, waitOf } from '../outcome.ts';
import { useRights } from '../rights.ts';
import { useStill } from '../still.ts';
import { clockAndZone, duration, useNow, useZone } from '../time.ts';
import { capital, count, endOfPause, times } from '../words.ts';
import { Card, Problem } from './card.tsx';
import { Mark } from './mark.tsx';
import { quarantineText, ReleaseButton } from './quarantine.tsx';

/** Jobs that need attention come first and displace recovered jobs. */
const SHOWN_MAX = 20;
const MENDED_MAX = 6;

/** Returns the jobs whose last finished scheduled run was late, except those already listed as failures. */
export function lateOnes(lines: readonly ScoreLine[], failures: readonly Failure[]): readonly ScoreLine[] {
  return lines.flatMap((line) => {
    const last = line.past.find(({ outcome }) => outcome !== 'open');
    const isLate = last?.outcome === 'ran' && kindOfFire(last) === 'late';
    return isLate && !failures.some(({ job }) => job === line.job) ? [{ ...line, past: [last] }] : [];
  });
}

export function NeedsCard(props: {
  readonly failures: Failures | undefined;
  /** The error from loading `failures`. */
  readonly error: unknown;
  readonly late: readonly ScoreLine[];
  /** The oldest run of each long-queued job. */
  readonly waiting: readonly ListedRun[];
  readonly cluster: Cluster | undefined;
  /** The period selector. */
  readonly since: ReactNode;
}) {
  const { since, error, ...shown } = props;
  const [{ failures, late, waiting, cluster }, hold] = useStill(shown, failuresOf(props.failures));
  const [isWhole, setIsWhole] = useState(false);
  const ofCluster = cluster && needOfCluster(cluster);
  const { items = [], is_cut: isCut = false } = failures ?? {};
  const lasting = items.filter((item) => item.is_lasting);
  const needs = [
    ...lasting.map((failure) =>
      failure.quarantine === undefined ? (
        <Failed key={failure.job} failure={failure} />
      ) : (
        <Quarantined key={failure.job} job={failure.job} zone={failure.zone} quarantine={failure.quarantine} />
      ),
    ),
    ...waiting.map((run) => <Waits key={`${run.job} waits`} run={run} />),
    ...late.map((line) => <Late key={`${line.job} was late`} line={line} />),
  ];
  const emptyText =
    useStaleness() === null
      ? 'Nothing needs attention. Failed, missed and late runs appear here.'
      : 'No known problems, but this server’s data is out of date.';
  const mended = items.filter(isMended);
  const others = items.filter((item) => !item.is_lasting && !isMended(item));
  const most = isWhole ? Number.POSITIVE_INFINITY : SHOWN_MAX;
  const left = isWhole ? Number.POSITIVE_INFINITY : Math.max(0, MENDED_MAX - needs.length);
  const hidden = Math.max(0, needs.length - most) + Math.max(0, mended.length + others.length - left);
  return (
    <Card title="Needs attention" note={since} hold={hold}>
      {ofCluster !== undefined && (
        <Need kind="bad" {...ofCluster} action={<Way href="/cluster" label="View the cluster" />} />
      )}
      {failures === undefined && <Problem error={error} />}
      {needs.length === 0 && ofCluster === undefined && error === null && (
        <p className="soft">{failures === undefined ? 'Loading …' : emptyText}</p>
      )}
      {needs.slice(0, most)}
      <Before title="Failed, then recovered" failures={mended.slice(0, left)} />
      <Before title="Failed, no longer active" failures={others.slice(0, Math.max(0, left - mended.length))} />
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
function failuresOf(failures: Failures | undefined): string {
  if (failures === undefined) return '';
  const taken = failures.items
    .filter((item) => item.taken !== undefined || item.quarantine !== undefined)
    .map(({ job }) => job);
  return `${new Date(failures.since).toISOString().slice(0, 13)} ${taken.join()}`;
}

function Before({ title, failures }: { readonly title: string; readonly failures: readonly Failure[] }) {
  if (failures.length === 0) return null;
  return (
    <>
      <h3>{title}</h3>
      {failures.map((failure) => (
        <Failed key={failure.job} failure={failure} />
      ))}
    </>
  );
}

function Waits({ run }: { readonly run: ListedRun }) {
  const zone = useZone();
  const nowMs = useNow();
  const since = run.waiting_since ?? run.created_at;
  return (
    <Need
      kind="late"
      title={`${nameOf(run.job)} queued for ${duration(nowMs - Date.parse(since))}`}
      why={`Waiting ${waitOf(run, zone)}, since ${clockAndZone(since, zone)}.`}
      action={<Way href={pathOf(run.job, run.id)} label={`View the queued run of ${run.job}`} />}
    />
  );
}

function Quarantined({ job, zone: own, quarantine }: Required<Pick<Failure, 'job' | 'zone' | 'quarantine'>>) {
  const zone = useZone(own);
  return (
    <Need
      kind="bad"
      title={<Link href={pathOf(job)}>{`${nameOf(job)} is quarantined`}</Link>}
      why={quarantineText(quarantine, zone)}
      action={<ReleaseButton job={job} />}
    />
  );
}

function Failed({ failure }: { readonly failure: Failure }) {
  const { job, run, outcome, reason, node_name: node, last_at: at, last_line: line, is_lasting: isLasting } = failure;
  const zone = useZone(failure.zone);
  const orders = useOrders<Started>();
  const { may } = useRights();
  const again = () =>
    orders.mutate([{ method: 'POST', path: `/v1/jobs/${part(job)}/run?wait=false` }], {
      onSuccess: ([reply]) => say(`Started a new run of ${job}.`, pathOf(job, reply?.body.run?.id)),
    });
  return (
    <Need
      kind={outcome === 'missed' ? 'missed' : 'bad'}
      title={<Link href={pathOf(job, run)}>{`${nameOf(job)} ${countsOf(failure)}`}</Link>}
      why={`${capital(reason)}${node === null ? '' : ` (${node})`}, ${clockAndZone(at, zone)}.${useNext(failure, zone)}${takenWords(failure, zone)}`}
      line={line}
      action={
        job !== EXEC_JOB &&
        may('run') && (
          <div className="need-actions">
            <button
              type="button"
              className="small"
              disabled={orders.isDisabled}
              aria-label={`Run again: ${job}`}
              onClick={again}
            >
              Run again
            </button>
            {isLasting && <OnIt failure={failure} />}
          </div>
        )
      }
    >
      <Problem error={orders.error} />
    </Need>
  );
}

function takenWords({ taken }: Failure, zone: string): string {
  if (taken === undefined) return '';
  return ` Acknowledged${taken.by ? ` by ${taken.by}` : ''} until ${clockAndZone(taken.until, zone)}.`;
}

/** Acknowledges a failure, so that two people do not work on the same one. */
function OnIt({ failure: { job, taken } }: { readonly failure: Failure }) {
  const orders = useOrders();
  const { may } = useRights();
  if (!may('take')) return null;
  const [text, fields, news] =
    taken === undefined
      ? (['Acknowledge', {}, `You acknowledged the failure of ${job}.`] as const)
      : (['Unacknowledge', { release: 'true' }, `The failure of ${job} is no longer acknowledged.`] as const);
  const give = () =>
    orders.mutate([{ method: 'POST', path: `/v1/jobs/${part(job)}/take${query(fields)}` }], {
      onSuccess: () => say(news),
      onError: (error) => say(`${capital(error.message)}.`),
    });
  return (
    <button type="button" className="small" disabled={orders.isDisabled} aria-label={`${text}: ${job}`} onClick={give}>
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
  return isLasting && isTime(next) && Date.parse(next) > nowMs ? ` Next run: ${clockAndZone(next, zone)}.` : '';
}

function Late({ line: { job, past } }: { readonly line: ScoreLine }) {
  const [last] = past;
  const at = last?.scheduled_at ?? '';
  const why = useApi<Why>(at === '' ? null : `/v1/jobs/${part(job)}/why${query({ time: at })}`, false).data?.body;
  const zone = useZone(why?.zone);
  if (last === undefined) return null;
  const waited = why?.steps.find((step) => step.is_wait)?.text ?? reasonOf(last);
  return (
    <Need
      kind="late"
      title={`${job} was ${duration(last.lateness_ms ?? 0)} late`}
      why={`${capital(waited)}. It was due at ${clockAndZone(at, zone)}.`}
      action={<Way href={pathOf(job, last.run)} label={`Why was ${job} late?`} text="Why" />}
    />
  );
}

function pathOf(job: string, run?: string | null): string {
  return `/jobs/${part(job)}${run == null ? '' : `/runs/${part(run)}`}`;
}

/** `label` is for screen readers and must make sense out of context. */
function Way({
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

function Need(props: {
  readonly kind: 'bad' | 'missed' | 'late';
  readonly title: ReactNode;
  readonly why: string;
  /** The last line of output. */
  readonly line?: string;
  readonly action: ReactNode;
  readonly children?: ReactNode;
}) {
  const { kind, title, why, line = '', action, children } = props;
  return (
    <div className="need">
      <Mark kind={kind} />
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
