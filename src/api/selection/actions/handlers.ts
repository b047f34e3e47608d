/** The bulk actions on the runs of any jobs. */

import { CodedError } from '../../../base/errors.ts';
import type { RunPhase } from '../../../jobs/run.ts';
import { writeInstant } from '../../../jobs/schedule/time/instant.ts';
import { appliesTo, type BulkAction } from '../../../scheduler/state/model/bulk-action.ts';
import { hasExpired } from '../../../scheduler/state/model/run-expiry.ts';
import type { JobView, ListedRun } from '../../../scheduler/state/model/views.ts';
import { startReview } from '../../failures/start-review.ts';
import { ALL_JOBS } from '../../jobs/list-jobs.ts';
import { readAfterWrite } from '../../partial-write.ts';
import { readFields } from '../../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader } from '../../request.ts';
import { writeResolvedEnd } from '../../resolved-ends.ts';
import { writeListedRuns } from '../../runs/listed-json.ts';
import { isOwed, keptFailureOf } from '../../runs/run-fields.ts';
import { ACTIVE_PHASES, FINISHED_PHASES, selectsBeyond } from '../../runs/selector.ts';
import { listedMatch } from '../handlers.ts';
import { droppedFailures } from '../replay-runs.ts';
import { periodWarnings, readSelection, type Selection, writeProgress } from '../scan.ts';
import type { Match, ScanOrder } from '../scan-step.ts';
import { actOnSelection } from './act.ts';
import { BulkWriter } from './bulk-writer.ts';
import { ACTION_PARAMS } from './definitions.ts';

export const ACTION_HANDLERS = {
  'runs-cancel': (context: ApiContext, request: ApiRequest) => act(context, request, 'cancel'),
  'runs-retry': (context: ApiContext, request: ApiRequest) => act(context, request, 'retry'),
  'runs-now': (context: ApiContext, request: ApiRequest) => act(context, request, 'now'),
  'runs-discard': (context: ApiContext, request: ApiRequest) => act(context, request, 'discard'),
};

export const SAMPLE_MAX = 10;

type Action = Exclude<BulkAction, 'delete'>;

const ACTIONS: Readonly<Record<Action, { readonly phases: readonly RunPhase[]; readonly order: ScanOrder }>> = {
  // Cancelling the oldest runs first would pass their slots and keys to the next selected ones.
  cancel: { phases: ACTIVE_PHASES, order: 'newest' },
  retry: { phases: ['failed', 'partially-failed', 'missed'], order: 'oldest' },
  now: { phases: ['delayed', 'retrying'], order: 'due' },
  discard: { phases: FINISHED_PHASES, order: 'oldest' },
};

/** Beyond this number, only jobs with a matching run are checked for dropped runs. */
const CHECKED_JOBS_MAX = 1_000;

/** Refuses an empty selector, unless the request asks for all runs. */
export async function readActionSelection(
  context: ApiContext,
  request: ApiRequest,
): Promise<{ readonly selection: Selection; readonly isPreview: boolean }> {
  await context.backend.catchUp();
  const selection = await readSelection(context, request);
  const { all, preview } = readFields(ACTION_PARAMS, request.query);
  if (all !== 'true' && !selectsBeyond(selection.selector))
    throw new CodedError('invalid', 'select runs with a filter such as job, phase or header, or set all to true');
  return { selection, isPreview: preview === 'true' };
}

