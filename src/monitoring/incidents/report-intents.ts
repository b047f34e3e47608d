/** Splits a recipient's plan into log entries. */
import type { Plan } from '../../messages/incidents/plan-reports.ts';
import type { IncidentRow, IncidentWrite, ReportIncidents } from '../../scheduler/state/model/incident-rows.ts';

/** Per log entry. */
export const WRITES_MAX = 50;

/**
 * Submit them in order, and stop at the first refusal. An entry queues a report together with the rows of its changes, and
 * removes the outdated report that had them. `rows` are the recipient's stored incidents, by key.
 */
export function* reportIntents(
  recipient: string,
  rows: ReadonlyMap<string, IncidentRow>,
  plan: Plan,
): Generator<ReportIncidents> {
  const unwritten = new Set([...rows.keys(), ...plan.tracked.keys()]);
  for (const key of unwritten) if (plan.tracked.get(key) === rows.get(key)?.tracked) unwritten.delete(key);
  const reports = new Set(plan.reports);
  const intentOf = (own: Plan['reports'], keys: readonly string[]): ReportIncidents => {
    const writes = [...own.flatMap(({ changes }) => changes.map(({ key }) => key)), ...keys]
      .filter((key) => unwritten.delete(key))
      .map(
        (key): IncidentWrite => ({
          key,
          tracked: plan.tracked.get(key) ?? null,
          revision: rows.get(key)?.revision ?? 0,
        }),
      );
    for (const report of own) reports.delete(report);
    return { type: 'report-incidents', recipient, writes, reports: own };
  };
  for (const { key: replaces, report } of plan.outdated) {
    const keys = report.changes.map(({ key }) => key);
    const successors = [...reports].filter(({ changes }) => changes.some(({ key }) => keys.includes(key)));
    yield { ...intentOf(successors, keys), replaces };
  }
  while (reports.size > 0) yield intentOf([...reports].slice(0, WRITES_MAX), []);
  while (unwritten.size > 0) yield intentOf([], [...unwritten].slice(0, WRITES_MAX));
}
