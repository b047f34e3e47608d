/** `open` while the fire's run is pending or was assigned and nothing is known of its start. */
export type FireOutcome = 'open' | 'ran' | 'skipped' | 'missed';

export const SKIP_REASONS = ['overlap', 'stopped', 'paused', 'disabled', 'not-yet', 'calendar', 'expired'] as const;
export const MISS_REASONS = [
  'window-passed',
  'no-target',
  'limit',
  'shed',
  'restored',
  'parents',
  'quarantined',
] as const;

export type SkipReason = (typeof SKIP_REASONS)[number];
export type MissReason = (typeof MISS_REASONS)[number];
/** '' for open and ran. */
export type FireReason = '' | SkipReason | MissReason;

/**
 * Nominal times without a run that nobody calls missed unless asked for them: a pause has skipped them, or something else has, or they
 * lie between a backup and its restore, and may have run.
 */
export const MISSED_KINDS = ['paused', 'skipped', 'restored'] as const;
export type MissedKind = (typeof MISSED_KINDS)[number];