async function act(context: ApiContext, request: ApiRequest, action: Action): Promise<ApiResponse> {
  const { selection: given, isPreview } = await readActionSelection(context, request);
  // Retrying a tenant's finished runs must not bring back the flood that was just cancelled.
  const sparesCancelled = action === 'retry' && !/cancelled/i.test(String(request.query['phase']));
  const sparesExpired =
    action === 'retry' && given.selector.run === undefined && !/missed/i.test(String(request.query['phase']));
  const owedOnly = given.selector.owedOnly?.concat(sparesCancelled ? 'cancelled' : []);
  const phases = (given.selector.phases ?? ACTIONS[action].phases).filter(
    (phase) => owedOnly !== undefined || !(sparesCancelled && phase === 'cancelled'),
  );
  const includesOwed = action === 'discard' && owedOnly !== undefined;
  const selection = { ...given, order: ACTIONS[action].order, selector: { ...given.selector, phases, owedOnly } };
  const sample: ListedRun[] = [];
  const { job, sinceMs = null, untilMs = given.nowMs } = given.selector;
  const jobs = new Set(job === undefined ? [] : [job]);
  const accepts = (match: Match): boolean => {
    const { reader, row } = match;
    if (sparesExpired && hasExpired(row)) return false;
    const isKept = action === 'discard' && keptFailureOf(reader, row) !== undefined;
    if (!appliesTo(action, row, isKept) && !(includesOwed && isOwed(reader, row))) return false;
    if (sample.length < SAMPLE_MAX) sample.push(listedMatch(match, context.clock.now()));
    jobs.add(match.job.name);
    return true;
  };
  const review = action === 'retry' ? startReview(context, request) : undefined;
  const writer = new BulkWriter(
    context,
    request,
    { action, phases, ...(includesOwed && { includesOwed }) },
    { review, isPreview },
  );
  const progress = await actOnSelection(context, selection, writer, accepts);
  const { matched, changed, skipped, skippedBecause } = writer;
  const shown = await readAfterWrite(
    writeListedRuns(
      context,
      request,
      sample.slice(0, matched).filter(({ run }) => !writer.spared.has(run.id)),
    ),
  );
  const views =
    action === 'retry'
      ? await readAfterWrite(Promise.all([...jobs].map((name) => context.backend.jobs.get(name))))
      : [];
  const dropped = views.flatMap((found) => (found ? droppedFailures(found.job, sinceMs, given.nowMs) : []));
  const own = {
    matched,
    changed,
    skipped,
    skipped_because: skippedBecause,
    sample: shown,
    until: isPreview ? writeInstant(Math.min(untilMs, given.nowMs)) : undefined,
    resolved_until: writeResolvedEnd(given.selector.untilMs),
    resolved_due_until: writeResolvedEnd(given.selector.due?.untilMs),
    ...(dropped.length > 0 && { dropped }),
  };
  // A job whose cancelled runs have all been dropped has no match.
  const isUndoOfAll = action === 'retry' && !sparesCancelled && job === undefined;
  const filter = { ...ALL_JOBS, metadata: given.selector.labels ?? {}, start: 0, end: CHECKED_JOBS_MAX };
  const listed = isUndoOfAll ? (await readAfterWrite(context.backend.jobs.list(filter))).items : [];
  const unmatched = listed.filter((view) => !jobs.has(view.job.name));
  const undone = sparesCancelled ? [] : [...views.flatMap((found) => found?.job ?? []), ...unmatched];
  const gaps = await readAfterWrite(retentionWarnings(context, undone, sinceMs));
  const headers = warningHeader([...periodWarnings(selection), ...gaps, ...(review?.warnings ?? [])]);
  return { status: 200, headers, body: { ...own, ...writeProgress(progress) } };
}

/** Cancelled runs are not kept or counted like failures, so undoing a cancellation can be incomplete. */
async function retentionWarnings(
  { backend }: ApiContext,
  jobs: readonly JobView[],
  sinceMs: number | null,
): Promise<readonly string[]> {
  const names: string[] = [];
  for (const { uid, job } of jobs) if (await backend.runs.mayHaveDropped(uid, sinceMs)) names.push(job.name);
  if (names.length === 0) return [];
  const which = `job ${names[0]}${names.length > 1 ? ` and ${names.length - 1} more` : ''}`;
  return [
    `retention may have dropped cancelled runs of ${which} in this period, which cannot be retried: see keep_runs, keep_results and keep_results_for`,
  ];
}
