/** The event types that a job's notifications can report. */
export const HAPPENINGS = {
  started: 'a run has begun',
  succeeded: 'a run succeeded',
  failed: 'a run failed, after its retries',
  recovered:
    'a run succeeded after any of these: `failed`, `missed`, `waiting`, `slow`, `not-started`, `not-succeeded`',
  missed: 'a nominal time was missed',
  waiting:
    'a run has waited for ten minutes for a place: a free slot, a node, or units of a shared limit. Runs by hand wait in silence until they have begun. Whoever hears of `missed` hears of `waiting` too',
  slow: 'a run takes longer than `notify.slower_than`; without that, three times as long as the longest of the last ten that succeeded, but at least ten minutes and half of its `timeout`',
  'not-started': 'no run has begun by the time that `must_start_within` promises',
  'not-succeeded': 'no run has succeeded by the time that `must_succeed_by` promises',
  summary:
    'people get ten messages an hour of each happening of a job, and then one that says how many others there were',
} as const;

export type Happening = keyof typeof HAPPENINGS;
