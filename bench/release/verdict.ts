/** Decides whether the current build costs more than the release. */
import { median } from '../median.ts';

/** The time is CPU time, or lateness if the load measures that. */
export const RESOURCES = ['timeMs', 'megabytes'] as const;
export type Resource = (typeof RESOURCES)[number];
export type Cost = Readonly<Record<Resource, number>>;

/** The costs of one load, measured at the same time. */
export interface Round {
  readonly current: Cost;
  readonly release: Cost;
}

const RATIO_MAX = 1.1;
/** Elapsed time varies more than CPU time. */
const LATENESS_RATIO_MAX = 1.3;
/** Peak memory depends on when V8 collects garbage, so identical builds can differ for three rounds in a row. */
export const FAILURE_ROUNDS_MIN = 5;

/** Returns the resources whose median ratio exceeds its limit. A missing measurement counts as worse. */
export function regressions(rounds: readonly Round[], isLateness = false): readonly Resource[] {
  return RESOURCES.filter((resource) => !(median(ratios(rounds, resource)) <= limitOf(resource, isLateness)));
}

/** Whether more rounds are unlikely to change the verdict. */
export function isClear(rounds: readonly Round[], isLateness: boolean): boolean {
  const verdicts = RESOURCES.map((resource) => {
    const [all, limit] = [ratios(rounds, resource), limitOf(resource, isLateness)];
    // Half of the allowed increase after one round. It shrinks as the error of the median does.
    const margin = (limit - 1) / 2 / Math.sqrt(all.length);
    return {
      isBelow: median(all) <= limit - margin,
      isAbove: all.length >= FAILURE_ROUNDS_MIN && Math.min(...all) > limit && median(all) > limit + margin,
    };
  });
  return verdicts.every(({ isBelow }) => isBelow) || verdicts.some(({ isAbove }) => isAbove);
}

function limitOf(resource: Resource, isLateness: boolean): number {
  return resource === 'timeMs' && isLateness ? LATENESS_RATIO_MAX : RATIO_MAX;
}

/** Divides within each round, which cancels changes in the machine's speed between rounds. */
export function ratios(rounds: readonly Round[], resource: Resource): readonly number[] {
  return rounds.map(({ current, release }) => current[resource] / release[resource]);
}
