/** Finds the 2026 defaults that have affected a job's recent runs, for `carillon doctor` and the job's page. */
import { DEFAULTS, LATEST_DEFAULTS } from './defaults.ts';
import type { Job } from './job.ts';
import { hasUncheckedStatus } from './options/status-codes.ts';
import { runsOnAllNodes } from './placement/placement.ts';

/** Keyed like the table of defaults. `example` is an explicit value that ends the warning. */
export const DEFAULT_RISKS = {
  expectCode: { evidence: 'an error status counted as success', example: 'the statuses of a success' },
  targets: { evidence: 'the latest run used several nodes', example: '1 or all' },
} as const;

export type DefaultRisk = keyof typeof DEFAULT_RISKS;

/** How many finished runs of a job are examined at most. */
export const RECENT_RUNS_MAX = 10;

export interface RecentRun {
  /** 0 if it never started. */
  readonly targets: number;
  /** The reason of its successful attempt, or ''. */
  readonly reason: string;
}

/** `runs` are finished runs, newest first, and are read only as far as necessary. */
export function findDefaultRisks(
  job: Pick<Job, 'executor' | 'executorConfig' | 'tags' | 'targets'>,
  runs: Iterable<RecentRun>,
  hasDefaultTargets: boolean,
): readonly DefaultRisk[] {
  const open = new Set<DefaultRisk>();
  if (job.executor === 'http' && String(job.executorConfig?.['expectCode'] ?? '').trim() === '') open.add('expectCode');
  if (!hasDefaultTargets && job.targets === null && runsOnAllNodes(job, 'all')) open.add('targets');
  if (open.size === 0) return [];
  const found: DefaultRisk[] = [];
  let left = RECENT_RUNS_MAX;
  for (const { targets, reason } of runs) {
    if (hasUncheckedStatus(reason) && open.delete('expectCode')) found.push('expectCode');
    // Only the latest placement counts, since the job's tags may have been narrowed.
    if (targets > 0 && open.delete('targets') && targets > 1) found.push('targets');
    if (open.size === 0 || --left === 0) break;
  }
  return found;
}

export function describeRisk(risk: DefaultRisk): string {
  const { option, released } = DEFAULTS[risk];
  return `${DEFAULT_RISKS[risk].evidence} (without ${option}, ${released})`;
}

/** The sentence is in parts, so that the UI can mark up the command. */
export function riskRemedy(risk: DefaultRisk, job: string): readonly [before: string, command: string, after: string] {
  const { option, latest } = DEFAULTS[risk];
  const command = `carillon job update ${job} --defaults ${LATEST_DEFAULTS}`;
  return [`Set ${option} to ${DEFAULT_RISKS[risk].example}, or run`, command, `so that ${latest}.`];
}
