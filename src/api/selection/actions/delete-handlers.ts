/** Deletes finished runs, by selector or by ID. */

import { CodedError } from '../../../base/errors.ts';
import { levelOf } from '../../../base/features.ts';
import { writeInstant } from '../../../jobs/schedule/time/instant.ts';
import { isPurgeUndoable } from '../../../scheduler/state/events/payload-quota.ts';
import { deletionRefusal } from '../../../scheduler/state/model/run-deletion.ts';
import { hasEnded } from '../../../scheduler/state/model/run-row.ts';
import type { ListedRun } from '../../../scheduler/state/model/views.ts';
import { unknownJob } from '../../problem.ts';
import { readFields } from '../../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  requireFeatureLevel,
  warningHeader,
} from '../../request.ts';
import { writeResolvedEnd } from '../../resolved-ends.ts';
import { writeListedRuns } from '../../runs/listed-json.ts';
import { isOwed } from '../../runs/run-fields.ts';
import { unknownRun } from '../../runs/unknown-run.ts';
import { listedMatch } from '../handlers.ts';
import { periodWarnings, writeProgress } from '../scan.ts';
import type { Match } from '../scan-step.ts';
import { actOnSelection } from './act.ts';
import { BulkWriter } from './bulk-writer.ts';
import { ACTION_PARAMS } from './definitions.ts';
import { readActionSelection, SAMPLE_MAX } from './handlers.ts';

export const DELETE_HANDLERS = { 'runs-delete': deleteRuns, 'run-delete': deleteRun };

async function deleteRun(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { id } = request;
  const { backend } = context;
  await requireDeletion(context);
  await backend.catchUp();
  const found = await backend.runs.get(id);
  const job = found?.run.job ?? (await backend.runs.jobOfExpired(id));
  if (job === undefined) throw await unknownRun(context, id);
  if (found?.run.finishedMs === null)
    throw new CodedError('conflict', `run ${id} has not finished: cancel it first, with carillon run cancel ${id}`);
  const { preview } = readFields({ preview: ACTION_PARAMS.preview }, request.query);
  const selecting = { ...request, query: { job, run: id, ...(preview && { preview }) } };
  if (found === undefined && !(await writerOf(context, selecting, preview === 'true').hasChanged(job, id)))
    throw await unknownRun(context, id);
  const response = await deleteRuns(context, selecting);
  const refusal = response.body.skipped_because;
  if (refusal !== undefined) throw new CodedError('conflict', refusal);
  return response;
}

function requireDeletion(context: ApiContext): Promise<void> {
  return requireFeatureLevel(context, 'the deletion of runs', levelOf('run-deletion'));
}

function writerOf(context: ApiContext, request: ApiRequest, isPreview: boolean): BulkWriter {
  return new BulkWriter(context, request, { action: 'delete' }, { review: undefined, isPreview });
}

async function deleteRuns(context: ApiContext, request: ApiRequest) {
  await requireDeletion(context);
  const { selection, isPreview } = await readActionSelection(context, request);
  const { selector, nowMs } = selection;
  const counts = { open_failures: 0, purged_runs: 0, active_runs: 0 };
  const sample: ListedRun[] = [];
  const accepts = (match: Match): boolean => {
    const { reader, row } = match;
    // Whoever erases a customer's data must learn that some of it is left.
    if (!hasEnded(row)) counts.active_runs += 1;
    else if (deletionRefusal(reader, row) === undefined) {
      if (isPurgeUndoable(row)) counts.purged_runs += 1;
      else if (row.phase !== 'succeeded' && isOwed(reader, row)) counts.open_failures += 1;
      if (isPreview && sample.length < SAMPLE_MAX) sample.push(listedMatch(match, context.clock.now()));
    }
    return hasEnded(row);
  };
  const writer = writerOf(context, request, isPreview);
  const progress = await actOnSelection(context, { ...selection, order: 'oldest' }, writer, accepts);
  // With a mistyped name, an erasure must not look successful.
  if (progress.unknownJob !== undefined) throw unknownJob(progress.unknownJob);
  const { matched, changed, skipped, skippedBecause } = writer;
  const body = {
    ...{ matched, changed, ...counts, skipped, skipped_because: skippedBecause },
    sample: await writeListedRuns(context, request, sample),
    until: isPreview ? writeInstant(Math.min(selector.untilMs ?? nowMs, nowMs)) : undefined,
    resolved_until: writeResolvedEnd(selector.untilMs),
    resolved_due_until: writeResolvedEnd(selector.due?.untilMs),
    ...writeProgress(progress),
  };
  return { status: 200, headers: warningHeader(periodWarnings(selection)), body };
}
