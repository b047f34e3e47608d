/** Splits a recipient's plan into log entries. A change that cannot be queued yet is stored as unsent. */
import { type Plan, reportOf } from '../../messages/incidents/plan-reports.ts';
import type { IncidentReport } from '../../messages/incidents/report.ts';
import type { TrackedIncident } from '../../messages/incidents/track-incident.ts';
import type { Audience } from '../../messages/subscriptions.ts';
import type { IncidentRow, IncidentWrite, ReportIncidents } from '../../scheduler/state/model/incident-rows.ts';

export interface QueuedReport {
  readonly key: string;
  readonly report: IncidentReport;
  readonly hasFailed: boolean;
}

export interface Recipient {
  readonly name: string;
  readonly readers: Audience;
  /** By incident key. */
  readonly known: ReadonlyMap<string, IncidentRow>;
  readonly queued: readonly QueuedReport[];
}

/** Per log entry. */
export const WRITES_MAX = 50;
const QUEUED_MAX = 500;

/** Submit them in order, and stop at the first refusal: a person's report is in the first, and covers them all. */
export function* reportIntents(recipient: Recipient, plan: Plan, atMs: number): Generator<ReportIncidents> {
  const { name, readers, known, queued } = recipient;
  const due = plan.due.slice(0, roomOf(recipient));
  const next = new Map<string, TrackedIncident | null>(due.map(({ change, told }) => [change.key, told]));
  for (const key of new Set([...known.keys(), ...plan.tracked.keys()]))
    if (!next.has(key) && plan.tracked.get(key) !== known.get(key)?.tracked)
      next.set(key, plan.tracked.get(key) ?? null);
  const writes = [...next].map(
    ([key, tracked]): IncidentWrite => ({ key, tracked, revision: known.get(key)?.revision ?? 0 }),
  );
  const [changes, state] = [due.map(({ change }) => change), { atMs, open: plan.open }];
  const reportsAt = (at: number): Pick<ReportIncidents, 'reports' | 'replaces'> => {
    if (readers === 'programs')
      return { reports: changes.slice(at, at + WRITES_MAX).map((one) => reportOf([one], state)) };
    if (at > 0 || changes.length === 0) return { reports: [] };
    return { reports: [reportOf(changes, state, queued[0]?.report)], ...(queued[0] && { replaces: queued[0].key }) };
  };
  for (let at = 0; at < writes.length; at += WRITES_MAX)
    yield { type: 'report-incidents', recipient: name, writes: writes.slice(at, at + WRITES_MAX), ...reportsAt(at) };
}

/** A person's message can be replaced only once it has failed. Before that, it is probably being delivered. */
function roomOf({ readers, queued }: Recipient): number {
  if (readers === 'programs') return Math.max(0, QUEUED_MAX - queued.length);
  return queued.every(({ hasFailed }) => hasFailed) ? Number.POSITIVE_INFINITY : 0;
}
