/** Brings one recipient's incidents and their jobs up to date with its alerts. */
import { type Alert, groupAlerts, STRAY_FAILURES } from './alerts.ts';
import { type Circumstances, catchUp } from './catch-up.ts';
import type { IncidentState } from './due-changes.ts';
import { asUntold, type Members, trackMembers } from './members.ts';
import type { IncidentChange } from './report.ts';
import { separateCauses } from './separate-causes.ts';
import { type TrackedIncident, trackIncident } from './track-incident.ts';
import { asUnsent, introducedBy } from './undelivered.ts';

export interface Knowledge extends Circumstances {
  readonly alerts: readonly Alert[];
  /** Both by key. */
  readonly known: ReadonlyMap<string, TrackedIncident>;
  readonly members: ReadonlyMap<string, Members>;
  /** False for a job that exists, but not for this recipient. */
  readonly isVisible: (job: string) => boolean;
  readonly isInMaintenance: (job: string) => boolean;
}

/** By key. The `undelivered` changes count as not told. */
export function presentStates(
  situation: Knowledge,
  undelivered: readonly IncidentChange[],
): ReadonlyMap<string, IncidentState> {
  const { nowMs, readers, isVisible, isInMaintenance } = situation;
  const [known, knownMembers] = [new Map(situation.known), new Map(situation.members)];
  for (const change of undelivered) {
    const members = knownMembers.get(change.key);
    known.set(change.key, asUnsent(known.get(change.key), change, readers));
    if (members !== undefined) knownMembers.set(change.key, asUntold(members, introducedBy(change)));
  }
  // While cluster time is ahead of the clock, a past problem would look new in every round.
  const current = situation.alerts.filter(({ lastMs = 0 }) => lastMs <= nowMs);
  const { alerts, combined, merged } = separateCauses(current, { known, members: knownMembers, nowMs });
  const groups = groupAlerts(alerts);
  const all = new Map<string, TrackedIncident>();
  for (const key of new Set([...known.keys(), ...groups.keys()])) {
    const next = trackIncident(known.get(key), groups.get(key) ?? [], nowMs);
    if (next === undefined || (merged.has(key) && next.toldMs === null)) continue;
    const isOpened = !next.isResolved && known.get(key)?.isResolved !== false;
    const tracked = isOpened ? { ...next, openedMs: nowMs } : next;
    if (merged.has(key)) all.set(key, { ...tracked, isMerged: true, isResolved: true, unsent: 'resolved' });
    else all.set(key, combined.has(key) ? { ...tracked, isCombined: true } : tracked);
  }
  catchUp(all, situation);
  const outages = current.filter(({ kind, state }) => kind === 'failed-run' && state === 'active');
  const failing = new Set(outages.map(({ job }) => job));
  const states = new Map<string, IncidentState>();
  for (const [key, tracked] of all) {
    const [alerts = [], isReopened] = [groups.get(key), known.get(key)?.isResolved === true && !tracked.isResolved];
    const before = isReopened ? undefined : knownMembers.get(key);
    // The first failure of an outage can pass for a stray one.
    const isAudible = (job: string): boolean =>
      isVisible(job) && !isInMaintenance(job) && !(key === STRAY_FAILURES && failing.has(job));
    const members = (tracked.isResolved && before) || trackMembers(before, { tracked, alerts, nowMs, isAudible });
    const isMoot = tracked.toldMs === null && tracked.incident.jobs > 0 && members.size + alerts.length === 0;
    if (!isMoot) states.set(key, { tracked, alerts, members });
  }
  return states;
}
