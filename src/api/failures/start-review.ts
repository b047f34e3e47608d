/** Reads the retry options of a request, and starts its review. */

import type { Warning } from '../../jobs/warning.ts';
import { CHECK_RETRY_PARAMS, RETRY_PARAMS } from '../operation-definition.ts';
import { readFields } from '../query.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import type { Obstacle, RetryReview } from './retry-review.ts';

export function startReview(context: ApiContext, { query }: ApiRequest): RetryReview {
  const isAsScheduled = readFields(RETRY_PARAMS, query).as_scheduled === 'true';
  return context.backend.selection.review(context.clock.now(), isAsScheduled ? { isAsScheduled } : {});
}

interface CheckedRetries {
  readonly warnings: readonly Warning[];
  readonly obstacles?: ReadonlyMap<string, Obstacle>;
}

/** For a list with `check_retry`, which previews the routes that retry what it lists. `runs` are IDs, newest first. */
export async function checkRetries(
  context: ApiContext,
  request: ApiRequest,
  runs: readonly string[],
): Promise<CheckedRetries> {
  if (readFields(CHECK_RETRY_PARAMS, request.query).check_retry !== 'true') return { warnings: [] };
  const review = startReview(context, request);
  const obstacles = await review.add(runs.toReversed(), 'preview');
  return { warnings: review.warnings, obstacles };
}
