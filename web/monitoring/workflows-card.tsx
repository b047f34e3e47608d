/** The overview's workflows with their recent runs: those with a problem first, then those that are due next. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { AttentionItem } from '../../src/api/problems/schemas.ts';
import type { WorkflowRun } from '../../src/api/workflows/schemas.ts';
import { query } from '../api/client.ts';
import { type Page, useApi } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { StatusIcon, StatusLabel } from '../components/status-icon.tsx';
import { duration, formatTimeWithZone, useZone } from '../format/time.ts';
import { useJobs } from '../jobs/job-list.ts';
import { NO_FIGURE } from '../queues/queue-text.ts';
import { gridPath, outcomeOfWorkflow, workflowPath } from '../workflows/workflow-text.ts';
import { appearanceOf } from './problems.ts';

const SHOWN_MAX = 5;
const RUNS_SHOWN = 8;
/** Runs are listed by start, so a backfill can precede the run with the latest logical time. */
const RUNS_LOADED = 50;

export function WorkflowsCard({ problems }: { readonly problems: readonly AttentionItem[] }): ReactNode {
  const { jobs, total, error } = useJobs({ root: 'true', _sort: 'next', _end: SHOWN_MAX });
  const troubled = problems.filter((problem) => problem.is_workflow).map(({ job }) => job);
  const roots = [...new Set([...troubled, ...jobs.map(({ name }) => name).sort()])].slice(0, SHOWN_MAX);
  return (
    <Card title="Workflows" note={total ? <Link href="/workflows">All workflow runs</Link> : undefined}>
      <ErrorMessage error={error} />
      {total === 0 && <p className="soft vacant">No workflows yet. Jobs that run after other jobs form one.</p>}
      {roots.length > 0 && (
        <table className="glance">
          <thead>
            <tr>
              <th>Root job</th>
              <th className="num">Recent runs</th>
              <th className="num duration">Duration</th>
            </tr>
          </thead>
          <tbody>
            {roots.map((root) => (
              <Row key={root} root={root} problem={problems.find(({ job }) => job === root)} />
            ))}
          </tbody>
        </table>
      )}
    </Card>
  );
}

function Row({ root, problem }: { readonly root: string; readonly problem: AttentionItem | undefined }): ReactNode {
  const zone = useZone();
  const items = useApi<Page<WorkflowRun>>(`/v1/workflows${query({ job: root, limit: RUNS_LOADED })}`).data?.body.items;
  const runs = (items ?? [])
    .toReversed()
    .sort((left, right) => Date.parse(left.logical_time) - Date.parse(right.logical_time))
    .slice(-RUNS_SHOWN);
  const latest = runs.at(-1);
  const tookMs = latest === undefined ? null : latest.duration_ms;
  const describe = (run: WorkflowRun): string =>
    `${outcomeOfWorkflow(run).text}, ${formatTimeWithZone(run.logical_time, zone)}`;
  return (
    <tr>
      <td className="key">
        <StatusLabel kind={problem ? appearanceOf(problem).status : latest ? outcomeOfWorkflow(latest).kind : 'next'}>
          <Link href={gridPath(root)}>{root}</Link>
        </StatusLabel>
        <small>{latest ? describe(latest) : items ? 'no runs yet' : '\u00a0'}</small>
      </td>
      <td>
        <div className="recent-runs">
          {runs.map((run) => (
            <Link key={run.id} href={workflowPath(run.id)} title={describe(run)} aria-label={describe(run)}>
              <StatusIcon kind={outcomeOfWorkflow(run).kind} />
            </Link>
          ))}
        </div>
      </td>
      <td className="num soft duration">{tookMs === null ? NO_FIGURE : duration(tookMs)}</td>
    </tr>
  );
}
