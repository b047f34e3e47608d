/** The run page: timeline, attempts and output. */
import { Fragment } from 'react';
import { Link, useLocation } from 'wouter';
import type { Job, Why } from '../../src/api/rows/job-answers.ts';
import type { Execution, WholeRun } from '../../src/api/rows/run-answers.ts';
import { endingWords, holderWords, leftOutWords, reasonWords, tellingAttempt } from '../../src/jobs/outcome-words.ts';
import { progressText } from '../../src/jobs/work-progress.ts';
import { useAddress } from '../address.ts';
import { part, query, Refusal } from '../api.ts';
import { SOON_MS, type Started, useApi, useOrders } from '../data.ts';
import { nameOf } from '../jobs.ts';
import { useLogs } from '../logs.ts';
import { kindOfRun, timeOfRun, waitOf, wordOfRun } from '../outcome.ts';
import { Card, Empty, Head, Problem } from '../parts/card.tsx';
import { State } from '../parts/mark.tsx';
import { Output } from '../parts/output.tsx';
import { Steps } from '../parts/steps.tsx';
import { useRights } from '../rights.ts';
import { clock, clockAndZone, useZone } from '../time.ts';
import { capital } from '../words.ts';

/** Limits the per-node remarks of a run on many nodes. */
const REMARKS_MAX = 5;
/** The most executions whose output the server streams at once. */
const TOGETHER_MAX = 100;

export function RunPage({ job, id }: { readonly job: string; readonly id: string }) {
  const zone = useZone(useApi<Job>(`/v1/jobs/${part(job)}`, false).data?.body.zone);
  const found = useApi<WholeRun>(`/v1/jobs/${part(job)}/runs/${part(id)}`, SOON_MS / 2);
  const [read, write] = useAddress();
  const shown = read('execution');
  const run = found.data?.body;
  const show = (id: string) => {
    write('line', '');
    write('execution', id);
  };
  const execution = run && (run.executions.find((one) => one.id === shown) ?? tellingOf(run));
  const printed = useLogs(id, run && run.executions.length > TOGETHER_MAX ? execution?.node_name : undefined);
  if (found.error instanceof Refusal && found.error.status === 404) {
    return (
      <Empty title="Run not found">
        Only a job’s most recent runs are retained. <Link href={`/jobs/${part(job)}`}>Go to {job}</Link>
      </Empty>
    );
  }
  if (run === undefined) return <Head title={job} />;
  const time = clockAndZone(timeOfRun(run), zone);
  return (
    <>
      <Head title={`${nameOf(job)}, ${time}`} actions={<Actions run={run} />}>
        <p>
          <State kind={kindOfRun(run.state)}>
            {run.state === 'delayed' || run.state === 'pending' || isBetweenTries(run)
              ? 'Waiting'
              : capital(wordOfRun(run.state))}
          </State>{' '}
          {describe(run, zone)} <Link href={`/jobs/${part(job)}`}>All runs of {nameOf(job)}</Link>
        </p>
        <Parents run={run} zone={zone} />
        {remarksOn(run).map((remark) => (
          <p key={remark}>{remark}.</p>
        ))}
      </Head>
      <Card title="Timeline" note={zone}>
        <Steps run={run} zone={zone} shown={execution?.id} onShow={show} />
        {run.scheduled_at !== null && <InWords job={job} time={run.scheduled_at} zone={zone} />}
      </Card>
      {execution !== undefined && execution.result !== null && (
        <Card title="Result">
          <pre>{JSON.stringify(execution.result, null, 2)}</pre>
        </Card>
      )}
      {execution !== undefined && (
        <Output key={execution.id} execution={execution} printed={printed?.get(execution.id)} />
      )}
    </>
  );
}

/** Links to the parent runs. Builds before 0.9 did not record them. */
function Parents({ run: { cause, parents = [] }, zone }: { readonly run: WholeRun; readonly zone: string }) {
  if (parents.length === 0) return cause === 'parent' ? <p>Triggered by a successful run of its parent job.</p> : null;
  return (
    <p>
      After{' '}
      {parents.map(({ job, run, state, at }, place) => (
        <Fragment key={job}>
          {place > 0 && (place === parents.length - 1 ? ' and ' : ', ')}
          <Link href={`/jobs/${part(job)}/runs/${part(run)}`}>{job}</Link> ({wordOfRun(state)}, {clock(at, zone)})
        </Fragment>
      ))}
      .
    </p>
  );
}

