/** Kept apart from the other rules, because `apply` uses it and must not depend on them. */
import type { Incident } from './report.ts';
import type { TrackedIncident } from './track-incident.ts';

/** An incident that is over, and whose end the recipient lacks. */
export function unsentEnd(incident: Incident, goneMs: number, nowMs: number): TrackedIncident {
  return {
    ...{ incident, goneMs, unsent: 'resolved', changedMs: nowMs, toldMs: incident.sinceMs },
    ...{ updates: 0, relapses: 0, isAcknowledged: false, isResolved: true },
  };
}
