/** Reads the retry options of a request, and starts its review. */

import { levelOf } from '../../base/features.ts';
import { CHECK_RETRY_PARAMS, RETRY_PARAMS } from '../operation-definition.ts';
import { readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, requireFeatureLevel } from '../request.ts';
import type { Obstacle, RetryReview } from './retry-review.ts';

export async function startReview(context: ApiContext, { query }: ApiRequest): Promise<RetryReview> {
  const isAsScheduled = readFields(RETRY_PARAMS, query).as_scheduled === 'true';
  if (isAsScheduled) await requireFeatureLevel(context, 'as_scheduled', levelOf('scheduled-retries'));
  return context.backend.selection.review(context.clock.now(), isAsScheduled ? { isAsScheduled } : {});
}

interface CheckedRetries {
  readonly warnings: readonly string[];
  readonly obstacles?: ReadonlyMap<string, Obstacle>;
}

/** For a list with `check_retry`, which previews the routes that retry what it lists. `runs` are IDs, newest first. */
export async function checkRetries(
  context: ApiContext,
  request: ApiRequest,
  runs: readonly string[],
): Promise<CheckedRetries> {
  if (readFields(CHECK_RETRY_PARAMS, request.query).check_retry !== 'true') return { warnings: [] };
  const review = await startReview(context, request);
  const obstacles = await review.add(runs.toReversed(), 'preview');
  return { warnings: review.warnings, obstacles };
}
