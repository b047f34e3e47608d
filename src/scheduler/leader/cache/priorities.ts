/** Who gets the next free slot: priorities between causes of runs, and between the runs of one job. */
import type { Job } from '../../../jobs/job.ts';
import { CAUSE, type Cause } from '../../../jobs/run.ts';

const PRIORITIES: Readonly<Record<Cause, number>> = {
  [CAUSE.hand]: 6,
  [CAUSE.schedule]: 5,
  [CAUSE.parent]: 5,
  [CAUSE.event]: 5,
  [CAUSE.backfill]: 1,
};
export const DUE_PRIORITY = PRIORITIES[CAUSE.schedule];
const IN_A_ROW = 4;

export function priorityOfCause(cause: Cause): number {
  return PRIORITIES[cause];
}

/**
 * Weighted turns among priorities when a slot frees up. A run's priority (0 to 9) follows from its cause, which is part
 * of its id, and favours runs that someone is waiting for.
 *
 * The highest priority gets four slots in a row, then a lower one gets a slot. The lower ones share their turns in the
 * same way:
 *
 *   6 6 6 6 5   6 6 6 6 5   6 6 6 6 5   6 6 6 6 5   6 6 6 6 1
 */
export class PriorityTurns {
  /** By priority: how many times in a row it was preferred to lower ones. */
  readonly #preferred = new Map<number, number>();

  /** `waiting` lists the priorities that want a slot, highest first. */
  next(waiting: readonly number[]): number | undefined {
    const own = waiting.find((priority) => (this.#preferred.get(priority) ?? 0) < IN_A_ROW);
    return own ?? waiting.at(-1);
  }

  took(priority: number, waiting: readonly number[]): void {
    for (const higher of waiting) if (higher > priority) this.#preferred.delete(higher);
    const hasLower = waiting.some((other) => other < priority);
    if (hasLower) this.#preferred.set(priority, (this.#preferred.get(priority) ?? 0) + 1);
  }
}

/** What one level of a run's own priority is worth in waiting time: a minute, so that no run starves, or any time. */
const AGING_LEVEL_MS = 60_000;
const STRICT_LEVEL_MS = 1e14;

/** Orders one job's waiting runs, lowest first. Priorities never let a run overtake other jobs. */
export function rankOf({ priorityOrder }: Pick<Job, 'priorityOrder'>, priority: number, fromMs: number): number {
  return fromMs - priority * (priorityOrder === 'strict' ? STRICT_LEVEL_MS : AGING_LEVEL_MS);
}
