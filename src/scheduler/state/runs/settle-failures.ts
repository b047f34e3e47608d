/** Retries or discards finished runs. Both are recorded in the run, so repeating a request changes nothing. */

import { noSuch } from '../../../base/errors.ts';
import { parseRunId, partsOfRun } from '../../../jobs/ids.ts';
import type { RunOverrides } from '../../../jobs/run.ts';
import { CHECKPOINT_BYTES_MAX } from '../../../jobs/runs/checkpoint.ts';
import type { EnqueueOptions } from '../../../jobs/runs/enqueue-options.ts';
import { mergeRunOverrides } from '../../../jobs/runs/merge-overrides.ts';
import { repeatKey, unescapeKey } from '../../../jobs/runs/repeat-key.ts';
import { type Applied, type ApplyContext, jobNamed, refused, runRow, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keptFailure, keysOfRun } from '../failures/kept-failures.ts';
import { locateTime } from '../history/fires.ts';
import type { BulkAction } from '../model/bulk-action.ts';
import { COMMAND_ITEMS_MAX, type RetryPlaces } from '../model/command.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { FailureAction, SettleFailures, SettleOutcome } from '../model/intent.ts';
import { missedUntilMs } from '../model/meta-fields.ts';
import { failedRepairOf, isSuperseded, workOfRun } from '../model/owed-work.ts';
import { overlapRefusal, type RetryTiming, retryTiming } from '../model/retry-timing.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { expiryStartOf, hasExpired } from '../model/run-expiry.ts';
import { findUndeletedRun } from '../model/run-lookup.ts';
import { hasEnded, type RunRow, stateOf } from '../model/run-row.ts';
import { isPlainTime, unitOfRun } from '../model/unit-index.ts';
import { keyHeldBy, reservedUntilMs } from '../queue/run-keys.ts';
import { linkRetry } from '../stores/schedule-history.ts';
import { type Lineage, updateWorkflowInputs } from '../workflows/membership.ts';
import { retryStepRun } from '../workflows/retry-step.ts';
import { jobToRun, submitRun, unpurgedRunWithKey } from './apply-enqueue.ts';
import { hasSameInput, inheritCheckpoint } from './checkpoints.ts';
import { editRetrying } from './edit-retrying.ts';
import { scheduleRemoval } from './ephemeral-jobs.ts';
import { markRetried, markSettled } from './record-repairs.ts';
import { hasDropBudget, scheduleRetention } from './retention.ts';

/** An entry stops after runs with this much payload, since it rewrites or copies each of them. */
const PAYLOAD_BYTES_MAX = 500_000;
const RETRIES_MAX = 75;
/** Likewise after resetting this many steps of workflow runs. */
const STEPS_MAX = 300;

/** A retry touches about three times as many rows as a discard. */
export function runsPerEntry(action: FailureAction | BulkAction): number {
  return action === 'retry' || action === 'replay' ? RETRIES_MAX : COMMAND_ITEMS_MAX;
}

/** Estimates the fraction of a log entry that the run takes. */
export function shareOfEntry(action: BulkAction, { change: overrides, checkpoints }: RunRow): number {
  const bytes = JSON.stringify(overrides ?? '').length + (checkpoints ? CHECKPOINT_BYTES_MAX : 0);
  return Math.max(1 / runsPerEntry(action), bytes / PAYLOAD_BYTES_MAX);
}

export function isEntryFull(applying: ApplyContext, payloadBytes: number): boolean {
  return payloadBytes > PAYLOAD_BYTES_MAX || !hasDropBudget(applying) || applying.work.steps > STEPS_MAX;
}

/** Handles at least the first run. The outcomes end where the entry's budget or the job's backlog is full. */
export function settleFailures(applying: ApplyContext, request: SettleFailures & RetryPlaces): Applied {
  const { name, action, runs } = request;
  const { state } = applying;
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const runnable = action === 'discard' ? row : jobToRun(applying, { name, uid: row.uid });
  if ('result' in runnable) return runnable;
  const outcomes: SettleOutcome[] = [];
  let payloadBytes = 0;
  for (const id of runs.slice(0, runsPerEntry(action))) {
    if (isEntryFull(applying, payloadBytes)) break;
    const run = parseRunId(id)?.uid === row.uid ? findUndeletedRun(state, id) : undefined;
    payloadBytes += JSON.stringify(run?.change ?? '').length;
    const outcome = run === undefined ? GONE : settle(applying, row, run, request);
    if (outcome.type === 'refused' && outcome.code === 'overloaded') {
      // Refuse the whole request if possible: unlike a response, a refusal is not replayed when the client tries again.
      if (outcomes.length === 0) return { result: outcome, answer: outcome };
      break;
    }
    outcomes.push(outcome);
  }
  scheduleRetention(applying, row);
  scheduleRemoval(state, row);
  const { failedRuns, finishedNext } = statusRow(state, row.uid);
  const result = { type: 'settled', outcomes, failedRuns, finishedNext } as const;
  return { result, answer: result };
}

