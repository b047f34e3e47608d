/** Converts between the options that determine a seed's trace and the flags of `npm run sim`. */
import { EVENTS_DEFAULT, type SimulationOptions } from './simulate.ts';

/** A new simulation option is required here, unless it is excluded as having no flag. */
export type ReplayOptions = Required<Omit<SimulationOptions, 'seed' | 'plan' | 'virtualMs' | 'sink'>>;

export const REPLAY_FLAGS = {
  events: { type: 'string', default: String(EVENTS_DEFAULT) },
  'basic-jobs': { type: 'boolean', default: false },
  'no-losses': { type: 'boolean', default: false },
} as const;

export function replayCommand(seed: number, options: ReplayOptions): string {
  return `npm run sim -- --seeds 1 --from ${seed} ${flagsOf(options).join(' ')}`;
}

export function flagsOf({ events, hasBasicJobs, hasLosses }: ReplayOptions): string[] {
  const flags: Record<keyof ReplayOptions, readonly string[]> = {
    events: ['--events', String(events)],
    hasBasicJobs: hasBasicJobs ? ['--basic-jobs'] : [],
    hasLosses: hasLosses ? [] : ['--no-losses'],
  };
  return Object.values(flags).flat();
}

export function optionsOf(values: { events: string; 'basic-jobs': boolean; 'no-losses': boolean }): ReplayOptions {
  return { events: Number(values.events), hasBasicJobs: values['basic-jobs'], hasLosses: !values['no-losses'] };
}
