/** Decides which runs a purge has selected. `runs/apply-queue-purge.ts` cancels them. */
import { partsOfRun } from '../../../jobs/ids.ts';
import type { RunPhase } from '../../../jobs/run.ts';
import type { StateSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import { listingsOfRun } from '../model/run-index.ts';
import { hasEnded, type Phase, type Run, type RunRow } from '../model/run-row.ts';
import type { QueuePurge } from '../model/status-row.ts';
import { findStatus, patchStatus } from './apply-context.ts';
import type { State } from './state.ts';

/** The jobs are listed in the meta row, which every entry rewrites. */
export const PURGES_MAX = 100;

type Source = Pick<StateSource, 'get' | 'meta'>;

/** Returns the purge of the run's job, if one is in progress. */
function activePurge(source: Source, run: string): QueuePurge | undefined {
  if (source.meta.purging === undefined) return undefined;
  const purge = findStatus(source, partsOfRun(run)[0])?.purge;
  return purge?.cursor ? purge : undefined;
}

/** Whether the run is selected by a purge in progress. It then starts no attempt, and is about to be cancelled. */
export function isPurged(source: Source, run: RunRow): boolean {
  const purge = activePurge(source, run.id);
  if (purge === undefined || !mayBePurged(purge, run)) return false;
  return purge.only === null ? run.phase !== 'running' && !hasEnded(run) : purge.only === run.phase;
}

/**
 * Returns the row to store for a changed run. A purge in progress does not select a run for its new phase, and goes back
 * for a selected one that moves within its phase.
 */
export function trackForPurge(state: State, run: RunRow, before: RunPhase | undefined): RunRow {
  const purge = activePurge(state, run.id);
  if (purge === undefined || hasEnded(run) || !mayBePurged(purge, run)) return run;
  if (run.phase !== before) return { ...run, sparedBy: purge.index };
  const listed = isPurged(state, run) ? listingsOfRun(run).at(-1) : undefined;
  const cursor = listed && `${listed.index === 'timers' ? 'timers' : 'runs'} ${listed.entry}`;
  if (cursor !== undefined && cursor < (purge.cursor as string))
    patchStatus(state, partsOfRun(run.id)[0], { purge: { ...purge, cursor } });
  return run;
}

/** Returns a value that keeps the run out of the lanes that a purge in progress has blocked, or undefined. */
export function purgeTrait(source: Source, run: Run & Partial<Phase>): number | undefined {
  const purge = activePurge(source, run.id);
  const blocksLanes = purge !== undefined && (purge.only ?? 'waiting') === 'waiting' && hasPurgedType(purge, run);
  return blocksLanes && !(run.phase === 'waiting' && mayBePurged(purge, run)) ? purge.index : undefined;
}

/** Whether the run is older than the purge, and has not changed its phase since. */
function mayBePurged(purge: QueuePurge, run: Run): boolean {
  return hasPurgedType(purge, run) && run.sparedBy !== purge.index && BigInt(run.group) <= BigInt(purge.lastGroup);
}

export function hasPurgedType({ runType }: Pick<QueuePurge, 'runType'>, { options }: Pick<Run, 'options'>): boolean {
  return runType === undefined || runType === options?.type;
}

/** Makes the leader propose `continue-purge` for the job. Returns false if the list is full. */
export function listAsPurging(state: State, uid: string): boolean {
  const others = (state.meta.purging ?? []).filter((one) => one !== uid);
  if (others.length >= PURGES_MAX) return false;
  state.meta = { ...state.meta, purging: [...others, uid] };
  return true;
}

export function unlistIfDone(state: State, uid: string): void {
  if (state.get(keys.status(uid))?.purge?.cursor) return;
  const { purging = [], ...meta } = state.meta;
  const others = purging.filter((one) => one !== uid);
  state.meta = others.length === 0 ? meta : { ...meta, purging: others };
}
