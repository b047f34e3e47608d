/** Builds client views from rows. Works on the in-memory state and, in the API, on rows read from disk. */

import { partsOfRun } from '../../../jobs/ids.ts';
import { type Pause, pausesOf, type SharedPause } from '../../../jobs/pause.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import type { FinishedRun } from './intent.ts';
import { keys } from './row-keys.ts';
import {
  type ExecutionRow,
  type FinishedRow,
  type FireRow,
  type JobRow,
  type MetaRow,
  type NameRow,
  NEVER_MS,
  type RunRow,
  type StateRow,
} from './rows.ts';
import type { StatusRow } from './status-row.ts';
import type { ExecutionView, JobView, MissView, PauseView, RunView } from './views.ts';

export interface RowSource {
  get<Row extends StateRow>(key: string): Row | undefined;
  /** Pauses by label or of all jobs. */
  readonly pauses: readonly SharedPause[];
}

/** Rows together with the cluster-wide values. */
export type StateSource = RowSource & { readonly meta: MetaRow };

export function jobView(source: RowSource, row: JobRow): JobView {
  const status = source.get<StatusRow>(keys.status(row.uid)) as StatusRow;
  const dependentJobs = status.children.flatMap((uid) => source.get<JobRow>(keys.job(uid))?.job.name ?? []);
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
    ...(status.startedRuns > 0 ? { startedRuns: status.startedRuns } : {}),
    ...(row.by === undefined ? {} : { by: row.by }),
    ...(status.taken === null ? {} : { taken: status.taken }),
    ...(status.quarantine === null ? {} : { quarantine: status.quarantine }),
    ...(status.droppedUntilMs === null
      ? {}
      : { dropped: { count: status.droppedFailures, untilMs: status.droppedUntilMs } }),
    ...(status.refusedDeliveries.length === 0 ? {} : { refusedDeliveries: status.refusedDeliveries }),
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
  const fire = fireHead === null ? undefined : source.get<FireRow>(keys.fire(uid, fireHead));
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
  const uid = source.get<NameRow>(keys.name(name))?.uid;
  const parent = uid === undefined ? undefined : source.get<JobRow>(keys.job(uid));
  if (parent === undefined) return 'missing';
  return parent.job.disabled ? 'disabled' : (source.get<StatusRow>(keys.status(parent.uid)) as StatusRow).status;
}

/** How far `newestMiss` looks past history rows whose runs have not started. Beyond that, no miss is reported. */
const FIRES_EXAMINED_MAX = 3;

export function newestMiss(source: RowSource, uid: string, fireHead: number | null): MissView | null {
  let key = fireHead;
  for (let examined = 0; key !== null && examined < FIRES_EXAMINED_MAX; examined += 1) {
    const fire: FireRow | undefined = source.get<FireRow>(keys.fire(uid, key));
    if (fire === undefined) return null;
    const { outcome, firstMs, lastMs, count, reason, isMadeUp } = fire;
    if (outcome !== 'open') return outcome === 'missed' && !isMadeUp ? { firstMs, lastMs, count, reason } : null;
    key = fire.older;
  }
  return null;
}

export function runView(row: RunRow): RunView {
  const { id, job, cause, state, reason, scheduledAtMs, createdMs, finishedMs, group, targets } = row;
  const { lack, leftOut, change, by, stoppedBy, holds, parents, needsSinceMs, beginsMs, key, line, priority } = row;
  const view = { id, job, cause, state, reason, scheduledAtMs, createdMs, finishedMs, group, targets };
  return {
    ...view,
    ...(lack === undefined ? {} : { lack }),
    ...(leftOut === undefined ? {} : { leftOut }),
    ...(change === undefined ? {} : { change }),
    ...(by === undefined ? {} : { by }),
    ...(stoppedBy === undefined ? {} : { stoppedBy }),
    ...(row.updatedBy === undefined ? {} : { updatedBy: row.updatedBy }),
    ...(row.retriedAs === undefined ? {} : { retriedAs: row.retriedAs }),
    ...(row.isDiscarded === undefined ? {} : { isDiscarded: row.isDiscarded }),
    ...(holds === undefined ? {} : { holds }),
    ...(parents === undefined ? {} : { parents }),
    ...(needsSinceMs === undefined ? {} : { needsSinceMs }),
    ...(row.workflow === undefined ? {} : { workflow: row.workflow }),
    ...(beginsMs === undefined || beginsMs === NEVER_MS ? {} : { beginsMs }),
    ...(line === undefined || line === '' ? {} : { concurrencyKey: line }),
    ...(priority === undefined ? {} : { priority }),
    ...(key === undefined || key === '' ? {} : { key }),
  };
}

export function executionView(run: RunRow, row: ExecutionRow): ExecutionView {
  return {
    id: row.id,
    run: run.id,
    job: run.job,
    attempt: Number(row.id.slice(row.id.lastIndexOf('-') + 1)),
    group: run.group,
    node: row.node,
    nodeName: row.nodeName,
    state: row.state,
    reason: row.reason,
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
  };
}

export function finishedRun(
  source: RowSource,
  uid: string,
  run: RunRow,
  executions = executionsOf(source, uid, run),
): FinishedRun {
  const job = source.get<JobRow>(keys.job(uid));
  return { run: runView(run), executions, job: job === undefined ? null : jobView(source, job) };
}

/** Yields ended runs numbered below `before`, newest first, then older failures. Numbers may have gaps. */
export function* retainedRuns(
  source: Pick<RowSource, 'get'>,
  uid: string,
  { finishedFirst, finishedNext, failedFirst, failedNext }: StatusRow,
  before = finishedNext,
): Iterable<{ readonly number: number; readonly run: RunRow | undefined }> {
  const runOf = (row: FinishedRow | undefined) => row && source.get<RunRow>(keys.run(uid, row.run));
  for (let number = Math.min(before, finishedNext) - 1; number >= finishedFirst; number -= 1)
    yield { number, run: runOf(source.get<FinishedRow>(keys.finished(uid, number))) };
  for (let position = failedNext - 1; position >= failedFirst; position -= 1) {
    const row = source.get<FinishedRow>(keys.failed(uid, position));
    const number = row?.number ?? 0;
    if (number < before) yield { number, run: runOf(row) };
  }
}

/** Returns the times after which all ended runs, and all failed runs, are retained; null if none was dropped. */
export function historyOf(
  source: Pick<RowSource, 'get'>,
  uid: string,
  status: StatusRow,
): { readonly allMs: number | null; readonly failuresMs: number | null } {
  const oldest = source.get<FinishedRow>(keys.finished(uid, status.finishedFirst))?.run ?? '';
  const allMs = status.finishedFirst === 0 ? null : (source.get<RunRow>(keys.run(uid, oldest))?.finishedMs ?? null);
  return { allMs, failuresMs: status.failuresSinceMs === null ? allMs : status.failuresSinceMs || null };
}

/** Returns all executions of a run, ordered by target and then by attempt. */
export function executionsOf(source: RowSource, uid: string, run: RunRow): readonly ExecutionView[] {
  const executions: ExecutionView[] = [];
  const [, key] = partsOfRun(run.id);
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    for (let attempt = 1; attempt <= run.attempts; attempt += 1) {
      const row = source.get<ExecutionRow>(keys.execution(uid, key, ordinal, attempt));
      if (row === undefined) break;
      executions.push(executionView(run, row));
    }
  }
  return executions;
}
