/** The event types ("happenings") that a notification can report, each with its description for the manual. */

export const HAPPENINGS = {
  started: 'a run started',
  succeeded: 'a run succeeded',
  failed: 'a run failed, after its retries',
  recovered:
    'a run succeeded after any of these: `failed`, `missed`, `waiting`, `slow`, `not-started`, `not-succeeded`',
  missed: 'a scheduled time was missed',
  waiting:
    'a run has waited ten minutes for a free slot, a node, or units of a concurrency limit; or a step needs an approval. Manual runs are not reported until they have started. Subscribing to `missed` includes `waiting`',
  slow: "a run is taking longer than `notify.slower_than`. The default is three times the longest of the last ten successful runs, but at least ten minutes and at least half of the job's `timeout`",
  'not-started': 'no run started by the `must_start_within` deadline',
  'not-succeeded': 'no run succeeded by the `must_succeed_by` deadline',
  attention: 'the job has begun to need attention, for the reason in `kind`. Sent only if `on` lists it',
  problem:
    'the job needs attention, for the reason in `kind`, and no other event has reported that incident. Subscribing to it includes `failed`, `missed`, `slow`, `not-started` and `not-succeeded`',
  resolved:
    'the problem in `kind` is over, and `recovered` has not reported that. Subscribing to it includes `recovered`',
  incident:
    'an incident has opened, grown or ended, or is still open after a day. Problems with one cause are one incident. Sent only if `on` lists it',
  summary:
    'people get at most ten notifications an hour per job and event type, followed by a summary that counts the rest',
} as const;

export type Happening = keyof typeof HAPPENINGS;

/** The default event types: problems and recovery from them. */
export const PROBLEM_EVENTS: readonly Happening[] = [
  'failed',
  'recovered',
  'missed',
  'slow',
  'not-started',
  'not-succeeded',
];

/**
 * `problem` and `resolved` omit what other events have reported, so a subscription to them includes those events.
 * The replicated state machine calls this, so any change needs a new feature level.
 */
export function withIncludedEvents<Event extends string>(
  events: readonly (Event | Happening)[],
): readonly (Event | Happening)[] {
  const included = PROBLEM_EVENTS.filter((one) => events.includes(one === 'recovered' ? 'resolved' : 'problem'));
  return included.length === 0 ? events : [...new Set([...included, ...events])];
}

/** Every problem that the overview shows, and its end. */
export const INCIDENT_EVENTS: readonly Happening[] = [...PROBLEM_EVENTS, 'problem', 'resolved'];

/** In `on`, stands for every problem of jobs and of the cluster, and its end. */
export const ALL_PROBLEMS = 'all-problems';

/** In `on`, the deprecated spelling of `incident`. */
export const INCIDENTS = 'incidents';
