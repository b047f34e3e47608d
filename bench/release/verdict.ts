/** Decides whether the current build costs more than the release. */
import { median } from '../median.ts';

export const RESOURCES = ['cpuMs', 'megabytes'] as const;
export type Resource = (typeof RESOURCES)[number];
export type Cost = Readonly<Record<Resource, number>>;

/** The costs of one load, measured back to back. */
export interface Round {
  readonly current: Cost;
  readonly release: Cost;
}

const RATIO_MAX = 1.1;

/** Returns the resources that were more than 10 % worse in every pass. A missing measurement counts as worse. */
export function regressions(passes: readonly (readonly Round[])[]): readonly Resource[] {
  return RESOURCES.filter((resource) => !passes.some((rounds) => median(ratios(rounds, resource)) <= RATIO_MAX));
}

/** Divides within each round, which cancels changes in the machine's speed between rounds. */
export function ratios(rounds: readonly Round[], resource: Resource): readonly number[] {
  return rounds.map(({ current, release }) => current[resource] / release[resource]);
}
