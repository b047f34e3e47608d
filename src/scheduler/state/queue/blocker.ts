/**
 * The one answer to "may this run start, and if not, why?". The leader asks before it places a run, `apply` asks again
 * before it starts one, and the API publishes the answer as `blocked_by`.
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import { hasFreeUnits, ratesAllow, type SharedLimit } from '../../../jobs/placement/concurrency-limit.ts';
import type { NodeShortage } from '../../../jobs/run.ts';
import { type Blocker, shortageBlocker } from '../../../jobs/runs/blockers.ts';
import { jobRow, statusRow } from '../core/apply-context.ts';
import { isPurged } from '../core/purged-runs.ts';
import { awaitsParents } from '../dependencies/parent-runs.ts';
import type { StateSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { isBackoff, type RunRequest, type RunRow, type Wait, waitsOn } from '../model/run-row.ts';
import type { StatusRow } from '../model/status-row.ts';
import { isHeldByKeyRate } from './key-limits.ts';
import { isAnyRunning, mustStartAlone } from './long-waits.ts';
import { pauseOfRun, pausesOfJob } from './pauses.ts';

/** What the rows do not say. A caller omits what it cannot know: `apply` evaluates no calendar and chooses no node. */
export interface Circumstances {
  readonly nowMs: number;
  /** The job's status row, if the caller has read it. */
  readonly status?: StatusRow;
  /** The job is in a blackout. */
  readonly isBlackout?: boolean;
  /** The shared limits, with the units that are promised to other runs. Default: as stored. */
  readonly limits?: readonly SharedLimit[];
  /** The number of nodes that the run is about to start on. Default: 1. */
  readonly attempts?: number;
  /** Whether another run of the job is running or about to start. Default: as stored. */
  readonly isAnyRunning?: () => boolean;
  /** Set if no node has taken the run. */
  readonly lack?: NodeShortage;
}

/** Returns null if nothing blocks the run. `wait` is the run's own or one target's, if there is one. */
export function blockerOf(
  source: StateSource,
  run: RunRow,
  wait: Wait | undefined,
  circumstances: Circumstances,
  row = jobRow(source, partsOfRun(run.id)[0]) as JobRow,
): Blocker | null {
  if (isPurged(source, run)) return 'purged';
  if (run.phase === 'delayed') return 'time';
  if (waitsOn(run, 'key')) return blockerOfKey(source, run, circumstances.nowMs);
  if (wait === undefined) return waitsOn(run, 'overlap') ? 'overlap' : null;
  if (isBackoff(wait) && wait.fromMs > circumstances.nowMs) return 'backoff';
  return startBlocker(source, row, run, wait, circumstances);
}

/** The same for a due run that has a turn of its key. A new run has no `wait`. */
export function startBlocker(
  source: StateSource,
  row: JobRow,
  run: RunRequest | RunRow,
  wait: Wait | undefined,
  circumstances: Circumstances,
): Blocker | null {
  const { nowMs, isBlackout = false, limits = source.meta.limits ?? [], attempts = 1, lack } = circumstances;
  const { uid, job } = row;
  const { status = statusRow(source, uid) } = circumstances;
  if (status.quarantine !== null) return 'quarantined';
  if (isBlackout) return 'blackout';
  const pause = pauseOfRun(job, run, pausesOfJob(source, row, status, nowMs));
  if (pause !== null) return pause.isDisabled === true ? 'disabled' : 'paused';
  if ((wait?.ordinal ?? null) === null && awaitsParents(source, row, run)) return 'parents';
  // The job's other types may keep its limits exhausted, which must not hide that this one has no worker.
  if (lack?.runType !== undefined) return 'executor';
  if (mustStartAlone(source, job, run) && (circumstances.isAnyRunning?.() ?? isAnyRunning(source, uid)))
    return 'overlap';
  if (job.limits !== null && (wait === undefined || needsUnits(wait)) && !hasFreeUnits(limits, job.limits))
    return 'limit';
  if (!ratesAllow(limits, job.limits, nowMs, attempts)) return 'rate';
  return lack === undefined ? null : shortageBlocker(lack);
}

/** Whether the run must acquire units of shared limits. A retry needs none if its run has kept them. */
export function needsUnits(wait: Wait): boolean {
  return wait.ordinal === null || wait.needsUnits === true;
}

/** A run without a key is in the queue of a job with `queue-all`. */
function blockerOfKey(source: StateSource, { id, line = '' }: RunRow, nowMs: number): Blocker {
  if (line === '') return 'overlap';
  const job = source.get(keys.job(partsOfRun(id)[0]));
  return job !== undefined && isHeldByKeyRate(source, job, line, nowMs) ? 'rate' : 'concurrency_key';
}
