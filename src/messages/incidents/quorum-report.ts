/** Without a quorum there is no leader to report incidents, so this one is converted from its cluster problem. */
import { type ClusterNews, problemKey } from '../../jobs/problems/cluster-events.ts';
import type { IncidentChange, IncidentReport } from './report.ts';

/** `others` is the number of the recipient's other open incidents. */
export function quorumReport({ happening, problem, advice, atMs }: ClusterNews, others: number): IncidentReport {
  const isOpen = happening === 'cluster-problem';
  const change: IncidentChange = {
    ...{ key: problemKey(problem), kind: problem.kind, sinceMs: problem.sinceMs, summary: problem.text },
    ...{ cause: '', jobs: 0, names: [], count: 0, zone: 'UTC' },
    ...(isOpen ? { change: 'opened', advice } : { change: 'resolved', endedMs: atMs }),
  };
  const id = `incident-${change.change}-${problem.id}`;
  return { id, atMs, changes: [change], omitted: { open: 0, resolved: 0 }, open: others + Number(isOpen) };
}
