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
  delayed: 'with delayed runs',
} as const;

export type NotShownReason = keyof typeof NOT_SHOWN;
export const NOT_SHOWN_REASONS = Object.keys(NOT_SHOWN) as readonly NotShownReason[];

/** For example, `5 skipped (paused)`. */
export function describeSkipped(skipped: Readonly<Record<string, number>>): readonly string[] {
  return Object.entries(skipped).map(([reason, count]) => `${count.toLocaleString('en')} skipped (${reason})`);
}
