/** Builds the dependency graph around a job from the jobs loaded so far. */
import type { End } from '../src/jobs/after-jobs.ts';
import type { StartsBy } from '../src/jobs/starts-by.ts';

/** Larger graphs are cut to the nearest jobs. */
export const JOBS_MAX = 50;

export interface Linked {
  readonly startsBy: StartsBy;
  readonly children: readonly string[];
}

export interface Chain {
  readonly names: readonly string[];
  /** The number of known jobs that were omitted. */
  readonly more: number;
}

/** `jobs` holds the jobs loaded so far. The graph grows as more are loaded, up to `JOBS_MAX`. */
export function chainOf(name: string, jobs: ReadonlyMap<string, Linked>): Chain {
  const parentsOf = (one: string) => jobs.get(one)?.startsBy.parents ?? [];
  const above = reached(name, parentsOf);
  const below = reached(name, (one) => jobs.get(one)?.children ?? []);
  const nearest = above.flatMap((one, at) => [one, ...below.slice(at, at + 1)]);
  // Descendants may have other parents.
  const beside = below.slice(1).flatMap(parentsOf);
  const all = [...new Set([...nearest, ...below, ...beside])];
  return { names: all.slice(0, JOBS_MAX), more: Math.max(0, all.length - JOBS_MAX) };
}

/** Breadth-first traversal, starting with the job itself. */
function reached(name: string, nextOf: (name: string) => readonly string[]): readonly string[] {
  const found = new Set([name]);
  for (const one of found) for (const next of nextOf(one)) found.add(next);
  return [...found];
}

export interface Arrow {
  readonly from: string;
  readonly to: string;
  readonly end: End;
  /** Any one of several parents triggers the job. */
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
