/**
 * Adds a deleted job's runs from a backup to a live job, which the first step pauses. The runs were accepted once, so no
 * backlog limit or overlap policy refuses them. Ended runs become kept failures without notifications or dependent runs.
 */

import type { FireReason } from '../../../jobs/fire.ts';
import { attemptIdOf, orderedRunIdOf, parseRunId } from '../../../jobs/ids.ts';
import type { RunEnd } from '../../../jobs/run.ts';
import {
  type Applied,
  type ApplyContext,
  appliedToJob,
  groupOf,
  jobNamed,
  markSubjectsChanged,
  nextRunOrder,
  patchStatus,
  refused,
  statusRow,
} from '../core/apply-context.ts';
import { markEnded } from '../core/transitions.ts';
import { admitPayload, completePayload, holdPayload } from '../events/stored-payloads.ts';
import { addEarlierStatistics, returnDeletedStatistics } from '../history/kept-statistics.ts';
import { countRun } from '../limits/max-runs.ts';
import { hasFeature } from '../model/feature-level.ts';
import {
  mayHaveRun,
  RESTORE_PAUSE,
  type RestoredRun,
  type RestoreRuns,
  readSource,
  restoreSourceOf,
} from '../model/job-restore.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { findRun } from '../model/run-lookup.ts';
import type { Run, RunRow } from '../model/run-row.ts';
import type { JobRestore } from '../model/status-row.ts';
import { isKeyBusy, regainPlace } from '../queue/key-turns.ts';
import { setPause } from '../queue/pauses.ts';
import { acquireKey } from '../queue/run-keys.ts';
import { unpurgedRunWithKey } from './apply-enqueue.ts';
import { followAdmission, requestOf } from './apply-runs.ts';
import { withCheckpoint } from './checkpoints.ts';
import { markSettled } from './record-repairs.ts';
import { retainRun } from './retention.ts';

/** Per job. A further restore is refused, because a forgotten one could be repeated. */
const RESTORES_MAX = 10;

export function restoreRuns(applying: ApplyContext, step: RestoreRuns): Applied {
  const { state } = applying;
  const { name, source, backupIndex, isMerged, position, runs } = step;
  const row = jobNamed(state, name);
  if (row?.uid !== step.uid) return refused('conflict', `job '${name}' was deleted during its restore`);
  if (restoreSourceOf(row) === source)
    return refused('conflict', `job '${name}' has not been deleted since the backup`);
  const restores = statusRow(state, row.uid).restores ?? [];
  const known = restores.find((restore) => restore.source === source);
  const before: JobRestore = known ?? { source, backupIndex, isMerged, runs: 0, missed: 0, isDone: false };
  if (known === undefined && restores.length >= RESTORES_MAX)
    return refused('conflict', `job '${name}' has had ${RESTORES_MAX} restores, which is the limit`);
  if (before.isDone) return appliedToJob(state, row);
  if (before.backupIndex !== backupIndex)
    return refused(
      'conflict',
      `job '${name}' is partly restored from the backup of entry ${before.backupIndex}: continue with that backup`,
    );
  if (position > before.runs) return refused('conflict', `job '${name}' lacks earlier runs: repeat the restore`);
  const added = runs.slice(before.runs - position);
  if (statusRow(state, row.uid).purge?.cursor && source.startsWith(`${restoreSourceOf(row)}~`))
    return refused('overloaded', `job '${name}' is still being purged: try again when that is done`);
  if (added[0]?.reusesPayload && admitPayload(applying, row, added[0].change) !== undefined)
    return refused('not-found', 'the purged run no longer has its payload: send it with the run');
  const noRoom = added[0]?.change?.storedPayload?.upload && admitPayload(applying, row, added[0].change);
  if (noRoom) return { result: noRoom, answer: noRoom };

  if (known === undefined) {
    const fact = hasFeature(state, 'recorded-reasons') && { restore: { earlierReason: null } };
    setPause(applying, { of: { type: 'job', name }, pause: { ...RESTORE_PAUSE, ...fact } });
    restoreStream(applying, row, step);
    restoreStatistics(applying, row, step);
    if (step.startedRuns) countRun(applying, row, step.startedRuns);
  }
  const retries = statusRow(state, row.uid).purge?.retries ?? 0;
  const hasUnknownRetries = (step.knownRetries ?? retries) !== retries;
  let { missed, skipped = 0 } = before;
  for (const { isSettled, reusesPayload: _checked, ...given } of added) {
    const { original = '' } = given;
    const purged = parseRunId(original)?.uid === row.uid ? findRun(state, original) : undefined;
    if (isSettled || (purged !== undefined && !isLost(purged))) {
      skipped += 1;
      continue;
    }
    const mayBeRetried = hasUnknownRetries && purged === undefined;
    const request: RestoredRun = mayBeRetried ? { ...given, phase: 'missed', reason: RESTORED } : given;
    const run = restoreRun(applying, row, request, step.reachesDeletion);
    if (purged !== undefined) markSettled(applying, original, { retriedAs: run.id });
    if (run.phase === 'missed' && run.reason === RESTORED) missed += 1;
  }
  const after = {
    ...before,
    runs: before.runs + added.length,
    missed,
    ...(skipped > 0 && { skipped }),
    ...(step.hasLatestPayloads && { hasLatestPayloads: true as const }),
    isDone: step.isLast === true,
    backupMs: step.backupMs,
  };
  if (after.isDone && step.backupMs < (state.meta.mergedBackupMs ?? Infinity))
    state.meta = { ...state.meta, mergedBackupMs: step.backupMs };
  patchStatus(state, row.uid, { restores: [...restores.filter((restore) => restore !== known), after] });
  return appliedToJob(state, row);
}

