/** Builds client views from rows. Works on the in-memory state and, in the API, on rows read from disk. */

import { type Pause, pausesOf, type SharedPause } from '../../../jobs/pause.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import type { StateEvent } from './event.ts';
import type { FinishedRun } from './intent.ts';
import { keys } from './row-keys.ts';
import type { AttemptRow, FireRow, JobRow, MetaRow } from './rows.ts';
import { expiryStartOf } from './run-expiry.ts';
import { attemptOf } from './run-lookup.ts';
import { numberOfAttempt, type RunRow, reasonOf, stateOf } from './run-row.ts';
import type { RowLookup } from './state-row.ts';
import type { StatusRow } from './status-row.ts';
import { withStoredResult } from './stored-result.ts';
import type { AttemptView, JobView, MissView, PauseView, RunView } from './views.ts';

export interface RowSource extends RowLookup {
  /** Pauses by label or of all jobs. */
  readonly pauses: readonly SharedPause[];
}

/** Rows together with the cluster-wide values. */
export type StateSource = RowSource & { readonly meta: MetaRow };

export function jobView(
  source: RowSource,
  row: JobRow,
  status = source.get(keys.status(row.uid)) as StatusRow,
): JobView {
  const dependentJobs = status.children.flatMap((uid) => source.get(keys.job(uid))?.job.name ?? []);
  return {
    uid: row.uid,
    job: row.job,
    successCount: status.successCount,
    errorCount: status.errorCount,
    lastSuccessMs: status.lastSuccessMs,
    lastErrorMs: status.lastErrorMs,
    status: status.status,
    nextMs: status.nextMs,
    dependentJobs,
    zone: row.zone,
    anchorMs: row.anchorMs,
    ...(row.exceptions === undefined ? {} : { exceptions: row.exceptions }),
    createdMs: row.createdMs,
    modifiedIndex: row.modifiedIndex,
    missed: newestMiss(source, row.uid, status.fireHead),
    paused: longestPause(pausesOf(row.job, status.paused, source.pauses)),
    ...(status.paused?.isHolding === true && { hold: status.paused }),
    ...(status.typePauses !== null && { typePauses: status.typePauses }),
    ...(status.startedRuns > 0 ? { startedRuns: status.startedRuns } : {}),
    ...(row.by === undefined ? {} : { by: row.by }),
    ...(status.taken === null ? {} : { taken: status.taken }),
    ...(status.quarantine === null ? {} : { quarantine: status.quarantine }),
    ...(status.droppedUntilMs === null
      ? {}
      : { dropped: { count: status.droppedFailures, untilMs: status.droppedUntilMs } }),
    ...(status.refusedDeliveries.length === 0 ? {} : { refusedDeliveries: status.refusedDeliveries }),
    ...(status.streamCursor === null ? {} : { streamCursor: status.streamCursor }),
    ...(status.streamLedger === null ? {} : { streamLedger: status.streamLedger }),
    ...(status.restores === null ? {} : { restores: status.restores }),
    ...(status.hasKeptPosition && { hasKeptPosition: true }),
    ...(status.natsProblem === null ? {} : { natsProblem: status.natsProblem }),
    ...(status.purge === null ? {} : { purge: status.purge }),
    ...parentsView(source, row, status),
  };
}

/** Returns a child job's parent fields. A parent's failure is shown only to a child that needs its success. */
function parentsView(
  source: RowSource,
  row: JobRow,
  status: StatusRow,
): Pick<JobView, 'parentStatus' | 'triggered' | 'arrived'> {
  const { parents, ends } = triggersOf(row.job);
  const [parent, ...others] = parents;
  if (parent === undefined) return {};
  const kept = parentStatus(source, parent);
  const isKept = ends[0] === 'succeeded' || kept === 'disabled' || kept === 'missing';
  return {
    ...(others.length === 0 && isKept ? { parentStatus: kept } : {}),
    ...(status.arrived.length === 0 ? {} : { arrived: status.arrived }),
    ...newestTriggers(source, row.uid, status),
  };
}

function newestTriggers(source: RowSource, uid: string, { fireHead }: StatusRow): Pick<JobView, 'triggered'> {
  const fire = fireHead === null ? undefined : source.get(keys.fire(uid, fireHead));
  if (fire?.isTrigger !== true) return {};
  const { firstMs, lastMs, count, outcome, reason } = fire;
  return { triggered: { firstMs, lastMs, count, outcome, reason } };
}

export function longestPause<View extends PauseView>(pauses: readonly View[]): View | null {
  let longest: View | null = null;
  for (const pause of pauses) {
    if (longest === null || endOf(pause) > endOf(longest)) longest = pause;
  }
  return longest;
}

function endOf({ untilMs }: Pause): number {
  return untilMs ?? Number.POSITIVE_INFINITY;
}

function parentStatus(source: RowSource, name: string): NonNullable<JobView['parentStatus']> {
  const uid = source.get(keys.name(name))?.uid;
  const parent = uid === undefined ? undefined : source.get(keys.job(uid));
  if (parent === undefined) return 'missing';
  return parent.job.disabled ? 'disabled' : (source.get(keys.status(parent.uid)) as StatusRow).status;
}

