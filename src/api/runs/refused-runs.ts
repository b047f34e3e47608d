/** Reports refused runs: in a metric and, for a batch, in the response. */

import type { Metrics } from '../../base/telemetry.ts';
import { describeRefusals, type RunProblem } from '../../jobs/runs/describe-refusals.ts';
import type { Warning } from '../../jobs/warning.ts';
import type { JsonOut } from '../json.ts';
import { type ApiResponse, withWarnings } from '../request.ts';

/** Errors that concern the run. Others, such as `forbidden` or `no-leader`, concern only the request. */
const REASONS: ReadonlySet<string> = new Set(['overloaded', 'storage-low', 'invalid', 'too-large', 'conflict']);
const SINGLE_RUN_OPERATIONS: ReadonlySet<string> = new Set(['run', 'hook']);

/** Counts a single run if the response refuses it. */
export function countRefusedRun(metrics: Metrics, operation: string, { status, body }: ApiResponse): void {
  if (status >= 400 && SINGLE_RUN_OPERATIONS.has(operation)) countRefusedRuns(metrics, (body as RunProblem).code, 1);
}

export function countRefusedRuns(metrics: Metrics, code: string | undefined, runs: number): void {
  if (code !== undefined && REASONS.has(code)) metrics.count('carillon_refused_runs_total', { reason: code }, runs);
}

/** The status is 202 even if runs were refused, so a warning, which clients print by default, reports them. */
export function listResponse(
  metrics: Metrics,
  runs: readonly JsonOut[],
  fields: { readonly batch?: string; readonly follow_up?: string },
  otherWarnings: readonly Warning[] = [],
): ApiResponse {
  const problems = runs
    .map((run) => (run as { readonly problem?: RunProblem }).problem)
    .filter((one) => one !== undefined);
  for (const { code } of problems) countRefusedRuns(metrics, code, 1);
  const warnings = problems.length === 0 ? otherWarnings : [describeRefusals(problems, runs.length), ...otherWarnings];
  return withWarnings({ status: 202, headers: {}, body: { ...fields, runs, refused: problems.length } }, warnings);
}
