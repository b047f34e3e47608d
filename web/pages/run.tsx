/** The run page: timeline, attempts and output. */
import { type CSSProperties, Fragment } from 'react';
import { Link, useLocation } from 'wouter';
import type { Job, Why } from '../../src/api/job-schemas.ts';
import type { Execution, WholeRun } from '../../src/api/runs/schemas.ts';
import {
  decisiveAttempt,
  describeEnding,
  describeOutputHolder,
  describeReason,
  describeSkippedNodes,
} from '../../src/jobs/runs/describe-outcome.ts';
import { progressText } from '../../src/jobs/runs/progress.ts';
import { ApiError, encodeSegment, query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { FAST_POLL_MS, useApi, useWrites } from '../api/queries.ts';
import { Card, EmptyState, ErrorMessage, PageHeader } from '../components/card.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { useUrlState } from '../components/url-state.ts';
import { finderPath } from '../finder/selector.ts';
import { labelOfRun, statusOfRun, timeOfRun } from '../format/status.ts';
import { capitalize } from '../format/text.ts';
import { formatTime, formatTimeWithZone, useNow, useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { useLogs } from '../runs/logs.ts';
import { Output } from '../runs/output.tsx';
import { RepairButtons } from '../runs/repair-buttons.tsx';
import { hasOwnInput, isFailure, runPath, useRunAgain } from '../runs/run-again.ts';
import { errorOf, fetchRun, RunData } from '../runs/run-data.tsx';
import { errorLineOf, errorParts } from '../runs/run-error.ts';
import { RepairLink } from '../runs/run-status.tsx';
import { stepsOf } from '../runs/run-steps.ts';
import { LimitHolders, WaitText } from '../runs/wait-text.tsx';
import { workflowPath } from '../workflows/workflow-text.ts';

/** Limits the per-node remarks of a run on many nodes. */
const REMARKS_MAX = 5;
/** The most executions whose output the server streams at once. */
const TOGETHER_MAX = 100;

export function RunPage({ job, id }: { readonly job: string; readonly id: string }) {
  const zone = useZone(useApi<Job>(`/v1/jobs/${encodeSegment(job)}`, false).data?.body.zone);
  const found = useApi<WholeRun>(
    `/v1/jobs/${encodeSegment(job)}/runs/${encodeSegment(id)}`,
    FAST_POLL_MS / 2,
    fetchRun,
  );
  const [read, write] = useUrlState();
  const shown = read('execution');
  const run = found.data?.body;
  const show = (id: string) => {
    write('line', '');
    write('execution', id);
  };
  const execution = run && (run.executions.find((one) => one.id === shown) ?? mainAttemptOf(run));
  const printed = useLogs(id, run && run.executions.length > TOGETHER_MAX ? execution?.node_name : undefined);
  if (found.error instanceof ApiError && found.error.status === 404) {
    return (
      <EmptyState title={found.error.reason === 'expired' ? 'This run has expired' : 'Run not found'}>
        Only a job’s most recent runs are retained. <Link href={`/jobs/${encodeSegment(job)}`}>Go to {job}</Link>
      </EmptyState>
    );
  }
  if (run === undefined) return <PageHeader title={job} />;
  const [payload, result] = [run.payload, execution?.result ?? undefined];
  const time = formatTimeWithZone(timeOfRun(run), zone);
  const isUnstarted = run.state === 'delayed' || run.state === 'pending';
  const isWaiting = isUnstarted || isAwaitingRetry(run);
  const hasData = [payload, run.stored_payload, run.checkpoint, result].some((value) => value !== undefined);
  const errorLine = isFailure(run) && errorParts(run.why, errorLineOf(run))[1];
  return (
    <>
      <PageHeader title={`${displayNameOf(job)}, ${time}`} actions={<Actions run={run} />}>
        <p>
          <StatusLabel kind={isWaiting ? 'next' : statusOfRun(run.state)}>
            {isWaiting ? 'Waiting' : capitalize(labelOfRun(run.state))}
          </StatusLabel>{' '}
          {isUnstarted ? <WaitText run={run} zone={zone} /> : describe(run, zone)}. {starterOf(run)}{' '}
          <Link href={`/jobs/${encodeSegment(job)}`}>All runs of {displayNameOf(job)}</Link>
        </p>
        {errorLine && !hasData && <p className="fault mono">{errorLine}</p>}
        <LimitHolders run={run} />
        {!isUnstarted && run.blocked_by !== undefined && run.blocked_by !== 'backoff' && (
          <p>
            The next attempt is waiting <WaitText run={run} zone={zone} />.
          </p>
        )}
        {run.key !== undefined && (
          <p>
            Key: <code>{run.key}</code>
          </p>
        )}
        {run.retried_as !== undefined && (
          <p>
            This run was retried.{' '}
            <Link href={`/jobs/${encodeSegment(job)}/runs/${encodeSegment(run.retried_as)}`}>View the retry</Link>
          </p>
        )}
        {run.repair?.run !== undefined && run.repair.run !== run.retried_as && (
          <p>
            {run.repair.state === 'done' ? 'Another run has repaired it.' : 'Another run has taken over its work.'}{' '}
            <RepairLink run={run} />
          </p>
        )}
        {run.type !== undefined && (
          <p>
            Type: <Link href={finderPath({ job, type: run.type })}>{run.type}</Link>
          </p>
        )}
        {run.event !== undefined && (
          <p>
            Webhook event: <code>{run.event}</code>
          </p>
        )}
        <Parents run={run} zone={zone} />
        {run.workflow && (
          <p>
            Part of the{' '}
            <Link href={workflowPath(run.workflow)}>
              workflow run for {formatTimeWithZone(run.logical_time ?? run.created_at, zone)}
            </Link>
            .
          </p>
        )}
        {remarksOn(run).map((remark) => (
          <p key={remark}>{remark}.</p>
        ))}
      </PageHeader>
      <Card title="Timeline" note={zone}>
        <Steps run={run} zone={zone} shown={execution?.id} onShow={show} />
        {run.scheduled_at !== null && <Explanation job={job} time={run.scheduled_at} zone={zone} />}
      </Card>
      {hasData && (
        <section className="card">
          <RunData
            payload={payload}
            stored={run.stored_payload}
            checkpoint={run.checkpoint}
            result={result}
            error={errorOf(run)}
          />
        </section>
      )}
      {execution !== undefined && (
        <Output key={execution.id} execution={execution} printed={printed?.get(execution.id)} />
      )}
    </>
  );
}

/** Links to the parent runs. They are absent in runs stored before version 0.9. */
function Parents({ run: { cause, parents = [] }, zone }: { readonly run: WholeRun; readonly zone: string }) {
  if (parents.length === 0) return cause === 'parent' ? <p>Triggered by a successful run of its parent job.</p> : null;
  return (
    <p>
      After{' '}
      {parents.map(({ job, run, state, at }, place) => (
        <Fragment key={job}>
          {place > 0 && (place === parents.length - 1 ? ' and ' : ', ')}
          <Link href={`/jobs/${encodeSegment(job)}/runs/${encodeSegment(run)}`}>{job}</Link> ({labelOfRun(state)},{' '}
          {formatTime(at, zone)})
        </Fragment>
      ))}
      .
    </p>
  );
}

function Explanation({ job, time, zone }: { readonly job: string; readonly time: string; readonly zone: string }) {
  const why = useApi<Why>(`/v1/jobs/${encodeSegment(job)}/why${query({ time })}`).data?.body;
  if (why === undefined) return null;
  return (
    <details>
      <summary>Details</summary>
      <ol className="words">
        {why.steps.map(({ at, text }) => (
          <li key={at + text}>
            <time>{formatTime(at, zone, 'ms')}</time> {text}
          </li>
        ))}
      </ol>
    </details>
  );
}

/** Returns the attempt that best explains the run's outcome. */
function mainAttemptOf({ executions }: WholeRun): Execution | undefined {
  return decisiveAttempt(executions, ({ outcome }) => outcome) ?? executions.at(-1);
}

function starterOf({ cause, schedule, by, executions }: WholeRun): string {
  if (cause !== 'hand') return '';
  const verb = executions.length === 0 ? 'Requested' : 'Started';
  if (schedule !== undefined) return `${verb} by the schedule ${schedule}.`;
  return by === undefined ? `${verb} via API.` : `${verb} by ${by}.`;
}

/** Follows the state of a run that has started or ended. */
function describe(run: WholeRun, zone: string): string {
  const { state, reason, why } = run;
  const last = mainAttemptOf(run);
  if (last === undefined)
    return state === 'cancelled' ? 'before it started' : `because ${why ?? describeReason(reason)}`;
  const at =
    run.blocked_by === 'backoff' && run.next_try_at !== null
      ? ` at ${formatTimeWithZone(run.next_try_at, zone, 'second')}`
      : '';
  if (isAwaitingRetry(run))
    return `to retry${at} (attempt ${last.attempt} on ${last.node_name}: ${describeEnding(last)})`;
  const tries = last.attempt > 1 ? `, attempt ${last.attempt}` : '';
  return `${state === 'succeeded' || last.outcome === null ? '' : `(${why ?? describeEnding(last)}) `}on ${last.node_name}${tries}`;
}

/** Lists who updated or stopped the run, skipped nodes, notes on successes, progress, and processes that keep it open. */
function remarksOn({
  stopped_by: by,
  updated_by: updater,
  left_out: leftOut,
  discarded,
  executions,
}: WholeRun): readonly string[] {
  const done = executions.flatMap(({ node_name: node, attempt, outcome, progress }) => {
    if (progress === undefined) return [];
    return [`On ${node}${outcome === null ? '' : `, attempt ${attempt} ended at`}: ${progressText(progress)}`];
  });
  const notes = executions.flatMap(({ node_name: node, success, reason }) =>
    success && reason !== '' ? [`On ${node}: ${reason}`] : [],
  );
  const held = executions.flatMap(({ node_name: node, waits_for: holder }) =>
    holder === undefined ? [] : [`On ${node} ${describeOutputHolder(holder)}. Use “Cancel run” to terminate it`],
  );
  return [
    ...(updater === undefined ? [] : [`Updated by ${updater}`]),
    ...(by === undefined ? [] : [`Cancelled by ${by}`]),
    ...(discarded === true ? ['This failure was discarded'] : []),
    ...(leftOut === undefined ? [] : [capitalize(describeSkippedNodes(leftOut))]),
    ...notes.slice(0, REMARKS_MAX),
    ...done.slice(-REMARKS_MAX),
    ...held.slice(0, REMARKS_MAX),
  ];
}

/** False while an attempt on another target is still running. */
function isAwaitingRetry({ state, blocked_by: blocker, executions }: WholeRun): boolean {
  return state === 'running' && blocker !== undefined && executions.every(({ outcome }) => outcome !== null);
}

function Actions({ run }: { readonly run: WholeRun }) {
  const [, navigate] = useLocation();
  const writes = useWrites();
  const { may } = usePermissions();
  const isOpen = run.finished_at === null;
  const isDeferred = run.blocked_by === 'time' || run.blocked_by === 'backoff';
  const again = useRunAgain();
  const show = (id: string): void => navigate(runPath(run.job, id));
  return (
    <>
      {isOpen && may('run-stop') && (
        <button
          type="button"
          disabled={writes.isDisabled}
          onClick={() => writes.mutate([{ method: 'POST', path: `/v1/runs/${encodeSegment(run.id)}/stop?wait=false` }])}
        >
          Cancel run
        </button>
      )}
      <RepairButtons run={run} onDone={(retry) => retry && navigate(retry)} />
      {(hasOwnInput(run)
        ? isFailure(run) && run.retried_as === undefined && may('queue-retry')
        : !isDeferred && may('run')) && (
        <button
          type="button"
          className="main"
          disabled={again.isDisabled}
          onClick={() => again.mutate({ job: run.job, run: run.id }, { onSuccess: show })}
        >
          {hasOwnInput(run) ? 'Retry' : 'Run again'}
        </button>
      )}
      <ErrorMessage error={writes.error ?? again.error} />
    </>
  );
}

interface StepsProps {
  readonly run: WholeRun;
  readonly zone: string;
  readonly shown: string | undefined;
  readonly onShow: (execution: string) => void;
}

/** A run may have thousands of executions. */
const SHOWN_MAX = 50;

/** A waterfall chart of a run's waits and attempts. */
function Steps({ run, zone, shown, onShow }: StepsProps) {
  const { executions } = run;
  const nowMs = useNow(run.finished_at === null ? 250 : 60_000);
  const steps = stepsOf(run, executions.slice(0, SHOWN_MAX), nowMs, zone);
  const startMs = Math.min(...steps.map(({ fromMs }) => fromMs));
  const allMs = Math.max(1, ...steps.map(({ toMs }) => toMs - startMs));
  return (
    <ol className="steps">
      {steps.map((step) => (
        <li key={step.name + (step.execution ?? step.before ?? '')}>
          {step.execution === undefined || executions.length === 1 ? (
            <span>{step.name}</span>
          ) : (
            <button type="button" aria-pressed={shown === step.execution} onClick={() => onShow(step.execution ?? '')}>
              {step.name}
            </button>
          )}
          <span
            className="axis"
            style={
              { '--from': (step.fromMs - startMs) / allMs, '--to': (step.toMs - startMs) / allMs } as CSSProperties
            }
          >
            <i className={step.kind} />
            <small>
              {step.took}
              {step.how !== undefined && <span>, {step.how}</span>}
            </small>
          </span>
        </li>
      ))}
      {executions.length > SHOWN_MAX && <li className="soft">and {executions.length - SHOWN_MAX} more</li>}
    </ol>
  );
}
