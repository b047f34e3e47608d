/** The page of one workflow run: its graph, and what became of each job. */
import { type ReactNode, useMemo } from 'react';
import { Link } from 'wouter';
import type { WorkflowRun } from '../../src/api/workflows/schemas.ts';
import { isHiddenRoot, rootLabel } from '../../src/jobs/workflows/describe-workflow.ts';
import { ApiError, encodeSegment } from '../api/client.ts';
import { FAST_POLL_MS, useApi } from '../api/queries.ts';
import { Card, EmptyState, ErrorMessage, PageHeader } from '../components/card.tsx';
import { Choice } from '../components/choice.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { useUrlState } from '../components/url-state.ts';
import { capitalize, count, times } from '../format/text.ts';
import { duration, formatTime, formatTimeWithZone, timeColumnLabel, useZone } from '../format/time.ts';
import { RunGraph } from '../workflows/run-graph.tsx';
import { StepDetails } from '../workflows/step-details.tsx';
import { StepError } from '../workflows/step-error.tsx';
import { useDefinitions } from '../workflows/use-definitions.ts';
import { useWorkflowActions, type WorkflowActions } from '../workflows/workflow-actions.tsx';
import { graphOf, type WorkflowGraph } from '../workflows/workflow-graph.ts';
import {
  gridPath,
  isUnsuccessful,
  outcomeOfStep,
  outcomeOfWorkflow,
  stepPath,
  stepsByJob,
  summarizeSteps,
  workflowPath,
} from '../workflows/workflow-text.ts';

export function WorkflowPage({ id }: { readonly id: string }): ReactNode {
  const { data, error } = useApi<WorkflowRun>(`/v1/workflows/${encodeSegment(id)}`, FAST_POLL_MS);
  if (error instanceof ApiError && (error.status === 404 || error.status === 400))
    return (
      <EmptyState title="Workflow run not found">
        Only the most recent workflow runs are retained. <Link href="/workflows">Go to all workflow runs</Link>
      </EmptyState>
    );
  if (data !== undefined) return <Loaded workflow={data.body} />;
  return (
    <PageHeader title="Workflow run">
      <ErrorMessage error={error} />
    </PageHeader>
  );
}

function Loaded({ workflow }: { readonly workflow: WorkflowRun }): ReactNode {
  const { job: root, steps: list = [] } = workflow;
  const { definitions, zone: ownZone } = useDefinitions(isHiddenRoot(root) ? undefined : root);
  const zone = useZone(ownZone);
  const actions = useWorkflowActions(zone);
  const graph = useMemo(() => graphOf(root, [workflow], definitions), [root, workflow, definitions]);
  const { kind, text } = outcomeOfWorkflow(workflow);
  const tookMs = workflow.duration_ms;
  return (
    <>
      <PageHeader
        title={`Workflow run of ${rootLabel(root)}, ${formatTimeWithZone(workflow.logical_time, zone)}`}
        actions={actions.buttons(workflow)}
      >
        <p>
          <b>
            <StatusLabel kind={kind}>{capitalize(text)}</StatusLabel>
          </b>
          {tookMs !== null && ` after ${duration(tookMs)}`}: {summarizeSteps(list)}.{' '}
          {isHiddenRoot(root) ? 'Only your jobs are shown.' : <Link href={gridPath(root)}>View the grid</Link>}
        </p>
        {workflow.continued_in.map((other) => (
          <p key={other}>
            It continued in <Link href={workflowPath(other)}>another workflow run</Link>, whose state is included.
          </p>
        ))}
        {workflow.next_steps && <p>Only {count(list.length, 'job')} of this workflow run are shown.</p>}
        <Facts workflow={workflow} zone={zone} />
      </PageHeader>
      <RunGraph workflow={workflow} graph={graph} />
      <Inputs workflow={workflow} />
      <Jobs workflow={workflow} graph={graph} zone={zone} actions={actions} />
      {actions.dialog}
    </>
  );
}