type RetryRequest = Pick<SettleFailures, 'isAsScheduled' | 'isFromStart'> & RetryPlaces;

const GONE: SettleOutcome = { type: 'gone' };

export function settle(
  applying: ApplyContext,
  row: JobRow,
  run: RunRow,
  request: Pick<SettleFailures, 'action' | 'edit' | 'isBulk'> & RetryRequest,
): SettleOutcome {
  const { action, edit, isBulk } = request;
  const { state } = applying;
  const isEdit = edit !== undefined || request.isFromStart;
  if (isEdit && (!hasEnded(run) || run.phase === 'succeeded')) return editRetrying(applying, row, run, request);
  const isKept = keptFailure(state, row.uid, statusRow(state, row.uid), run.failure) !== undefined;
  if (action === 'replay' ? !hasEnded(run) : !isKept) return GONE;
  if (action === 'discard') {
    markSettled(applying, run.id, { isDiscarded: true });
    return { type: 'discarded' };
  }
  const isTaken = isSuperseded(state, run, located(state, row.uid, run, request)?.fire);
  const failedRepair = failedRepairOf(state, run);
  const isOwedOnly = action === 'retry' || isBulk;
  if (isTaken && isOwedOnly && failedRepair === undefined) return skipSuperseded(applying, run, isKept);
  const work = isTaken && !isOwedOnly ? workOfRun(state, run) : undefined;
  // The latest failure has any edits, and the latest workflow run. But a backfill lacks the results of parents.
  const retried = isOwedOnly && failedRepair && (failedRepair.parents || !run.parents) ? failedRepair : run;
  const outcome = edit ? retryEdited(applying, row, retried, edit, request) : retry(applying, row, retried, request);
  if (outcome.type !== 'retried') return outcome;
  if (failedRepair !== undefined)
    markRetried(applying, failedRepair.id, outcome.run, retried === run ? 'supersededBy' : 'retriedAs');
  markRetried(applying, run.id, outcome.run);
  return work === undefined ? outcome : { ...outcome, repeats: work.run === run.id ? { state: 'done' } : work };
}

/** A failure stored before level 14 is not in the index, so its repair cannot release it. */
function skipSuperseded(applying: ApplyContext, run: RunRow, isKept: boolean): SettleOutcome {
  const work = isKept ? workOfRun(applying.state, run) : undefined;
  if (work?.state === 'done' && work.run !== undefined) markSettled(applying, run.id, { supersededBy: work.run });
  return { type: 'superseded' };
}

function located(state: State, uid: string, run: Retried, { places }: RetryPlaces): ReturnType<typeof locateTime> {
  const atMs = run.type === 'run' && run.schedule !== undefined ? null : run.scheduledAtMs;
  return atMs === null ? undefined : locateTime(state, uid, atMs, places?.[atMs]);
}

function retryEdited(
  applying: ApplyContext,
  row: JobRow,
  run: RunRow,
  edit: RunOverrides,
  request: RetryRequest,
): SettleOutcome {
  const refuse = (why: string): SettleOutcome => ({
    type: 'refused',
    code: 'conflict',
    message: `run ${run.id} cannot be retried with this edit: ${why}`,
  });
  const overrides = mergeRunOverrides(run.change ?? {}, edit);
  if (typeof overrides === 'string') return refuse(overrides);
  const resuming = hasSameInput(run.change, overrides) ? request : ({ ...request, isFromStart: true } as const);
  const outcome = retry(applying, row, { ...run, change: overrides }, resuming);
  if (outcome.type !== 'retried') return outcome;
  if (outcome.isRepeated === true) return refuse(`it was already retried as ${outcome.run}`);
  updateWorkflowInputs(applying, row, runRow(applying.state, outcome.run));
  return outcome;
}

function retry(applying: ApplyContext, row: JobRow, run: RunRow, request: RetryRequest): SettleOutcome {
  const { state } = applying;
  // A retry stored before level 10 is recorded only by its generated key.
  const earlier = run.retriedAs ?? unpurgedRunWithKey(applying, row.uid, repeatKey(run.id))?.id;
  if (earlier !== undefined) {
    const known = state.get(keys.run(...partsOfRun(earlier)));
    return {
      type: 'retried',
      run: earlier,
      ...(known === undefined ? {} : { state: stateOf(known) }),
      isRepeated: true,
    };
  }
  const submit = (lineage?: Lineage): SettleOutcome => submitRetry(applying, row, run, request, lineage);
  return run.workflow === undefined
    ? submit()
    : retryStepRun(applying, { id: run.id, job: row.job.name }, run.workflow, submit);
}

/** The run to retry, or what is known of it once it has left the history. */
export type Retried = RunRow | (Pick<RunRow, 'scheduledAtMs' | 'parents'> & { readonly type?: never });

