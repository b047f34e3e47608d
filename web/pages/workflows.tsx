/** The list of workflow runs, latest logical time first. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { WorkflowRun } from '../../src/api/workflows/schemas.ts';
import { isHiddenRoot, rootLabel } from '../../src/jobs/workflows/describe-workflow.ts';
import { query } from '../api/client.ts';
import { FAST_POLL_MS, type Page, pagedLoader, useApi } from '../api/queries.ts';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import { Choice } from '../components/choice.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { StatusLabel } from '../components/status-icon.tsx';
import { useUrlState } from '../components/url-state.ts';
import { times } from '../format/text.ts';
import { duration, formatTime, type Precision, precisionOf, timeColumnLabel, useZone } from '../format/time.ts';
import { BackfillsCard } from '../jobs/backfills-card.tsx';
import { gridPath, outcomeOfWorkflow, summarizeCounts, workflowPath } from '../workflows/workflow-text.ts';

const PER_PAGE = 50;
const PAGES_MAX = 20;

const STATES = [
  ['', 'All'],
  ['running,waiting', 'Active'],
  ['failed', 'Failed'],
  ['incomplete', 'Incomplete'],
  ['cancelled', 'Cancelled'],
  ['succeeded', 'Succeeded'],
] as const;

export function WorkflowsPage(): ReactNode {
  const zone = useZone();
  const [read, write] = useUrlState();
  const pages = Math.min(PAGES_MAX, Number(read('page')) || 1);
  const [job, state, limit] = [read('job'), read('state'), pages * PER_PAGE];
  const path = `/v1/workflows${query({ job, state, limit, order: 'logical' })}`;
  const found = useApi<Page<WorkflowRun>>(path, FAST_POLL_MS, pagedLoader(limit, pages));
  const { items = [], next = null } = found.data?.body ?? {};
  const [workflows, hold] = useFrozenOnHover(items, found.data?.path);
  const precision = precisionOf(workflows.map(({ logical_time: time }) => time));
  return (
    <>
      <PageHeader title={job === '' ? 'Workflow runs' : `Workflow runs of ${job}`}>
        {job === '' ? (
          <p>Each is one pass through a graph of dependent jobs. Choose a root job to see its grid.</p>
        ) : (
          <p>
            <Link href={gridPath(job)}>View as a grid</Link> · <Link href="/workflows">All workflow runs</Link>
          </p>
        )}
      </PageHeader>
      <BackfillsCard job={job} />
      <div className="filters">
        <Choice label="State" values={STATES} value={state} onChange={(value) => write('state', value)} />
      </div>
      <ErrorMessage error={found.error} />
      <section className="card" {...hold}>
        {workflows.length > 0 && (
          <table className="history">
            <thead>
              <tr>
                <th>{timeColumnLabel('Logical time', zone)}</th>
                <th>Root job</th>
                <th>State</th>
                <th className="wide">Jobs</th>
                <th className="num">Duration</th>
                <th className="num">Finished</th>
              </tr>
            </thead>
            <tbody>
              {workflows.map((workflow) => (
                <Row key={workflow.id} workflow={workflow} zone={zone} precision={precision} />
              ))}
            </tbody>
          </table>
        )}
        {found.data !== undefined && workflows.length === 0 && (
          <p className="soft none">
            {state === ''
              ? 'No workflow runs yet. One starts whenever a job with dependent jobs runs.'
              : `No matching workflow runs${next === null ? '' : ' among the most recent'}`}
          </p>
        )}
        {next !== null && pages < PAGES_MAX && (
          <button type="button" className="older" onClick={() => write('page', String(Math.min(PAGES_MAX, pages * 2)))}>
            Show older
          </button>
        )}
      </section>
    </>
  );
}

interface RowProps {
  readonly workflow: WorkflowRun;
  readonly zone: string;
  readonly precision: Precision;
}

function Row({ workflow, zone, precision }: RowProps): ReactNode {
  const { id, job, logical_time: time, finished_at: end, backfill, retries } = workflow;
  const { kind, text } = outcomeOfWorkflow(workflow);
  const tookMs = workflow.duration_ms;
  const details = [summarizeCounts(workflow), backfill && 'backfill', retries > 0 && `retried ${times(retries)}`];
  return (
    <tr>
      <td className="time">
        <Link href={workflowPath(id)}>{formatTime(time, zone, precision)}</Link>
      </td>
      <td className="key">{isHiddenRoot(job) ? rootLabel(job) : <Link href={gridPath(job)}>{job}</Link>}</td>
      <td>
        <StatusLabel kind={kind}>{text}</StatusLabel>
      </td>
      <td className="soft why">{details.filter(Boolean).join(', ')}</td>
      <td className="num soft">{tookMs === null ? '' : duration(tookMs)}</td>
      <td className="num soft ended">{end === null ? '' : formatTime(end, zone)}</td>
    </tr>
  );
}
