/** Invariants of the rows that belong to no job, and the cluster-wide counters in `meta`. */

import type { AgentRow } from '../state/model/agent-rows.ts';
import { AUDIT_LISTS, type AuditList, type AuditRow, type VersionRow } from '../state/model/audit-rows.ts';
import { NO_MESSAGES } from '../state/model/notification-rows.ts';
import { keys } from '../state/model/row-keys.ts';
import type { MetaRow } from '../state/model/rows.ts';
import { type Checks, type Inspection, owned } from './inspection.ts';
import { STATISTICS_BYTES } from './statistics-checks.ts';

export const CLUSTER_CHECKS = {
  meta: checkMeta,
  message: (inspection) => inspection.count(keys.meta, 'due notifications'),
  undelivered: checkUndelivered,
  problems: null,
  incident: null,
  audit: checkAudit,
  versions: (inspection, { first, next }) => inspection.claim('versions', next - first),
  version: checkVersion,
  token: countRecord,
  secret: countRecord,
  receiver: countRecord,
  dismissal: countRecord,
  signOut: countRecord,
  calendar: countRecord,
  agent: checkAgent,
  agentName: owned,
  agentKey: owned,
  joinTokens: (inspection, { tokens }) => {
    for (const [id] of tokens) inspection.own(keys.joinToken(id));
  },
  joinToken: owned,
  revokedAgents: null,
  node: null,
  admitted: null,
  restorePart: null,
} satisfies Checks;

export function countCalendarUse(inspection: Inspection, name: string): void {
  inspection.count(keys.meta, `jobs with calendar ${name}`);
}

function checkMeta(inspection: Inspection, meta: MetaRow): void {
  const { due, undeliveredFirst, undeliveredNext } = meta.messages ?? NO_MESSAGES;
  const { index: _index, ...records } = meta.records ?? { index: 0 };
  const counters = {
    jobs: meta.jobs,
    'quarantined jobs': meta.quarantined,
    'missing parents': meta.orphans,
    'queues with schedules': meta.scheduledQueues,
    waits: meta.waits,
    lanes: meta.lanes,
    'bytes of pinned payloads': meta.pinnedPayloadBytes,
    [STATISTICS_BYTES]: meta.statistics?.bytes,
    timers: meta.later,
    'stored responses': meta.requests,
    'due notifications': due,
    'undelivered notifications': undeliveredNext - undeliveredFirst,
    'agent identities': meta.agents?.identities,
  };
  for (const [what, count = 0] of Object.entries(counters)) inspection.claim(what, count);
  for (const [kind, count] of Object.entries(records)) inspection.claim(`${kind}s`, count);
  for (const [name, jobs] of Object.entries(meta.calendarJobs ?? {}))
    inspection.claim(`jobs with calendar ${name}`, jobs);
  for (const { name, used } of [...(meta.limits ?? []), ...(meta.goneLimits ?? [])])
    inspection.claim(`units of limit ${name}`, used);
  for (const list of AUDIT_LISTS) {
    const { first = 0, next = 0 } = meta.audit?.[list] ?? {};
    inspection.claim(`audit records (${list})`, next - first);
  }
  if (meta.requestOldest !== null) inspection.own(keys.request(meta.requestOldest));
  else inspection.expect(meta.requestNewest === null, 'has a newest stored response, but no oldest');
}

function checkUndelivered(inspection: Inspection): void {
  const { undeliveredFirst: first, undeliveredNext: next } = inspection.get(keys.meta)?.messages ?? NO_MESSAGES;
  inspection.countInRange(keys.meta, 'undelivered notifications', { first, next });
}

function checkAudit(inspection: Inspection, { index, atMs }: AuditRow): void {
  const [list, number] = [inspection.key.split('/')[1] as AuditList, Number(inspection.suffix)];
  const bounds = inspection.get(keys.meta)?.audit?.[list];
  inspection.countInRange(keys.meta, `audit records (${list})`, bounds);
  if (number === bounds?.first) inspection.expect(atMs === bounds.sinceMs, 'disagrees with the start of its list');
  else inspection.expect((inspection.get(keys.audit(list, number - 1))?.index ?? 0) <= index, 'is out of order');
}

function checkVersion(inspection: Inspection, { index }: VersionRow): void {
  const name = decodeURIComponent(inspection.key.split('/')[1] ?? '');
  const older = inspection.get(keys.version(name, Number(inspection.suffix) - 1));
  inspection.countInRange(keys.versions(name), 'versions', inspection.get(keys.versions(name)));
  inspection.expect((older?.index ?? 0) < index, 'is out of order');
}

function countRecord(inspection: Inspection): void {
  inspection.count(keys.meta, `${inspection.key.split('/')[0]}s`);
}

function checkAgent(inspection: Inspection, agent: AgentRow): void {
  inspection.count(keys.meta, 'agent identities');
  for (const key of [keys.agentName(agent.name), ...agent.keys.map(keys.agentKey)])
    inspection.expect((inspection.own(key) ?? agent).node === agent.node, `is not the agent in ${key}`);
}