/** Creates a run with the overrides, keys, scheduled time, parents and checkpoint of an earlier one. */
export function submitRetry(
  applying: ApplyContext,
  row: JobRow,
  run: Retried,
  request: RetryRequest,
  lineage?: Lineage,
): Extract<SettleOutcome, { type: 'retried' | 'refused' }> {
  const { scheduledAtMs, parents } = run;
  const overrides = run.type === 'run' ? run.change : undefined;
  const timing = request.isAsScheduled
    ? retryTiming(applying.state, row, run.type === 'run' ? run : undefined, applying.loggedMs)
    : undefined;
  const overlap = timing && overlapRefusal(applying.state, row, timing);
  if (overlap !== undefined) return overlap;
  const time = located(applying.state, row.uid, run, request);
  // The retry of a time that did not run counts as its backfill.
  const fills =
    time !== undefined &&
    time.fire.outcome !== 'ran' &&
    (run.type !== 'run' || run.isFilling || isPlainTime(applying.state, row.uid, unitOfRun(applying.state, run)));
  // The job's current default key does not apply: a retry has the keys of the original run.
  const outcome = submitRun(
    applying,
    { ...row, job: { ...row.job, key: '' } },
    {
      targets: [],
      terms:
        run.type === 'run' ? retryOptions(applying.state, applying.loggedMs, run, timing) : { delayMs: 0, ...timing },
      ...(overrides === undefined ? {} : { change: overrides }),
      schedule: run.type === 'run' ? run.schedule : undefined,
      dueMs: run.type === 'run' ? keptExpiryStart(applying.state, run) : undefined,
      afterBatch: run.type === 'run' ? run.afterBatch : undefined,
      linedUpMs: run.type === 'run' && timing ? formerPlace(applying.state, run, timing) : undefined,
      ...(scheduledAtMs === null ? {} : { scheduledAtMs }),
      ...(fills && { place: time.place }),
      ...(parents === undefined ? {} : { parents }),
      ...(lineage === undefined ? {} : { lineage }),
    },
  );
  if (outcome.type === 'refused') return outcome;
  if (run.type === 'run') linkRetry(applying, row.uid, run, outcome.run.id);
  if (run.type === 'run' && !outcome.isRepeated && !request.isFromStart)
    inheritCheckpoint(applying, run, outcome.run.id);
  if (outcome.isRepeated !== true) return { type: 'retried', run: outcome.run.id, state: outcome.run.state };
  // The other run may have another payload, so the failure stays.
  const { id, key = '' } = outcome.run;
  return { type: 'refused', code: 'conflict', message: `run ${id} holds the key '${unescapeKey(key)}'` };
}

/** The position within its concurrency key that the retry of a purged run gets back, if it is due. */
function formerPlace({ meta }: State, run: RunRow, { atMs }: RetryTiming): number | undefined {
  if (!run.wasPurged || run.line === undefined || atMs !== undefined) return undefined;
  // An earlier time would mark it as a run that a restore of the whole cluster has left behind.
  return Math.max(run.linedUpMs ?? run.createdMs, missedUntilMs(meta));
}

/** A retry does not put off `expires_in`, and undoing a purge does not put off `start_within` either. */
function keptExpiryStart(state: State, run: RunRow): number | undefined {
  const isKept = run.options?.expiresInMs !== undefined || (run.wasPurged && hasFeature(state, 'run-expiry'));
  if (!isKept) return undefined;
  // A delayed run that was purged below level 18 has not recorded the start.
  const { expiryFromMs, beginsMs = 0, finishedMs = 0 } = run;
  return expiryFromMs === undefined && beginsMs > finishedMs ? beginsMs : expiryStartOf(run);
}

function keptOptions(state: State, run: RunRow): RunRow['options'] {
  const { startWithinMs: _forFirstAttempt, ...lasting } = run.options ?? {};
  const { expiresInMs: _forAllAttempts, ...unlimited } = lasting;
  // The caller wants it to run although it is late.
  if (hasExpired(run) && hasFeature(state, 'run-expiry')) return unlimited;
  // Otherwise most of a large backlog of failures would expire when it is retried, and would no longer be kept.
  return (run.hasStarted ?? run.failure) === undefined ? run.options : lasting;
}

function retryOptions(state: State, nowMs: number, run: RunRow, timing?: RetryTiming): EnqueueOptions {
  const own = keysOfRun(run);
  const held = own.key === undefined ? undefined : keyHeldBy(state, run);
  // A reservation by the failed run itself (`key_for`) passes to its retry.
  const keyForMs = held === undefined ? 0 : reservedUntilMs(held.row, nowMs) - nowMs;
  return {
    delayMs: 0,
    ...keptOptions(state, run),
    ...own,
    ...timing,
    ...(keyForMs > 0 ? { keyForMs, onSameKey: 'replace' } : {}),
    ...(run.priority === undefined ? {} : { priority: run.priority }),
  };
}
