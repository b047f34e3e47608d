/** The run types that a worker has declared. For a job that is not listed it takes every run, as all other nodes do. */
import { lruSet } from '../../base/lru-map.ts';

export type WorkerTypes = readonly (readonly [job: string, types: readonly string[]])[];

export interface HasTypes {
  readonly types?: WorkerTypes | undefined;
}

/** The union of these sets, or all types if undefined. */
export type TypeFilter = readonly ReadonlySet<string>[] | undefined;

/** Stands for the runs without a type. */
export const NO_TYPE = '';
/** Across all of a worker's jobs. */
export const WORKER_TYPES_MAX = 1_000;
const SHARED_SETS_MAX = 200;
const DESCRIBED_MAX = 3;

const setsByJob = new WeakMap<WorkerTypes, ReadonlyMap<string, ReadonlySet<string>>>();
const sharedSets = new Map<string, ReadonlySet<string>>();

export function takesType(node: HasTypes, job: string, type = NO_TYPE): boolean {
  return declaredTypes(node, job)?.has(type) ?? true;
}

/** Returns undefined if the node takes every type. Workers with equal lists usually get the same set object. */
export function declaredTypes({ types }: HasTypes, job: string): ReadonlySet<string> | undefined {
  if (types === undefined) return undefined;
  let sets = setsByJob.get(types);
  if (sets === undefined) {
    sets = new Map(types.map(([name, list]) => [name, sharedSet(list)]));
    setsByJob.set(types, sets);
  }
  return sets.get(job);
}

/** Returns an object for the verb "takes", such as `the types a and b`. */
export function describeTypes(types: readonly string[]): string {
  const named = types.filter((type) => type !== NO_TYPE);
  const words = named.length > DESCRIBED_MAX ? [...named.slice(0, DESCRIBED_MAX), 'others'] : named;
  const list =
    words.length === 1 ? `the type ${words[0]}` : `the types ${words.slice(0, -1).join(', ')} and ${words.at(-1)}`;
  if (named.length === types.length) return list;
  return named.length === 0 ? 'runs without a type' : `${list}, or runs without a type`;
}

function sharedSet(types: readonly string[]): ReadonlySet<string> {
  const key = JSON.stringify(types);
  const set = sharedSets.get(key) ?? new Set(types);
  lruSet(sharedSets, key, set, SHARED_SETS_MAX);
  return set;
}
