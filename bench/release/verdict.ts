/** Decides whether the current build costs more than the release. */
import { median } from '../median.ts';

/** The time is CPU time, or lateness if the load measures that. */
export const RESOURCES = ['timeMs', 'megabytes'] as const;
export type Resource = (typeof RESOURCES)[number];
export type Cost = Readonly<Record<Resource, number>>;

/** The costs of one load, measured back to back. */
export interface Round {
  readonly current: Cost;
  readonly release: Cost;
}

const RATIO_MAX = 1.1;
/** Elapsed time varies more than CPU time. */
const LATENESS_RATIO_MAX = 1.3;

/** Returns the resources that exceeded their ratio in every pass. A missing measurement counts as worse. */
export function regressions(passes: readonly (readonly Round[])[], isLateness = false): readonly Resource[] {
  const max: Cost = { timeMs: isLateness ? LATENESS_RATIO_MAX : RATIO_MAX, megabytes: RATIO_MAX };
  return RESOURCES.filter((resource) => !passes.some((rounds) => median(ratios(rounds, resource)) <= max[resource]));
}

/** Divides within each round, which cancels changes in the machine's speed between rounds. */
export function ratios(rounds: readonly Round[], resource: Resource): readonly number[] {
  return rounds.map(({ current, release }) => current[resource] / release[resource]);
}
