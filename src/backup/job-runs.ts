/** Extracts one job's active runs and kept failures from a backup's state, in the order in which to restore them. */
import { definedFields } from '../base/defined-fields.ts';
import { isSameJson } from '../base/json/same-json.ts';
import { partsOfRun } from '../jobs/ids.ts';
import { CAUSE, isRequestedCause } from '../jobs/run.ts';
import { statusRow } from '../scheduler/state/core/apply-context.ts';
import { hasPurgedType, isPurged } from '../scheduler/state/core/purged-runs.ts';
import { keptFailure } from '../scheduler/state/failures/kept-failures.ts';
import { lastAttemptRows } from '../scheduler/state/history/large-run.ts';
import type { RestoredRun } from '../scheduler/state/model/job-restore.ts';
import { padded } from '../scheduler/state/model/key-parts.ts';
import { RESTORED } from '../scheduler/state/model/meta-fields.ts';
import type { StateSource } from '../scheduler/state/model/reader.ts';
import { decodeRow } from '../scheduler/state/model/row-bytes.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { expiryStartOf } from '../scheduler/state/model/run-expiry.ts';
import { listingsOfRun } from '../scheduler/state/model/run-index.ts';
import { checkpointOf, findAttempt, findRun } from '../scheduler/state/model/run-lookup.ts';
import { hasEnded, type RunRow, waitsOn } from '../scheduler/state/model/run-row.ts';
import { keyHeldBy, reservedUntilMs } from '../scheduler/state/queue/run-keys.ts';
import { hasSameInput } from '../scheduler/state/runs/checkpoints.ts';
import { putRows } from '../store/async-storage.ts';
import type { Storage } from '../store/storage.ts';
import type { Loss } from './archive/lost-runs.ts';
import { pagesOf } from './verify/scratch.ts';

export type BackupState = Pick<StateSource, 'get' | 'meta'>;

export const INTERRUPTED = { phase: 'missed', reason: RESTORED } as const;

/** See `archive/lost-runs.ts` for the rule. */
export interface RunChoice extends Pick<Loss, 'purge' | 'fates'> {
  /** Other states, whose runs the job has already. */
  readonly restored?: readonly BackupState[];
  /** The one among them whose runs were restored without their later updates. */
  readonly outdated?: BackupState | undefined;
  /** The job still exists, and may have reused the IDs of the lost runs. */
  readonly isRollback?: boolean;
}

/** The runs that return as missed for a reason that the operator must know before retrying them. */
export type RunDoubts = Record<'running' | 'updated', number>;

/** Sorts the runs into `sorted`. The order depends only on the backup, so a restore can resume. */
export async function sortJobRuns(
  state: BackupState,
  uid: string,
  { rows, sorted }: Record<'rows' | 'sorted', Storage>,
  choice: RunChoice = {},
): Promise<RunDoubts> {
  const doubts = { running: 0, updated: 0 };
  for await (const page of pagesOf(rows, keys.run(uid, ''))) {
    const entries = page.flatMap(({ value }) => {
      const run = decodeRow<RunRow>(value);
      const restored = lostRun(state, run, choice);
      if (restored === undefined) return [];
      if (!restored.isSettled && run.phase === 'running') doubts.running += 1;
      if (!restored.isSettled && isUpdatedSince(choice.outdated, run)) doubts.updated += 1;
      return { key: `${uid}/${orderOf(run)} ${run.group} ${run.id}`, value: Buffer.from(JSON.stringify(restored)) };
    });
    if (entries.length > 0) await putRows(sorted, entries);
  }
  return doubts;
}

export async function* sortedRuns(sorted: Storage, uid: string): AsyncGenerator<RestoredRun> {
  for await (const page of pagesOf(sorted, `${uid}/`))
    for (const { value } of page) yield JSON.parse(Buffer.from(value).toString());
}

/** Failures come first, and the runs that hold a concurrency key precede those behind it. */
function orderOf(run: RunRow): string {
  if (hasEnded(run)) return `0 ${padded(run.failure ?? 0, 15)}`;
  const inLane = listingsOfRun(run).find((listing) => listing.index === 'lane');
  if (inLane !== undefined) return `2 ${inLane.entry.split('/')[2]}`;
  return `${run.phase === 'delayed' ? 4 : run.phase === 'waiting' ? 3 : 1} ${padded(Math.ceil(dueTimeOf(run)), 15)}`;
}

function dueTimeOf({ phase, beginsMs, linedUpMs, createdMs }: RunRow): number {
  return (phase === 'delayed' ? beginsMs : linedUpMs) ?? createdMs;
}

