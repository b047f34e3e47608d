/** Builds the dependency graph around a job from the jobs loaded so far. */
import type { Job } from '../../src/api/job-schemas.ts';
import { documentTriggers } from '../../src/jobs/dependencies.ts';
import type { ParentOutcome } from '../../src/jobs/fields/after.ts';
import type { JobTriggers } from '../../src/jobs/triggers.ts';

/** Larger graphs are cut to the nearest jobs. */
export const JOBS_MAX = 50;

export interface GraphNode {
  readonly startsBy: JobTriggers;
  readonly children: readonly string[];
}

export function nodeOf(job: Job): GraphNode {
  return { startsBy: documentTriggers(job), children: job.dependent_jobs ?? [] };
}

export interface DependencyGraph {
  readonly names: readonly string[];
  readonly more: number;
}

/** `jobs` holds the jobs loaded so far. The graph grows as more are loaded, up to `JOBS_MAX`. */
export function buildGraph(name: string, jobs: ReadonlyMap<string, GraphNode>): DependencyGraph {
  const parentsOf = (one: string) => jobs.get(one)?.startsBy.parents ?? [];
  const ancestors = reachableFrom(name, parentsOf);
  const descendants = reachableFrom(name, (one) => jobs.get(one)?.children ?? []);
  const nearest = ancestors.flatMap((one, at) => [one, ...descendants.slice(at, at + 1)]);
  // Descendants may have other parents.
  const otherParents = descendants.slice(1).flatMap(parentsOf);
  const all = [...new Set([...nearest, ...descendants, ...otherParents])];
  return { names: all.slice(0, JOBS_MAX), more: Math.max(0, all.length - JOBS_MAX) };
}

/** Breadth-first traversal, starting with the job itself. */
export function reachableFrom(name: string, nextOf: (name: string) => readonly string[]): readonly string[] {
  const found = new Set([name]);
  for (const one of found) for (const next of nextOf(one)) found.add(next);
  return [...found];
}

export interface Edge {
  readonly from: string;
  readonly to: string;
  readonly end: ParentOutcome;
  /** Any one of several parents triggers the job. */
  readonly isOneEnough: boolean;
}

export function edgesOf(names: readonly string[], jobs: ReadonlyMap<string, GraphNode>): readonly Edge[] {
  return names.flatMap((to) => {
    const { parents = [], ends = [], isOneEnough = false } = jobs.get(to)?.startsBy ?? {};
    return parents.flatMap((from, at) => {
      const end = ends[at] ?? 'succeeded';
      return names.includes(from) ? [{ from, to, end, isOneEnough: isOneEnough && parents.length > 1 }] : [];
    });
  });
}
