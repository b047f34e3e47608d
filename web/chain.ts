/** The jobs that start a job, and those that it starts, with how they are joined. The names come from the answers of all that are near. */
import type { End } from '../src/jobs/after-jobs.ts';
import type { StartsBy } from '../src/jobs/starts-by.ts';

/** The nearest ones are shown. */
export const JOBS_MAX = 50;

/** A job, as far as a chain looks at it. */
export interface Linked {
  readonly startsBy: StartsBy;
  readonly children: readonly string[];
}

export interface Chain {
  readonly names: readonly string[];
  /** So many others are known of. */
  readonly more: number;
}

/** `jobs`: those whose answers are here. With each of them the chain grows, until it has `JOBS_MAX`. */
export function chainOf(name: string, jobs: ReadonlyMap<string, Linked>): Chain {
  const parentsOf = (one: string) => jobs.get(one)?.startsBy.parents ?? [];
  const above = reached(name, parentsOf);
  const below = reached(name, (one) => jobs.get(one)?.children ?? []);
  const nearest = above.flatMap((one, at) => [one, ...below.slice(at, at + 1)]);
  // Jobs below may wait for others too.
  const beside = below.slice(1).flatMap(parentsOf);
  const all = [...new Set([...nearest, ...below, ...beside])];
  return { names: all.slice(0, JOBS_MAX), more: Math.max(0, all.length - JOBS_MAX) };
}

/** The nearest first, from the job itself on. */
function reached(name: string, nextOf: (name: string) => readonly string[]): readonly string[] {
  const found = new Set([name]);
  for (const one of found) for (const next of nextOf(one)) found.add(next);
  return [...found];
}

export interface Arrow {
  readonly from: string;
  readonly to: string;
  readonly end: End;
  /** The first of several such ends starts the job. */
  readonly isOneEnough: boolean;
}

export function arrowsOf(names: readonly string[], jobs: ReadonlyMap<string, Linked>): readonly Arrow[] {
  return names.flatMap((to) => {
    const { parents = [], ends = [], isOneEnough = false } = jobs.get(to)?.startsBy ?? {};
    return parents.flatMap((from, at) => {
      const end = ends[at] ?? 'succeeded';
      return names.includes(from) ? [{ from, to, end, isOneEnough: isOneEnough && parents.length > 1 }] : [];
    });
  });
}