function lostRun(
  state: BackupState,
  run: RunRow,
  { purge, fates, restored = [], outdated, isRollback }: RunChoice,
): RestoredRun | undefined {
  if (purge && (hasEnded(run) || run.phase === 'running' || (purge.only ?? run.phase) !== run.phase)) return undefined;
  if (purge && !hasPurgedType(purge, run)) return undefined;
  const isUpdated = isUpdatedSince(outdated, run);
  if (!isUpdated && restored.some((other) => findRun(other, run.id) !== undefined)) return undefined;
  const latest = fates?.latest(run) ?? run;
  const found = restoredRun(state, latest);
  if (found === undefined) return undefined;
  const fate = fates?.of(run.id);
  if (fate === 'settled')
    return { phase: 'missed', cause: found.cause, dueMs: 0, scheduledAtMs: null, isSettled: true };
  // A backfill or a workflow retry can do a run's work without mentioning the run.
  const mayBeRepaired = purge !== undefined && (run.scheduledAtMs !== null || run.workflow !== undefined);
  const mayRetryRestored = restored.length > 0 && (run.isRepair ?? run.retriesFailure) === true;
  const isUncertain = fate !== undefined || isUpdated || mayBeRepaired || mayRetryRestored;
  // The backup has the checkpoint from before any later edit.
  const isResumed = latest.checkpoints && run.targets <= 1 && hasSameInput(run.change, latest.change);
  const checkpoint = isResumed ? checkpointOf(state, run, 0) : undefined;
  const saved = definedFields({ checkpoint: checkpoint?.data, checkpointMayHaveSecret: checkpoint?.mayHaveSecret });
  return { ...found, ...saved, ...(isUncertain && INTERRUPTED), ...(!isRollback && { original: run.id }) };
}

function isUpdatedSince(earlier: BackupState | undefined, run: RunRow): boolean {
  const before = earlier && findRun(earlier, run.id);
  return before !== undefined && !isSameJson(before.change ?? null, run.change ?? null);
}

/** Returns undefined for a run whose work is done or was cancelled. */
function restoredRun(state: BackupState, run: RunRow): RestoredRun | undefined {
  const [uid] = partsOfRun(run.id);
  const { scheduledAtMs, change, options, priority, key, line, schedule, parents, afterBatch } = run;
  const isRequested = isRequestedCause(run.cause);
  const request = {
    // As for a retry: the new job has neither the schedule history nor the workflow step.
    cause: isRequested ? run.cause : scheduledAtMs === null ? CAUSE.hand : CAUSE.backfill,
    scheduledAtMs,
    dueMs: dueTimeOf(run),
    ...definedFields({ change, options, priority, key, line, schedule, parents, afterBatch }),
    ...(options?.expiresInMs !== undefined && { expiryFromMs: expiryStartOf(run) }),
  };
  if (hasEnded(run)) {
    const failure = keptFailure(state, uid, statusRow(state, uid), run.failure);
    if (failure === undefined || run.phase === 'succeeded' || run.phase === 'cancelled') return undefined;
    if (failure.isInterrupted === true) return { ...request, ...INTERRUPTED, ...lastAttempt(state, run) };
    return { ...request, phase: run.phase, reason: run.reason, ...lastAttempt(state, run) };
  }
  if (run.isStopped === true || isPurged(state, run)) return undefined;
  // A running attempt outlives the deletion, and its result is not recorded.
  if (run.phase === 'running') return { ...request, ...INTERRUPTED, ...lastAttempt(state, run) };
  if (!isRequested || waitsOn(run, 'overlap')) return { ...request, ...INTERRUPTED };
  const held = keyHeldBy(state, run);
  const reservedMs = held === undefined ? 0 : reservedUntilMs(held.row, state.meta.loggedMs);
  const phase = run.phase === 'delayed' ? 'delayed' : 'waiting';
  return { ...request, ...expiryFields(run), phase, ...(reservedMs > 0 && { reservedMs }) };
}

/** The restored run has no attempts and is new, but its `start_within` ends when the original's would have, or not at all. */
function expiryFields(run: RunRow): Pick<RestoredRun, 'options' | 'expiryFromMs'> {
  const { startWithinMs, ...options } = run.options ?? {};
  if (startWithinMs === undefined) return {};
  return run.hasStarted === true ? { options } : { expiryFromMs: expiryStartOf(run) };
}

function lastAttempt(state: BackupState, run: RunRow): Pick<RestoredRun, 'attempt'> {
  const row = findAttempt(state, lastAttemptRows(state, run, 1)[0]?.id ?? '')?.row;
  if (row === undefined) return {};
  const {
    node,
    nodeName,
    assignedMs,
    startedMs,
    finishedMs,
    reason,
    reasonCode,
    exitCode,
    signal,
    outputTail,
    outputBytes,
  } = row;
  const outcome =
    row.state === 'assigned'
      ? ({ state: 'lost', reason: RESTORED, reasonCode: RESTORED, finishedMs: state.meta.loggedMs } as const)
      : { state: row.state, reason, ...definedFields({ reasonCode }), finishedMs };
  return { attempt: { node, nodeName, assignedMs, startedMs, ...outcome, exitCode, signal, outputTail, outputBytes } };
}
