/** What the list of upcoming jobs leaves out, in the words of the CLI and the web UI. */

/** Each text follows "1 job" or "2 jobs". A job whose times are skipped for several reasons gets the first. */
export const NOT_SHOWN = {
  quarantined: 'in quarantine',
  paused: 'skipped by a pause',
  calendar: 'skipped by a calendar',
  disabled: 'currently disabled',
  'not-yet': 'before starts_at',
  expired: 'past expires_at or max_runs',
  dependent: 'triggered by other jobs',
  'queue-schedules': 'with queue schedules',
  delayed: 'with later delayed runs or retries',
} as const;

export type NotShownReason = keyof typeof NOT_SHOWN;
export const NOT_SHOWN_REASONS = Object.keys(NOT_SHOWN) as readonly NotShownReason[];

/** For example, `5 skipped (paused)`. */
export function describeSkipped(skipped: Readonly<Record<string, number>>): readonly string[] {
  return Object.entries(skipped).map(([reason, count]) => `${count.toLocaleString('en')} skipped (${reason})`);
}

interface DelayedCounts {
  readonly delayed: number;
  readonly retries: number;
  readonly is_cut?: boolean | undefined;
}

/** For example, `2 delayed runs, 1 retry`. */
export function describeDelayed({ delayed, retries, is_cut: isCut }: DelayedCounts): string {
  const parts = [
    ...(delayed === 0 ? [] : [`${delayed.toLocaleString('en')} delayed ${delayed === 1 ? 'run' : 'runs'}`]),
    ...(retries === 0 ? [] : [`${retries.toLocaleString('en')} ${retries === 1 ? 'retry' : 'retries'}`]),
  ];
  return `${parts.join(', ')}${isCut ? ' and more' : ''}`;
}
