/** `queue retry --run`, which returns the ID of the retry. */
import { CodedError } from '../../base/errors.ts';
import { isProblem } from '../../jobs/run.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader } from '../request.ts';
import { writeResolvedEnd } from '../resolved-ends.ts';
import { repeatWarnings, skipWarnings } from '../runs/repair-warnings.ts';
import { type RunSelector, selectsBeyond } from '../runs/selector.ts';
import { unknownRun } from '../runs/unknown-run.ts';
import { ALL_FAILURES } from '../state/failure-rows.ts';
import { missingParentsError } from './missing-parents.ts';
import { settleSome } from './settle.ts';
import { startReview } from './start-review.ts';

/** Without other filters, it also retries a failed run that is not a kept failure, such as a scheduled run. */
export async function retryOne(
  context: ApiContext,
  request: ApiRequest,
  view: JobView,
  filter: RunSelector,
  id: string,
): Promise<ApiResponse> {
  const [{ backend }, { name }] = [context, request];
  const isFiltered = selectsBeyond(filter, 'run');
  const page = isFiltered ? await backend.failures.kept(name, { filter, range: ALL_FAILURES, limit: 1 }) : undefined;
  const run = isFiltered ? undefined : (await backend.runs.get(id))?.run;
  if (run?.job === name && !isProblem(run.state) && (run.repair?.state ?? 'dismissed') === 'dismissed')
    throw new CodedError('conflict', `run ${id} has not failed: its state is ${run.state}`);
  const missing = run && missingParentsError(run, view);
  if (missing !== undefined) throw missing;
  // Submit even if the run is unknown: its retry may have removed it, and a repeated request gets the stored response.
  const runs = page?.items.length === 0 ? [] : [id];
  const review = startReview(context, request);
  if (isFiltered || run?.job === name) await review.add(runs, isFiltered ? 'write' : 'by-id');
  const action = run === undefined ? 'retry' : 'replay';
  const { outcomes, failedRuns } = await settleSome(context, request, { name, action, runs, ...review.options });
  const [outcome] = outcomes;
  if (outcome?.type === 'gone' && !isFiltered) throw await unknownRun(context, id, name);
  const retry = outcome?.type === 'retried' ? outcome : undefined;
  const refusal = outcome?.type === 'refused' ? outcome.message : undefined;
  const body = {
    ...{ job: name, retried: retry === undefined || retry.isRepeated ? 0 : 1 },
    ...{ skipped: refusal === undefined ? 0 : 1, skipped_because: refusal, run: retry?.run },
    ...{ resolved_until: writeResolvedEnd(filter.untilMs), remaining: failedRuns, next: null },
  };
  const superseded = skipWarnings(outcome?.type === 'superseded' ? 1 : 0);
  const warnings = [...superseded, ...repeatWarnings(`run ${id}`, retry?.repeats), ...review.warnings];
  return { status: 200, headers: warningHeader(warnings), body };
}
