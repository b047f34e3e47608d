/** Cancels, promotes, retries, discards or deletes a list of runs. Each is checked again, since it may have changed after the scan. */

import { definedFields } from '../../../base/defined-fields.ts';
import { noSuch } from '../../../base/errors.ts';
import { parseRunId } from '../../../jobs/ids.ts';
import { type Applied, type ApplyContext, jobNamed, refused, statusRow } from '../core/apply-context.ts';
import { isPurged } from '../core/purged-runs.ts';
import { keptFailure } from '../failures/kept-failures.ts';
import { type ActOnRuns, appliesTo, type BulkAction } from '../model/bulk-action.ts';
import type { RetryPlaces } from '../model/command.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { Refusal } from '../model/intent.ts';
import type { JobRow } from '../model/rows.ts';
import { backoffsOf, findUndeletedRun } from '../model/run-lookup.ts';
import { type EndedRun, isFannedOut, type RunRow } from '../model/run-row.ts';
import { Promoter } from '../queue/promote-runs.ts';
import { cancelActiveRun } from './apply-ends.ts';
import { jobToRun } from './apply-enqueue.ts';
import { cancelIfPurged } from './apply-queue-purge.ts';
import { deleteFinishedRun } from './delete-runs.ts';
import { scheduleRemoval } from './ephemeral-jobs.ts';
import { isOpenFailure, markSettled } from './record-repairs.ts';
import { scheduleRetention } from './retention.ts';
import { isEntryFull, runsPerEntry, settle } from './settle-failures.ts';

type Outcome = 'changed' | 'phase-changed' | 'gone' | 'already-done' | 'unfinished' | Refusal;

/** Handles at least the first run, and stops where the entry's budget or the job's backlog is full. */
export function actOnRuns(applying: ApplyContext, request: ActOnRuns & RetryPlaces): Applied {
  const { state } = applying;
  const { name, action, runs, floorMs = 0 } = request;
  const none = { type: 'acted', atMs: applying.loggedMs, handled: 0, changed: 0, skipped: {}, floorMs } as const;
  if (runs.length === 0) return { result: none, answer: none };
  if (action === 'delete' && !hasFeature(state, 'run-deletion'))
    return refused('conflict', 'runs cannot be deleted until all servers have been upgraded');
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const runnable = action === 'retry' ? jobToRun(applying, { name, uid: row.uid }) : row;
  if ('result' in runnable) return runnable;
  const promoter = new Promoter(applying, row, floorMs);
  const counts: Record<string, number> = {};
  let skippedBecause: string | undefined;
  let [handled, weight, payloadBytes] = [0, 0, 0];
  for (const id of runs) {
    if (handled > 0 && (weight >= runsPerEntry(action) || isEntryFull(applying, payloadBytes))) break;
    const run = parseRunId(id)?.uid === row.uid ? findUndeletedRun(state, id) : undefined;
    const outcome = run === undefined ? 'gone' : actOnRun(applying, { row, run, promoter }, request);
    if (outcome === 'unfinished') break;
    if (typeof outcome !== 'string') {
      if (outcome.code === 'overloaded' && handled === 0) return { result: outcome, answer: outcome };
      if (outcome.code === 'overloaded') break;
      skippedBecause ??= outcome.message;
    }
    const reason = typeof outcome === 'string' ? outcome : outcome.code;
    counts[reason] = (counts[reason] ?? 0) + 1;
    handled += 1;
    weight += run === undefined ? 1 : weightOf(action, run);
    payloadBytes += JSON.stringify(run?.change ?? '').length;
  }
  scheduleRetention(applying, row);
  scheduleRemoval(state, row);
  const { changed = 0, ...skipped } = counts;
  const because = definedFields({ skippedBecause });
  const result = { ...none, handled, changed, skipped, ...because, floorMs: promoter.nextFloorMs } as const;
  return { result, answer: result };
}

/** Each target and each key has rows of its own. */
function weightOf(action: BulkAction, { targets, key, line }: RunRow): number {
  if (action !== 'cancel') return action === 'now' ? Math.max(1, targets) : 1;
  return Math.max(1, targets) + (key === undefined ? 0 : 0.5) + (line === undefined ? 0 : 1);
}

function actOnRun(
  applying: ApplyContext,
  { row, run, promoter }: { readonly row: JobRow; readonly run: RunRow; readonly promoter: Promoter },
  request: ActOnRuns & RetryPlaces,
): Outcome {
  const { action, phases } = request;
  const { state, signature } = applying;
  // A run with a tally keeps its phase while some of its targets are retrying.
  const backoffs = action === 'now' && isFannedOut(run) ? [...backoffsOf(state, run, applying.loggedMs)] : [];
  if (backoffs.length > 0) {
    if (phases?.includes('retrying') === false || isPurged(state, run)) return 'phase-changed';
    for (const wait of backoffs) promoter.promote(run, wait);
    return 'changed';
  }
  if (phases?.includes(run.phase) === false) return 'phase-changed';
  const isKept = keptFailure(state, row.uid, statusRow(state, row.uid), run.failure) !== undefined;
  if (action === 'discard' && request.includesOwed && !isKept) {
    if (run.isDiscarded || !isOpenFailure(state, run.id)) return 'already-done';
    markSettled(applying, run.id, { isDiscarded: true });
    return 'changed';
  }
  if (!appliesTo(action, run, isKept)) return 'already-done';
  if (action === 'delete') return deleteFinishedRun(applying, run as EndedRun);
  if (action === 'cancel') {
    const signed = signature.by === undefined ? run : { ...run, stoppedBy: signature.by };
    if (!cancelIfPurged(applying, run)) cancelActiveRun(applying, signed);
    return 'changed';
  }
  if (action === 'now') {
    if (isPurged(state, run)) return 'phase-changed';
    return promoter.promote(run, run.wait) ? 'changed' : 'already-done';
  }
  const outcome = settle(applying, row, run, {
    ...request,
    action: action === 'retry' ? 'replay' : action,
    isBulk: true,
  });
  if (outcome.type === 'refused') return outcome;
  if (outcome.type === 'gone') return 'gone';
  if (outcome.type === 'superseded') return 'already-done';
  return outcome.type === 'retried' && outcome.isRepeated ? 'already-done' : 'changed';
}