/** How far `newestMiss` looks past history rows whose runs have not started. Beyond that, no miss is reported. */
const FIRES_EXAMINED_MAX = 3;

export function newestMiss(source: Pick<RowSource, 'get'>, uid: string, fireHead: number | null): MissView | null {
  let key = fireHead;
  for (let examined = 0; key !== null && examined < FIRES_EXAMINED_MAX; examined += 1) {
    const fire: FireRow | undefined = source.get(keys.fire(uid, key));
    if (fire === undefined) return null;
    const { outcome, firstMs, lastMs, count, reason, isMadeUp } = fire;
    if (outcome !== 'open') return outcome === 'missed' && !isMadeUp ? { firstMs, lastMs, count, reason } : null;
    key = fire.older;
  }
  return null;
}

export function runView(row: RunRow): RunView {
  const {
    id,
    job,
    cause,
    phase,
    scheduledAtMs,
    createdMs,
    finishedMs = null,
    group,
    targets,
    key = '',
    line = '',
  } = row;
  const [state, reason] = [stateOf(row), reasonOf(row)];
  const view = { id, job, cause, phase, state, reason, scheduledAtMs, createdMs, finishedMs, group, targets };
  const optional: Partial<Record<keyof RunView, unknown>> = view;
  // A loop over the names would take several times as long, for each enqueued run.
  if (row.lack !== undefined) optional.lack = row.lack;
  if (row.leftOut !== undefined) optional.leftOut = row.leftOut;
  if (row.change !== undefined) optional.change = row.change;
  if (row.options !== undefined) optional.options = row.options;
  if (row.options?.expiresInMs !== undefined) optional.expiresMs = expiryStartOf(row) + row.options.expiresInMs;
  if (row.by !== undefined) optional.by = row.by;
  if (row.hasExpiredRetry !== undefined) optional.hasExpiredRetry = row.hasExpiredRetry;
  if (row.stoppedBy !== undefined) optional.stoppedBy = row.stoppedBy;
  if (row.updatedBy !== undefined) optional.updatedBy = row.updatedBy;
  if (row.retriedAs !== undefined) optional.retriedAs = row.retriedAs;
  if (row.isRerun !== undefined) optional.isRerun = row.isRerun;
  if (row.isDiscarded !== undefined) optional.isDiscarded = row.isDiscarded;
  if (row.holds !== undefined) optional.holds = row.holds;
  if (row.parents !== undefined) optional.parents = row.parents;
  if (row.needsSinceMs !== undefined) optional.needsSinceMs = row.needsSinceMs;
  if (row.workflow !== undefined) optional.workflow = row.workflow;
  if (row.beginsMs !== undefined) optional.beginsMs = row.beginsMs;
  if (row.priority !== undefined) optional.priority = row.priority;
  if (row.schedule !== undefined) optional.schedule = row.schedule;
  if (line !== '') optional.concurrencyKey = line;
  if (key !== '') optional.key = key;
  return view;
}

export function attemptView(run: RunRow, row: AttemptRow): AttemptView {
  return {
    id: row.id,
    run: run.id,
    job: run.job,
    attempt: numberOfAttempt(row),
    group: run.group,
    node: row.node,
    nodeName: row.nodeName,
    state: row.state,
    reason: row.reason,
    ...(row.reasonCode && { reasonCode: row.reasonCode }),
    scheduledAtMs: run.scheduledAtMs,
    assignedMs: row.assignedMs,
    startedMs: row.startedMs,
    finishedMs: row.finishedMs,
    exitCode: row.exitCode,
    signal: row.signal,
    result: row.result,
    outputTail: row.outputTail,
    outputBytes: row.outputBytes,
    storedBytes: row.storedBytes,
    ...(row.progress && { progress: row.progress }),
  };
}

export function finishedRun(
  source: RowSource,
  uid: string,
  run: RunRow,
  attempts = attemptViewsOf(source, run),
  job = viewOfJob(source, uid),
): FinishedRun {
  const whole = attempts.map((view) => withStoredResult(source, run, view));
  return { run: runView(run), executions: whole, job };
}

/** Returns null for a large run, which its event leaves out. */
export function finishedRunOf(
  source: RowSource,
  { finished, rows }: Extract<StateEvent, { type: 'run-ended' }>,
): FinishedRun | null {
  if (rows === null) return finished;
  const { run, job, status } = rows;
  return finishedRun(source, job.uid, run, attemptViewsOf(source, run), jobView(source, job, status));
}

function viewOfJob(source: RowSource, uid: string): JobView | null {
  const row = source.get(keys.job(uid));
  return row === undefined ? null : jobView(source, row);
}

/** Returns all attempts of a run, ordered by target and then by attempt. */
export function attemptViewsOf(source: RowSource, run: RunRow): readonly AttemptView[] {
  const attempts: AttemptView[] = [];
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    for (let attempt = 1; attempt <= run.attempts; attempt += 1) {
      const row = attemptOf(source, run, ordinal, attempt);
      if (row === undefined) break;
      attempts.push(attemptView(run, row));
    }
  }
  return attempts;
}
