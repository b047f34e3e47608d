/** Finds the types of a job's waiting runs that none of its workers takes. Other types may be draining well meanwhile. */

import { type HasExecutors, jobsOfWorker } from '../../jobs/placement/node-executors.ts';
import { declaredTypes, type HasTypes } from '../../jobs/placement/worker-types.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { lanePrefix, type QueueHead } from '../../scheduler/state/model/run-index.ts';
import { entriesOf } from '../../scheduler/state/model/sorted-index.ts';
import { isMixedLane, typeOfLane, WAITING_TYPES_MAX } from '../../scheduler/state/queue/lanes.ts';
import type { DiskReader } from '../state/disk-reader.ts';

export interface WaitingType {
  /** Empty for the runs without a type. */
  readonly type: string;
  /** The run that has waited longest, and since when. */
  readonly run: string;
  readonly sinceMs: number;
  readonly lanes: readonly string[];
}

export const COUNTED_RUNS_MAX = 10_000;

/** Returns the types in these lanes, the one with the longest wait first. Types beyond a job's limit are omitted. */
export function waitingTypes(heads: readonly QueueHead[]): readonly WaitingType[] {
  const types = new Map<string, WaitingType & { readonly lanes: string[] }>();
  for (const { queue, run, fromMs } of heads.toSorted((left, right) => left.fromMs - right.fromMs)) {
    if (isMixedLane(queue)) continue;
    const type = typeOfLane(queue);
    if (types.size === WAITING_TYPES_MAX && !types.has(type)) continue;
    types.getOrInsert(type, { type, run, sinceMs: fromMs, lanes: [] }).lanes.push(queue);
  }
  return [...types.values()];
}

/** Returns none if the job has no worker at all, because its types are then beside the point. */
export function typesWithoutWorker(
  types: readonly WaitingType[],
  job: string,
  nodes: readonly (HasExecutors & HasTypes)[],
): readonly WaitingType[] {
  if (types.length === 0 || !nodes.some((node) => node.types !== undefined)) return [];
  const workers = nodes.filter((node) => jobsOfWorker(node).includes(job));
  const sets = [...new Set(workers.map((worker) => declaredTypes(worker, job)))];
  return sets.length === 0 ? [] : types.filter(({ type }) => sets.every((set) => set?.has(type) === false));
}

/** Counts the waiting runs of these types, up to `COUNTED_RUNS_MAX`. */
export function countRuns(reader: DiskReader, uid: string, types: readonly Pick<WaitingType, 'lanes'>[]): number {
  let count = 0;
  for (const lane of types.flatMap(({ lanes }) => lanes))
    for (const _entry of entriesOf(reader, keys.runs(uid), { prefix: lanePrefix(lane) }))
      if (++count === COUNTED_RUNS_MAX) return count;
  return count;
}
