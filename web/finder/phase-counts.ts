/** Counts of runs by phase, which may come from a partial scan. */
import type { CountedRuns } from '../../src/api/selection/schemas.ts';
import { RUN_PHASES } from '../../src/jobs/run.ts';

export type PhaseCounts = Pick<CountedRuns, 'groups' | 'next'>;

export const ACTIVE: readonly string[] = ['running', 'waiting', 'retrying', 'delayed'];
const FINISHED = RUN_PHASES.filter((phase) => !ACTIVE.includes(phase));
const GROUPS = new Map<string, readonly string[]>([
  ['', RUN_PHASES],
  ['active', ACTIVE],
  ['finished', FINISHED],
  ['owed', FINISHED.filter((phase) => phase !== 'succeeded')],
]);

/** Returns the phases that a selector's `phase` can match. */
export function phasesOf(filter: string): readonly string[] {
  return filter
    .toLowerCase()
    .split(',')
    .flatMap((name) => GROUPS.get(name.trim()) ?? name.trim());
}

export function countOf({ groups }: PhaseCounts, filter: string): number {
  const phases = phasesOf(filter);
  return groups.reduce((sum, { value, count }) => (phases.includes(value ?? '') ? sum + count : sum), 0);
}

/** A partial scan gives a lower bound such as `1,200+`, or '' if it has found none. */
export function countText(counts: PhaseCounts | undefined, filter: string): string {
  if (counts === undefined) return '';
  const runs = countOf(counts, filter);
  if (counts.next === null) return runs.toLocaleString('en');
  return runs === 0 ? '' : `${runs.toLocaleString('en')}+`;
}
