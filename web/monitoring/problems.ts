/** Presents the problems that the server reports. The UI has no rule of its own for what needs attention. */
import type { Attention, AttentionItem } from '../../src/api/problems/schemas.ts';
import { byImpact } from '../../src/jobs/attention.ts';
import type { JobProblemDefinition } from '../../src/jobs/problems/definition.ts';
import { JOB_PROBLEM_KINDS } from '../../src/jobs/problems/job-kinds.ts';
import { withLocalTimes } from '../format/text.ts';
import { queuePath } from '../queues/queue-text.ts';
import { runPath, workflowPath } from '../workflows/workflow-text.ts';

/** During an upgrade, a newer server may report an unknown kind. */
export function appearanceOf({ kind }: { readonly kind: string }): Pick<JobProblemDefinition, 'status' | 'category'> {
  const { status = 'bad', category = 'Other' } = JOB_PROBLEM_KINDS[kind as AttentionItem['kind']] ?? {};
  return { status, category };
}

/** The cause of these kinds is the job's own error text. */
const WITH_OWN_ERROR: readonly string[] = ['failing-attempts', 'failed-run', 'failed-workflow', 'unretried-failures'];

export function causeText({ kind, cause }: Readonly<Record<'kind' | 'cause', string>>, zone: string): string {
  return WITH_OWN_ERROR.includes(kind) ? cause : withLocalTimes(cause, zone);
}

/** One job's problems, most urgent first. */
export type JobProblems = readonly [AttentionItem, ...AttentionItem[]];

export function groupByJob(items: readonly AttentionItem[]): readonly JobProblems[] {
  const jobs = new Map<string, JobProblems>();
  for (const item of items.toSorted(byImpact)) {
    const known = jobs.get(item.job);
    jobs.set(item.job, known === undefined ? [item] : [...known, item]);
  }
  return [...jobs.values()];
}

export function jobPath(job: string): string {
  return `/jobs/${encodeURIComponent(job)}`;
}

/** The page on which the problem is repaired. */
export function repairPath({
  kind,
  job,
  run,
  workflow,
}: Pick<AttentionItem, 'kind' | 'job' | 'run' | 'workflow'>): string {
  if (workflow !== undefined) return workflowPath(workflow);
  switch (kind) {
    case 'failing-attempts':
      return `${queuePath(job)}?state=retrying`;
    case 'unretried-failures':
      return `${queuePath(job)}?state=failed`;
    case 'incomplete-backfill':
      return `/workflows/grid/${encodeURIComponent(job)}`;
    case 'unattended-backlog':
    case 'growing-backlog':
    case 'paused-backlog':
      return queuePath(job);
    default:
      return (kind === 'failed-run' || kind === 'slow-run') && run !== null ? runPath(job, run) : jobPath(job);
  }
}

const NUMBERS = ['No', 'One', 'Two', 'Three', 'Four', 'Five', 'Six', 'Seven', 'Eight', 'Nine'];

/** Undefined if no job has a problem. */
export function summarizeProblems({
  jobs,
  acknowledged,
}: Pick<Attention, 'jobs' | 'acknowledged'>): string | undefined {
  const counted = (number: number, one: string, many: string): string =>
    `${NUMBERS[number] ?? number.toLocaleString('en')} ${number === 1 ? one : many}`;
  if (jobs === 0)
    return acknowledged === 0
      ? undefined
      : counted(acknowledged, 'job has an acknowledged problem.', 'jobs have acknowledged problems.');
  const more = acknowledged === 0 ? '' : ` ${counted(acknowledged, 'more is', 'more are')} acknowledged.`;
  return `${counted(jobs, 'job needs', 'jobs need')} attention.${more}`;
}