function InWords({ job, time, zone }: { readonly job: string; readonly time: string; readonly zone: string }) {
  const why = useApi<Why>(`/v1/jobs/${part(job)}/why${query({ time })}`).data?.body;
  if (why === undefined) return null;
  return (
    <details>
      <summary>Details</summary>
      <ol className="words">
        {why.steps.map(({ at, text }) => (
          <li key={at + text}>
            <time>{clock(at, zone, 'ms')}</time> {text}
          </li>
        ))}
      </ol>
    </details>
  );
}

/** Returns the attempt that best explains the run's outcome. */
function tellingOf({ executions }: WholeRun): Execution | undefined {
  return tellingAttempt(executions, ({ outcome }) => outcome) ?? executions.at(-1);
}

function describe(run: WholeRun, zone: string): string {
  const { state, reason, why, cause, by } = run;
  const last = tellingOf(run);
  const how = cause === 'hand' ? `Started ${by === undefined ? 'via API' : `by ${by}`}.` : '';
  if (state === 'pending' || state === 'delayed') return `${waitOf(run, zone)}. ${how}`;
  if (last === undefined)
    return `${state === 'cancelled' ? 'before it started' : `because ${why ?? reasonWords(reason)}`}. ${how}`;
  if (isBetweenTries(run))
    return `to retry at ${clockAndZone(run.next_try_at ?? '', zone, 'second')} (attempt ${last.attempt} on ${last.node_name}: ${endingWords(last)}). ${how}`;
  const tries = last.attempt > 1 ? `, attempt ${last.attempt}` : '';
  return `${state === 'succeeded' || last.outcome === null ? '' : `(${why ?? endingWords(last)}) `}on ${last.node_name}${tries}. ${how}`;
}

/** Lists who updated or stopped the run, skipped nodes, progress, and processes that keep it open. */
function remarksOn({
  stopped_by: by,
  updated_by: updater,
  left_out: leftOut,
  executions,
}: WholeRun): readonly string[] {
  const done = executions.flatMap(({ node_name: node, progress }) =>
    progress === undefined ? [] : [`On ${node}: ${progressText(progress)}`],
  );
  const held = executions.flatMap(({ node_name: node, waits_for: holder }) =>
    holder === undefined ? [] : [`On ${node} ${holderWords(holder)}. Use “Stop” to cancel the run`],
  );
  return [
    ...(updater === undefined ? [] : [`Updated by ${updater}`]),
    ...(by === undefined ? [] : [`Stopped by ${by}`]),
    ...(leftOut === undefined ? [] : [capital(leftOutWords(leftOut))]),
    ...done.slice(0, REMARKS_MAX),
    ...held.slice(0, REMARKS_MAX),
  ];
}

/** False while an attempt on another target is still running. */
function isBetweenTries({ next_try_at: next = null, executions }: WholeRun): boolean {
  return next !== null && executions.every(({ outcome }) => outcome !== null);
}

function Actions({ run }: { readonly run: WholeRun }) {
  const [, go] = useLocation();
  const orders = useOrders<Started>();
  const { may } = useRights();
  const isOpen = run.finished_at === null;
  const again = () => {
    orders.mutate([{ method: 'POST', path: `/v1/jobs/${part(run.job)}/run?wait=false` }], {
      onSuccess: ([reply]) => {
        if (reply?.body.run !== undefined) go(`/jobs/${part(run.job)}/runs/${part(reply.body.run.id)}`);
      },
    });
  };
  return (
    <>
      {isOpen && may('run-stop') && (
        <button
          type="button"
          disabled={orders.isDisabled}
          onClick={() => orders.mutate([{ method: 'POST', path: `/v1/runs/${part(run.id)}/stop?wait=false` }])}
        >
          Stop
        </button>
      )}
      {/* Running the job again would not repeat this run's own parameters. */}
      {run.given === undefined && may('run') && (
        <button type="button" className="main" disabled={orders.isDisabled} onClick={again}>
          Run again
        </button>
      )}
      <Problem error={orders.error} />
    </>
  );
}
