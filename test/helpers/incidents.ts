import type { Alert } from '../../src/messages/incidents/alerts.ts';
import { reportOf } from '../../src/messages/incidents/plan-reports.ts';
import { type TrackedIncident, trackIncident } from '../../src/messages/incidents/track-incident.ts';
import type { ReportIncidents } from '../../src/scheduler/state/model/incident-rows.ts';

/** Opens an incident of the jobs for each key, with a report each. */
export function openingIntent(
  keys: readonly string[],
  nowMs: number,
  jobs = ['work'],
  cause = 'no database',
): ReportIncidents {
  const alert = {
    kind: 'failed-run',
    state: 'active',
    sinceMs: nowMs,
    summary: cause,
    cause,
    count: 1,
    zone: 'UTC',
  } as const;
  const writes = keys.map((key) => {
    const alerts = jobs.map((job): Alert => ({ ...alert, key, job }));
    return { key, revision: 0, tracked: trackIncident(undefined, alerts, nowMs) as TrackedIncident };
  });
  const reports = writes.map(({ tracked }) =>
    reportOf([{ ...tracked.incident, change: 'opened' }], { atMs: nowMs, open: keys.length }),
  );
  return { type: 'report-incidents', recipient: 'sim', writes, reports };
}