/** The run may have been retried, or cancelled by its ID, since the command read the archive. */
function isLost({ phase, retriedAs, supersededBy, wasPurged, isDiscarded }: RunRow): boolean {
  return phase === 'cancelled' && (retriedAs ?? supersededBy) === undefined && !(wasPurged && isDiscarded);
}

/**
 * A recreated job keeps its own position. One that the restore has created gets the backup's in place of the deletion's,
 * because the messages between them have lost their runs and must be recorded.
 */
function restoreStream(applying: ApplyContext, row: JobRow, step: RestoreRuns): void {
  const { state } = applying;
  const { stream, reachesDeletion, backupMs, isMerged } = step;
  const { streamCursor, hasKeptPosition } = statusRow(state, row.uid);
  const isInherited = hasKeptPosition && !isMerged && row.job.disabled && hasFeature(state, 'corrected-defaults');
  if (stream === undefined || (streamCursor !== null && !isInherited)) return;
  const { cursor, ledger } = stream;
  const unknownUntilMs = reachesDeletion ? 0 : deletionTime(applying, row, backupMs);
  const streamLedger = ledger && { ...ledger, source: { ...ledger.source, unknownUntilMs } };
  patchStatus(state, row.uid, { streamCursor: cursor, streamLedger, ...(isInherited && { hasKeptPosition: false }) });
  markSubjectsChanged(applying, row.job);
}

/** The restored runs are not counted, since the statistics have those that had ended. */
function restoreStatistics(applying: ApplyContext, row: JobRow, { source, statistics, backupMs }: RestoreRuns): void {
  const { createdMs, isDeletion } = readSource(source);
  if (isDeletion) returnDeletedStatistics(applying, row, createdMs);
  if (statistics !== undefined) addEarlierStatistics(applying, row, statistics, backupMs);
}

/** Returns the current time if the cluster knows of no deletion since the backup. */
function deletionTime({ state, loggedMs }: ApplyContext, { job }: JobRow, backupMs: number): number {
  const { next = 1 } = state.get(keys.versions(job.name)) ?? {};
  const atMs = state.get(keys.version(job.name, next - 1))?.deleted?.atMs ?? 0;
  return atMs >= backupMs ? atMs : loggedMs;
}

function restoreRun(applying: ApplyContext, row: JobRow, given: RestoredRun, reachesDeletion: boolean): RunRow {
  const { state, loggedMs } = applying;
  const { phase, dueMs: givenMs, reservedMs = 0, reason = '', attempt, ...rest } = given;
  const { original, checkpoint, checkpointMayHaveSecret, ...request } = rest;
  const { cause, change: overrides, key } = request;
  const order = nextRunOrder(applying, row.uid);
  const requested: Run = {
    type: 'run',
    ...{ id: orderedRunIdOf(row.uid, cause, order), job: row.job.name, group: groupOf(order), targets: 0, attempts: 0 },
    ...requestOf(applying, row, cause),
    ...request,
    ...(overrides && { change: completePayload(applying, row.uid, overrides) }),
  };
  const run = withCheckpoint(state, requested, checkpoint, checkpointMayHaveSecret);
  holdPayload(state, run);
  if (phase !== 'waiting' && phase !== 'delayed')
    return keepFailure(applying, row, withAttempt(run, attempt), phase, reason);
  const type = run.options?.type;
  // Several runs of gathered events can have the empty key.
  const holder = key === undefined || key === '' ? undefined : unpurgedRunWithKey(applying, row.uid, key, type);
  // A reservation by the purged run itself (`key_for`) passes to its copy.
  const isKeyTaken = holder !== undefined && holder.id !== original;
  const lacksPayload = admitPayload(applying, row, run.change) !== undefined;
  if (isKeyTaken || lacksPayload || mayHaveRun(given, reachesDeletion, loggedMs))
    return keepFailure(applying, row, run, 'missed', RESTORED);

  if (key !== undefined)
    acquireKey(applying, run.id, { key, type, ...(reservedMs > loggedMs && { keyForMs: reservedMs - loggedMs }) });
  // An earlier time would mark it as a run that a restore of the whole cluster has left behind.
  const dueMs = Math.max(givenMs, (state.meta.restored?.untilMs ?? 0) + 1);
  const keepsPlace = run.line !== undefined;
  if (phase === 'delayed' && !(keepsPlace && dueMs <= loggedMs))
    return followAdmission(applying, row, run, { type: 'delay', untilMs: dueMs });
  const due = run.line === undefined ? run : { ...run, linedUpMs: Math.min(dueMs, loggedMs) };
  const waiting = followAdmission(applying, row, due, {
    type: 'wait',
    on: isKeyBusy(applying, row, due) ? 'key' : 'slot',
  });
  return keepsPlace ? regainPlace(applying, row, waiting) : waiting;
}

function withAttempt(run: Run, attempt: RestoredRun['attempt']): Run {
  if (attempt === undefined) return run;
  const assignment = { id: attemptIdOf(run.id, 0, 1), session: 0, fence: 0, tries: 0, startByMs: attempt.assignedMs };
  const output = { result: null, storedBytes: Buffer.byteLength(attempt.outputTail) };
  return {
    ...run,
    targets: 1,
    attempts: 1,
    hasStarted: true,
    attempt: { type: 'execution', ...assignment, ...attempt, ...output },
  };
}

function keepFailure(applying: ApplyContext, row: JobRow, run: Run, end: RunEnd, reason: FireReason): RunRow {
  const { state } = applying;
  const number = statusRow(state, row.uid).finishedNext;
  const ended = markEnded(applying, { ...run, retriesFailure: true } as RunRow, end, { reason, number });
  retainRun(applying, row, patchStatus(state, row.uid, { finishedNext: number + 1 }), ended);
  return ended;
}
