/** Formats workflow runs and their steps for the terminal. */

import type { WholeWorkflowRun, WorkflowRun, WorkflowStep } from '../../../api/workflows/schemas.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { markText, objectionsTo, otherRunsOf, rootLabel } from '../../../jobs/workflows/describe-workflow.ts';
import { duration, formatTime, namesText, oneLine, relativeTime, table } from '../common/output.ts';

export function workflowTable(workflows: readonly WorkflowRun[], nowMs: number): string {
  const rows = workflows.map((workflow) => [
    workflow.id,
    workflow.job,
    `${workflow.logical_date}${workflow.backfill ? ' (backfill)' : ''}`,
    workflow.state,
    relativeTime(workflow.created_at, nowMs),
    workflow.duration_ms === null ? '-' : duration(workflow.duration_ms),
    countsText(workflow),
  ]);
  return table(['WORKFLOW RUN', 'ROOT', 'DATE', 'STATE', 'STARTED', 'TOOK', 'STEPS'], rows, 'no workflow runs');
}

function countsText({ counts }: WorkflowRun): string {
  const kinds = Object.entries(counts).filter(([, count]) => count > 0);
  return kinds.map(([kind, count]) => `${count} ${kind}`).join(', ');
}

/** `zone` is that of the root job. */
export function workflowText(workflow: WholeWorkflowRun, nowMs: number, zone?: string): string {
  const { id, job, state, backfill, retries, by, cancelled_by: cancelledBy } = workflow;
  const inputs = Object.entries(workflow.inputs).map(([name, value]) => `${name}=${value}`);
  const lines = [
    `workflow run ${id} of ${rootLabel(job)}: ${state}`,
    `logical time ${formatTime(Date.parse(workflow.logical_time), zone)}${backfill ? ' (backfill)' : ''}`,
    `started ${relativeTime(workflow.created_at, nowMs, zone)}${by === undefined ? '' : ` by ${by}`}`,
    ...(inputs.length === 0 ? [] : [`inputs ${inputs.join(' ')}`]),
    ...(retries === 0 ? [] : [`retried ${pluralize(retries, 'time')}`]),
    ...(cancelledBy === undefined ? [] : [`cancelled by ${cancelledBy}`]),
  ];
  const rows = workflow.steps.map((step) => [
    step.job,
    step.state,
    step.duration_ms === null ? '-' : duration(step.duration_ms),
    step.run ?? '-',
    [stepDetail(step, nowMs, zone), ...[markText(step), ...objectionsTo(step)].map(oneLine)]
      .filter((text) => text !== '')
      .join('; '),
  ]);
  return `${lines.map(oneLine).join('\n')}\n\n${table(['JOB', 'STATE', 'TOOK', 'RUN', 'DETAIL'], rows, 'no steps')}${otherRunsText(workflow, nowMs, zone)}`;
}

/** Lists the runs that the table of steps does not show. */
function otherRunsText({ steps }: WholeWorkflowRun, nowMs: number, zone?: string): string {
  const rows = steps.flatMap((step) =>
    otherRunsOf(step).map(({ run, state, duration_ms: tookMs, created_at: created }) => [
      run,
      step.job,
      state,
      tookMs === null ? '-' : duration(tookMs),
      relativeTime(created, nowMs, zone),
    ]),
  );
  return rows.length === 0 ? '' : `\n${table(['OTHER RUN', 'JOB', 'STATE', 'TOOK', 'CREATED'], rows, '')}`;
}

export function stepDetail(step: WorkflowStep, nowMs: number, zone?: string): string {
  const { state, reason, why, waiting_for: parents, expires_at: expires } = step;
  if (state === 'pending' || state === 'running') return `since ${relativeTime(step.since, nowMs, zone)}`;
  if (parents === null) return [reason, why].filter((text) => text !== null).join(': ');
  const awaited = parents.length === 0 ? 'its parents' : namesText(parents);
  return `waiting for ${step.awaits_approval ? 'approval' : awaited}${expires === null ? '' : `; expires ${relativeTime(expires, nowMs, zone)}`}`;
}
