/**
 * The one answer to "may this run start, and if not, why?". The leader asks before it places a run, `apply` asks again
 * before it starts one, and the API publishes the answer as `blocked_by`.
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import { hasFreeUnits, ratesAllow, type SharedLimit } from '../../../jobs/placement/concurrency-limit.ts';
import type { NodeShortage } from '../../../jobs/run.ts';
import { type Blocker, shortageBlocker } from '../../../jobs/runs/blockers.ts';
import { awaitsParents } from '../dependencies/parent-runs.ts';
import type { StateSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, RunRow, WaitRow } from '../model/rows.ts';
import type { StatusRow } from '../model/status-row.ts';
import { isHeldByKeyRate } from './key-limits.ts';
import { isAnyRunning, mustStartAlone } from './long-waits.ts';
import { activePauses, deferringPause } from './pauses.ts';
import { isPurged } from './purged-runs.ts';
import { isBehindKey } from './serial-queues.ts';

/** What the rows do not say. A caller omits what it cannot know: `apply` evaluates no calendar and chooses no node. */
export interface Circumstances {
  readonly nowMs: number;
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
  wait: WaitRow | undefined,
  circumstances: Circumstances,
): Blocker | null {
  if (isPurged(source, run)) return 'purged';
  if (wait === undefined) return blockerOutsideQueue(source, run, circumstances.nowMs);
  const { nowMs, isBlackout = false, limits = source.meta.limits ?? [], attempts = 1, lack } = circumstances;
  const [uid] = partsOfRun(run.id);
  const row = source.get<JobRow>(keys.job(uid)) as JobRow;
  const isWhole = wait.ordinal === null;
  if (wait.isBehind === true) return blockerOfKey(source, run, nowMs);
  if (wait.phase === 'backoff' && wait.fromMs > nowMs) return 'backoff';
  if (source.get<StatusRow>(keys.status(uid))?.quarantine) return 'quarantined';
  if (isBlackout) return 'blackout';
  const pause = deferringPause(source, run.id, activePauses(source, uid, nowMs));
  if (pause !== null) return pause.isDisabled === true ? 'disabled' : 'paused';
  if (isWhole && awaitsParents(source, row, run)) return 'parents';
  if (mustStartAlone(source, run.id) && (circumstances.isAnyRunning?.() ?? isAnyRunning(source, uid))) return 'overlap';
  const units = row.job.limits;
  if (units !== null && needsUnits(wait) && !hasFreeUnits(limits, units)) return 'limit';
  if (!ratesAllow(limits, units, nowMs, attempts)) return 'rate';
  return lack === undefined ? null : shortageBlocker(lack);
}

/** Whether the run must acquire units of shared limits. A retry needs none if its run has kept them. */
export function needsUnits(wait: WaitRow): boolean {
  return wait.ordinal === null || wait.needsUnits === true;
}

/** A run without a key is in the queue of a job with `queue-all`. */
function blockerOfKey(source: StateSource, { id, line = '' }: RunRow, nowMs: number): Blocker {
  if (line === '') return 'overlap';
  const job = source.get<JobRow>(keys.job(partsOfRun(id)[0]));
  return job !== undefined && isHeldByKeyRate(source, job, line, nowMs) ? 'rate' : 'concurrency_key';
}

function blockerOutsideQueue(source: StateSource, run: RunRow, nowMs: number): Blocker | null {
  switch (run.state) {
    case 'delayed':
      return isBehindKey(run) ? blockerOfKey(source, run, nowMs) : 'time';
    // It joins the queue when the job's other runs have ended.
    case 'pending':
      return 'overlap';
    case 'running':
    case 'succeeded':
    case 'partially-failed':
    case 'failed':
    case 'cancelled':
    case 'missed':
      return null;
  }
}
