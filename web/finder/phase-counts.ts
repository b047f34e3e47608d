/** Counts of runs by phase, which may come from a partial scan. */
import type { SearchPage } from '../../src/api/search/schemas.ts';
import type { CountedRuns } from '../../src/api/selection/schemas.ts';
import { RUN_PHASES } from '../../src/jobs/run.ts';

export interface PhaseCounts {
  readonly groups: readonly Pick<CountedRuns['groups'][number], 'value' | 'count'>[];
  readonly next: string | null;
}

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

/** Raises the counts of a partial scan to those that another scan of the same runs has found. */
export function withLowerBounds(partial: PhaseCounts, other: PhaseCounts): PhaseCounts {
  const groups = [
    ...partial.groups.filter(({ value, count }) => count >= countOf(other, value ?? '')),
    ...other.groups.filter(({ value, count }) => count > countOf(partial, value ?? '')),
  ];
  return { groups, next: partial.next };
}

/** Undefined unless the search is complete. */
export function countsOfSearch(found: SearchPage | undefined): PhaseCounts | undefined {
  if (found?.next !== null) return undefined;
  const groups = RUN_PHASES.map((value) => ({
    value,
    count: found.items.filter(({ run }) => run.phase === value).length,
  }));
  return { groups, next: null };
}
