/** A fire is the record of what became of one scheduled time. It is `open` until its run is known to have started. */
export type FireOutcome = 'open' | 'ran' | 'skipped' | 'missed';

export const SKIP_REASONS = [
  'overlap',
  'stopped',
  'paused',
  'disabled',
  'not-yet',
  'calendar',
  'expired',
  'upstream-failed',
] as const;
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
/** Empty for the outcomes `open` and `ran`. */
export type FireReason = '' | SkipReason | MissReason;

/**
 * Scheduled times that have no run, but are treated as missed only if the caller asks for it: those skipped by a pause,
 * those skipped for another reason, and those between a backup and its restore, which may in fact have run.
 */
export const MISSED_KINDS = ['paused', 'skipped', 'restored'] as const;
export type MissedKind = (typeof MISSED_KINDS)[number];

export interface NotRun {
  readonly outcome: 'skipped' | 'missed';
  readonly reason: FireReason;
}

/** Consecutive scheduled times with the same outcome. */
export interface FireRange {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
  readonly outcome: FireOutcome;
  readonly reason: FireReason;
}