function Facts({ workflow, zone }: { readonly workflow: WorkflowRun; readonly zone: string }): ReactNode {
  const { logical_date: date, created_at: start, backfill, retries, by, cancelled_by: canceller } = workflow;
  return (
    <p className="pills">
      <span>logical date {date}</span>
      {backfill && <span>backfill</span>}
      <span>
        started {formatTimeWithZone(start, zone, 'second')}
        {by && ` by ${by}`}
      </span>
      {retries > 0 && <span>retried {times(retries)}</span>}
      {canceller && <span>cancelled by {canceller}</span>}
    </p>
  );
}

const FILTERS = [
  ['', 'All'],
  ['active', 'Active'],
  ['unsuccessful', 'Unsuccessful'],
] as const;
/** Shorter tables need no filter. */
const UNFILTERED_MAX = 15;
/** Each error line takes a request. */
const ERRORS_MAX = 5;

interface JobsProps {
  readonly workflow: WorkflowRun;
  readonly graph: WorkflowGraph;
  readonly zone: string;
  readonly actions: WorkflowActions;
}

function Jobs({ workflow, graph, zone, actions }: JobsProps): ReactNode {
  const [read, write] = useUrlState();
  const steps = stepsByJob(workflow);
  const hasFilter = graph.jobs.length > UNFILTERED_MAX;
  const filter = hasFilter ? read('jobs') : '';
  const jobs = graph.jobs.filter((job) => {
    const step = steps.get(job);
    return filter === 'active' ? step?.finished_at === null : filter === '' || isUnsuccessful(step);
  });
  const explained = jobs.filter((job) => steps.get(job)?.state === 'failed').slice(0, ERRORS_MAX);
  return (
    <section className="card">
      <div className="row reach">
        <h2>Jobs</h2>
        {hasFilter && <Choice label="Jobs" values={FILTERS} value={filter} onChange={(to) => write('jobs', to)} />}
      </div>
      {jobs.length === 0 ? (
        <p className="soft none">No matching jobs</p>
      ) : (
        <table className="workflow-steps">
          <thead>
            <tr>
              <th>Job</th>
              <th>State</th>
              <th>Details</th>
              <th className="num">Duration</th>
              <th className="num">{timeColumnLabel('Finished', zone)}</th>
              <td />
            </tr>
          </thead>
          <tbody>
            {jobs.map((job) => {
              const step = steps.get(job);
              const { kind, text } = outcomeOfStep(step);
              const parents = graph.edges.filter(({ to }) => to === job).map(({ from }) => from);
              return (
                <tr key={job}>
                  <td className="key">
                    <Link href={stepPath(job, step)}>{job}</Link>
                    {parents.length > 0 && <small>after {parents.join(', ')}</small>}
                  </td>
                  <td className="outcome">
                    <StatusLabel kind={kind}>{text}</StatusLabel>
                  </td>
                  <td className="soft why">
                    <StepDetails step={step} zone={zone} />
                    {explained.includes(job) && <StepError step={step} />}
                  </td>
                  <td className="num soft took-time">
                    {typeof step?.duration_ms === 'number' && duration(step.duration_ms)}
                  </td>
                  <td className="num soft ended">
                    {step?.finished_at && formatTime(step.finished_at, zone, 'second')}
                  </td>
                  <td className="num action">{actions.retryFrom(workflow, step)}</td>
                </tr>
              );
            })}
          </tbody>
        </table>
      )}
    </section>
  );
}

function Inputs({ workflow: { inputs } }: { readonly workflow: WorkflowRun }): ReactNode {
  const entries = Object.entries(inputs ?? {});
  if (entries.length === 0) return null;
  return (
    <Card title="Inputs">
      <dl className="workflow-inputs">
        {entries.map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd className="mono">{String(value)}</dd>
          </div>
        ))}
      </dl>
    </Card>
  );
}
