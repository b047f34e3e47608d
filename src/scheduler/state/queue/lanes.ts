/**
 * A job's queue consists of FIFO lanes. Runs share a lane only if whatever blocks one of them blocks all, so the leader
 * needs to look only at each lane's first run, and a run that cannot start never holds up one that can.
 *
 *   lane id:  <cause><priority>[-<hash of everything else that can block a run>][-stored][:<type> | -mixed]
 *
 * Without the type, this is the *common lane*. Runs that share it start in FIFO order if their workers take their types.
 */

import { cacheLast } from '../../../base/cache-last.ts';
import { hashKey } from '../../../jobs/ids.ts';
import { forbidsOverlap } from '../../../jobs/job.ts';
import type { Job } from '../../../jobs/job-fields.ts';
import { NO_TYPE } from '../../../jobs/placement/worker-types.ts';
import { executorOfRun, executorTraits } from '../../../jobs/runs/run-executor.ts';
import { statusRow } from '../core/apply-context.ts';
import { purgeTrait } from '../core/purged-runs.ts';
import type { State } from '../core/state.ts';
import type { JobRow } from '../model/rows.ts';
import { firstIn, lanePrefix } from '../model/run-index.ts';
import type { Run, Wait } from '../model/run-row.ts';
import { mayPassPause, pausesOfJob } from './pauses.ts';

/** With runs of this many types waiting in a job, further runs are refused unless a worker takes their type. */
export const WAITING_TYPES_MAX = 5_000;
/**
 * Delayed runs and retries cannot be refused. So that their types cannot use up the cluster's lanes, a job with a long
 * backlog opens no further lane for a type once the cluster has this many. Such runs share a lane, and block each other.
 */
export const TYPE_LANES_MAX = 20_000;
const MIXED = '-mixed';

/** A stored payload gets a lane of its own, except on workers, whose slot offers need their runs in one lane. */
export function laneOf(state: State, row: JobRow, run: Run, wait: Wait): string {
  const lane = baseLaneOf(state, row, run, wait);
  const isStored = run.change?.storedPayload !== undefined && executorOfRun(row.job, run.change) !== 'worker';
  const common = isStored ? `${lane}-stored` : lane;
  const own = laneOfType(common, run.options?.type);
  return own === common || hasRoomFor(state, row.uid, own) ? own : common + MIXED;
}

function hasRoomFor(state: State, uid: string, lane: string): boolean {
  if ((state.meta.lanes ?? 0) < TYPE_LANES_MAX || statusRow(state, uid).waitingRuns < WAITING_TYPES_MAX) return true;
  return firstIn(state, uid, lanePrefix(lane)) !== undefined;
}

/** Whether the lane's runs have types that its id does not show. */
export function isMixedLane(lane: string): boolean {
  return commonLaneOf(lane).endsWith(MIXED);
}

/** A slash would end the lane's id in an index entry. */
export function laneOfType(commonLane: string, type = NO_TYPE): string {
  return type === NO_TYPE ? commonLane : `${commonLane}:${type.replaceAll('/', '|')}`;
}

export function commonLaneOf(lane: string): string {
  const colon = lane.indexOf(':');
  return colon === -1 ? lane : lane.slice(0, colon);
}

export function typeOfLane(lane: string): string {
  const colon = lane.indexOf(':');
  return colon === -1 ? NO_TYPE : lane.slice(colon + 1).replaceAll('|', '/');
}

/** Ignores the type and how the payload is stored, which must not cost an updated run its position. */
export function baseLaneOf(state: State, row: JobRow, run: Run, wait: Wait): string {
  const { node, tags, targets } = run.change ?? {};
  const executor = executorTraits(run.change);
  const own = wait.ordinal === null ? run.leftOut && 'free nodes' : retryTraits(row.job, run, wait);
  const traits = [executor, node, tags, targets, latestPauseMs(state, row, run), own, purgeTrait(state, run)];
  const hash = traits.every((trait) => trait === undefined) ? '' : hashOfTraits(JSON.stringify(traits));
  return [run.cause, run.priority ?? 0, hash].join('');
}

/** Consecutive runs usually join the same lane. */
const hashOfTraits = cacheLast((traits) => `-${hashKey(traits)}`);

/** Returns the priority of a lane's runs. */
export function priorityOfLane(lane: string): number {
  return Number(lane[1]);
}

/** A retry that depends on the run's other targets, or on the job's other runs, gets a lane of its own. */
function retryTraits(job: Job, run: Run, { ordinal, node, avoid, tries, needsUnits }: Wait): unknown {
  return run.targets > 1 || forbidsOverlap(job) ? [run.id, ordinal] : [node, avoid, tries > 0, needsUnits];
}

/** A manual run passes the pauses that began before it, so it needs another lane than the runs that they hold. */
function latestPauseMs(state: State, row: JobRow, run: Run): number | undefined {
  if (!mayPassPause(run)) return undefined;
  const pauses = pausesOfJob(state, row, statusRow(state, row.uid), state.meta.loggedMs);
  const earlier = pauses.filter(({ sinceMs, runType }) => runType === undefined && sinceMs <= run.createdMs);
  return earlier.length === 0 ? undefined : Math.max(...earlier.map(({ sinceMs }) => sinceMs));
}
