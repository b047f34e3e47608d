/** Compares the outcomes that the cluster has recorded with the expected ones. */
import type { Fire } from '../helpers/fires.ts';
import { DAY_MS } from './fake-clock.ts';
import { JOBS, type Outcome } from './schedules.ts';
import type { YearCluster } from './year-cluster.ts';

/** Longer than the time between checks, and shorter than the retention. */
const CHECKED_MS = 14 * DAY_MS;

/** `expected` has all outcomes of the job or customer so far. */
export async function outcomeProblems(
  cluster: YearCluster,
  name: string,
  expected: readonly Outcome[],
): Promise<readonly string[]> {
  const fromMs = cluster.clock.now() - CHECKED_MS;
  const path = name in JOBS ? `/v1/jobs/${name}/fires?` : `/v1/queues/reports/schedules/fires?key=${name}&`;
  const { body } = await cluster.call('GET', `${path}consistent=true&from=${fromMs}`);
  const unmatched = new Set(expected);
  const problems: string[] = [];
  for (const fire of body['items'] as Fire[]) {
    const { scheduled_at: at = '', first = at, last = at, count = 1 } = fire;
    const [firstMs, lastMs] = [Date.parse(first), Date.parse(last)];
    const covered = expected.filter(({ atMs }) => atMs >= firstMs && atMs <= lastMs);
    const isExact = covered.length === count && covered[0]?.atMs === firstMs && covered.at(-1)?.atMs === lastMs;
    if (!isExact || !covered.every((time) => unmatched.delete(time) && time.outcome === fire.outcome))
      problems.push(`${name} has an unexpected outcome: ${JSON.stringify(fire)}`);
  }
  for (const { atMs } of unmatched)
    if (atMs >= fromMs) problems.push(`${name} has no outcome for ${new Date(atMs).toISOString()}`);
  return problems;
}

export async function workflowProblems(cluster: YearCluster, expected: readonly Outcome[]): Promise<readonly string[]> {
  const { body } = await cluster.call('GET', '/v1/workflows?job=extract&consistent=true');
  const runs = body['items'] as { readonly logical_time: string; readonly state: string }[];
  return expected.slice(-7).flatMap(({ atMs }) => {
    const states = runs.filter((run) => Date.parse(run.logical_time) === atMs).map(({ state }) => state);
    return states.join() === 'succeeded' ? [] : [`the workflow runs of ${new Date(atMs).toISOString()}: [${states}]`];
  });
}
