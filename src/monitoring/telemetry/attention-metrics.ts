/** Metrics of job and cluster problems, and of workflows. Like those of queues, only the leader exports them. */

import type { AttentionReader } from '../../api/problems/attention-reader.ts';
import { byUrgency, countJobs, foldSteps } from '../../api/problems/select.ts';
import { selectPage } from '../../api/state/page.ts';
import type { SeriesSets } from '../../base/telemetry.ts';
import type { ProblemName } from '../../jobs/problems/cluster-events.ts';
import { isWorkflowFinished, WORKFLOW_STATES } from '../../jobs/workflows/workflow.ts';

interface AttentionMetricsOptions {
  readonly attention: Pick<AttentionReader, 'survey'>;
  readonly metrics: SeriesSets;
  readonly isLeader: () => boolean;
  /** Also limits the healthy workflows. 0 exports no job names. */
  readonly queuesMax: number;
}

/** Less urgent problems are only counted. */
const PROBLEMS_MAX = 5_000;
const ENDS = WORKFLOW_STATES.filter(isWorkflowFinished);

/** Called before each scrape. Returns the UIDs of the jobs that no limit may hide. */
export async function refreshAttentionMetrics(options: AttentionMetricsOptions): Promise<ReadonlySet<string>> {
  const { attention, metrics, isLeader, queuesMax } = options;
  const { problems = [], watched = [] } = isLeader() ? await attention.survey() : {};
  const folded = foldSteps(problems);
  const { items } = await selectPage(folded, {
    fits: () => queuesMax > 0,
    compare: byUrgency,
    start: 0,
    end: PROBLEMS_MAX,
  });
  const urgent = new Set(items.map(({ job }) => job.uid));
  const roots = watched
    .filter(({ workflowRuns }) => workflowRuns)
    .filter(({ uid }, at) => at < queuesMax || urgent.has(uid));
  metrics.replace('carillon_attention_jobs', [{ labels: {}, value: countJobs(folded).jobs }]);
  metrics.replace(
    'carillon_job_attention',
    items
      .filter(({ taken }) => taken === undefined)
      .map(({ job, kind, count }) => ({ labels: { job_name: job.name, kind }, value: count })),
  );
  metrics.replace(
    'carillon_workflow_runs_total',
    roots.flatMap(({ name, workflowRuns }) =>
      ENDS.map((state) => ({ labels: { job_name: name, state }, value: workflowRuns?.[state] ?? 0 })),
    ),
  );
  return urgent;
}

export function refreshProblemMetrics(
  { metrics, isLeader }: Pick<AttentionMetricsOptions, 'metrics' | 'isLeader'>,
  problems: readonly ProblemName[],
): void {
  const series = problems.map(({ kind, subject }) => ({ labels: { kind, subject }, value: 1 }));
  metrics.replace('carillon_cluster_problem', isLeader() ? series : []);
}
