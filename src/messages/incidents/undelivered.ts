/** Treats a change that is queued, but has not arrived, as if it had not been written yet. */
import { DAY_MS } from '../../base/time-units.ts';
import type { Audience } from '../subscriptions.ts';
import type { IncidentChange } from './report.ts';
import type { TrackedIncident } from './track-incident.ts';
import { unsentEnd } from './unsent-end.ts';

/** `stored` is undefined once the incident has been over for a day. */
export function asUnsent(
  stored: TrackedIncident | undefined,
  queued: IncidentChange,
  readers: Audience,
): TrackedIncident {
  const {
    change,
    isPast,
    caveat: _caveat,
    leftovers: _leftovers,
    expired: _expired,
    endedMs = queued.sinceMs,
    ...incident
  } = queued;
  const tracked = stored ?? { ...unsentEnd(incident, endedMs, endedMs), destination: 'unknown' };
  const wasFirst = change === 'opened' || (change === 'resolved' && isPast === true);
  // A request without a response may have opened a page, which must be closed.
  const toldMs = wasFirst && readers === 'people' ? null : tracked.toldMs;
  const lacking = change === 'updated' ? 'escalated' : change === 'resolved' ? 'opened' : change;
  const unsent = tracked.isResolved ? 'resolved' : wasFirst ? 'opened' : (tracked.unsent ?? lacking);
  // It has waited long enough.
  return { ...tracked, toldMs, unsent, changedMs: tracked.changedMs - DAY_MS };
}

/** The jobs of which the change would have been the first news. */
export function introducedBy(change: IncidentChange): readonly string[] {
  const { isPast, names, joined, recovered } = change;
  return [...(isPast || change.change === 'opened' ? names : (joined?.names ?? [])), ...(recovered?.names ?? [])];
}

/** Counts and times change in every round, and do not justify a new message. */
export function saySame(left: readonly IncidentChange[], right: readonly IncidentChange[]): boolean {
  const gist = (changes: readonly IncidentChange[]): string =>
    changes
      .map(({ key, change, kind, isPast, jobs, names, caveat }) => [
        key,
        change,
        kind,
        isPast,
        jobs,
        caveat,
        jobs > names.length || names.toSorted(),
      ])
      .map((fields) => JSON.stringify(fields))
      .toSorted()
      .join();
  return gist(left) === gist(right);
}
