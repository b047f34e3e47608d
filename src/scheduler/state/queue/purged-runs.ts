/** Decides which runs a purge has selected. `runs/apply-queue-purge.ts` cancels them. */
import { partsOfRun } from '../../../jobs/ids.ts';
import { isFinished } from '../../../jobs/run.ts';
import type { PurgedKind } from '../../../jobs/runs/queue-purge.ts';
import { patchRun, runRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { StateSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { RunRow, WaitRow } from '../model/rows.ts';
import type { QueuePurge, StatusRow } from '../model/status-row.ts';
import { isBehindKey } from './serial-queues.ts';

/** The jobs are listed in the meta row, which every entry rewrites. */
export const PURGES_MAX = 100;

type Source = Pick<StateSource, 'get' | 'meta'>;

/** Returns the purge of the run's job, if one is in progress. */
export function activePurge(source: Source, run: string): QueuePurge | undefined {
  if (source.meta.purging === undefined) return undefined;
  const purge = source.get<StatusRow>(keys.status(partsOfRun(run)[0]))?.purge;
  return purge?.cursor ? purge : undefined;
}

/** Whether the run is selected by a purge in progress. It then starts no attempt, and is about to be cancelled. */
export function isPurged(source: Source, run: RunRow): boolean {
  const purge = activePurge(source, run.id);
  if (purge === undefined || !mayBePurged(purge, run)) return false;
  const kind = kindOfRun(source, run);
  return kind !== null && (purge.only ?? kind) === kind;
}

/** Marks a run that is about to change its kind, so that a purge in progress does not select it for the new one. */
export function spareFromPurge(state: State, run: string): void {
  const purge = activePurge(state, run);
  if (purge !== undefined && mayBePurged(purge, runRow(state, run)))
    patchRun(state, ...partsOfRun(run), { sparedBy: purge.index });
}

/** Returns a value that keeps the run out of the lanes that a purge in progress has blocked, or undefined. */
export function purgeTrait(source: Source, run: RunRow): number | undefined {
  const purge = activePurge(source, run.id);
  const blocksLanes = purge !== undefined && (purge.only ?? 'waiting') === 'waiting';
  return blocksLanes && !mayBePurged(purge, run) ? purge.index : undefined;
}

/** Whether the run is older than the purge, and has not changed its kind since. */
function mayBePurged({ index, lastGroup }: QueuePurge, { group, sparedBy }: RunRow): boolean {
  return sparedBy !== index && BigInt(group) <= BigInt(lastGroup);
}

/** Classifies a run as `runCounts` does. Returns null if it is running or has ended. */
function kindOfRun(source: Source, run: RunRow): PurgedKind | null {
  if (isFinished(run.state) || run.targets > 1) return null;
  if (run.state === 'delayed') return isBehindKey(run) ? 'waiting' : 'delayed';
  const isPending = run.state === 'pending';
  const wait = source.get<WaitRow>(keys.wait(run.id, isPending ? null : 0));
  if (wait === undefined && !isPending) return null;
  return wait?.phase === 'backoff' ? 'retrying' : 'waiting';
}

/** Makes the leader propose `continue-purge` for the job. Returns false if the list is full. */
export function listAsPurging(state: State, uid: string): boolean {
  const others = (state.meta.purging ?? []).filter((one) => one !== uid);
  if (others.length >= PURGES_MAX) return false;
  state.meta = { ...state.meta, purging: [...others, uid] };
  return true;
}

export function unlistIfDone(state: State, uid: string): void {
  if (state.get<StatusRow>(keys.status(uid))?.purge?.cursor) return;
  const { purging = [], ...meta } = state.meta;
  const others = purging.filter((one) => one !== uid);
  state.meta = others.length === 0 ? meta : { ...meta, purging: others };
}
