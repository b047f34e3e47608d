/**
 * Gives each variant of an error its own incident (`jobs/problems/variants.ts`). An alert belongs to the first of these:
 *
 * 1. an open incident that already has its job for this error, unless the job has settled on another variant;
 * 2. the open incident of its variant;
 * 3. the error's combined incident, which forms once too many variants have appeared in a short time;
 * 4. a new incident.
 */
import { isErrorKey, splitVariantKey, VARIANTS, variantKey, variantOf } from '../../jobs/problems/variants.ts';
import type { Alert } from './alerts.ts';
import type { Members } from './members.ts';
import { elapsedMs, type TrackedIncident } from './track-incident.ts';

export interface SeparatedCauses {
  readonly alerts: readonly Alert[];
  /** The keys of the combined incidents. */
  readonly combined: ReadonlySet<string>;
  /** The keys of the incidents that a combined one has just replaced. */
  readonly merged: ReadonlySet<string>;
}

interface Recipient {
  readonly known: ReadonlyMap<string, TrackedIncident>;
  readonly members: ReadonlyMap<string, Members>;
  readonly nowMs: number;
}

export function separateCauses(all: readonly Alert[], recipient: Recipient): SeparatedCauses {
  const { known, nowMs } = recipient;
  const [combined, merged] = [new Set<string>(), new Set<string>()];
  const incidentsByError = Map.groupBy(known.values(), ({ incident }) => splitVariantKey(incident.key)[0]);
  const alerts = [...Map.groupBy(all, ({ key }) => key)].flatMap(([errorKey, group]) => {
    if (!isErrorKey(errorKey)) return group;
    const incidents = incidentsByError.get(errorKey) ?? [];
    const open = incidents.filter(({ isResolved }) => !isResolved);
    const ended = incidents.filter(({ isResolved }) => isResolved);
    const placed = place(
      group.filter((alert) => !isCovered(alert, ended, recipient)),
      open,
      recipient,
    );
    const isOpen = (key: string): boolean => known.get(key)?.isResolved === false;
    const fresh = placed.filter(({ key, state }) => !isOpen(key) && state !== 'acknowledged' && state !== 'pending');
    const recent = incidents
      .filter(({ openedMs }) => openedMs !== undefined && elapsedMs(openedMs, nowMs) <= VARIANTS.withinMs)
      .toSorted((left, right) => (left.openedMs ?? 0) - (right.openedMs ?? 0))
      .map(({ incident }) => incident.key);
    const variants = new Set([...recent, ...fresh.map(({ key }) => key)]);
    if (fresh.length === 0 || variants.size <= VARIANTS.max) return placed;
    // The first incident keeps its page.
    const [key = isOpen(errorKey) ? variantKey(errorKey, 'many') : errorKey, ...others] = recent.filter(isOpen);
    combined.add(key);
    for (const other of others) merged.add(other);
    return placed.map((alert) => (variants.has(alert.key) || !isOpen(alert.key) ? { ...alert, key } : alert));
  });
  return { alerts, combined, merged };
}

/** The alerts and the open incidents are those of one error. */
function place(alerts: readonly Alert[], open: readonly TrackedIncident[], recipient: Recipient): readonly Alert[] {
  const byVariant = new Map<string, string>();
  const byJob = new Map<string | undefined, readonly string[]>();
  for (const { key, cause, host, names } of open.map(({ incident }) => incident)) {
    byVariant.set(splitVariantKey(key)[1] ?? variantOf(cause, host !== undefined), key);
    const members = recipient.members.get(key) ?? new Map(names.map((name) => [name, undefined]));
    // A job that has moved on is still a member of its earlier incident for a while, so that one comes last.
    for (const [job, member] of members) {
      const others = byJob.get(job) ?? [];
      if (!member?.isQuiet) byJob.set(job, member?.goneMs === null ? [key, ...others] : [...others, key]);
    }
  }
  const combined = open.find(({ isCombined }) => isCombined)?.incident.key;
  // A job's failed runs and its failing attempts may have different examples of the error.
  const chosen = new Map<string | undefined, string>();
  return alerts.map((alert) => {
    const { job, variant = '', isSettled } = alert;
    const [exact, own = []] = [byVariant.get(variant), isSettled ? [] : byJob.get(job)];
    const key =
      chosen.get(job) ??
      own.find((key) => key === exact) ??
      own[0] ??
      exact ??
      undividedIncidentOf(alert, recipient) ??
      combined ??
      variantKey(alert.key, variant);
    chosen.set(job, key);
    return { ...alert, key };
  });
}

/** An incident stored before level 17 has its error's key and no variant. It keeps even the jobs that it does not list. */
function undividedIncidentOf({ key, job = '', sinceMs }: Alert, { known, members }: Recipient): string | undefined {
  const tracked = known.get(key);
  if (tracked === undefined || tracked.isResolved || tracked.openedMs !== undefined) return undefined;
  const [{ names, jobs }, own] = [tracked.incident, members.get(key)];
  const wasListed = names.includes(job) || (jobs > names.length && sinceMs <= (tracked.toldMs ?? tracked.changedMs));
  return (own === undefined ? wasListed : own.get(job)?.isQuiet === false) ? key : undefined;
}

/** A past problem is still reported for a while after the end of the incident that has covered it. */
function isCovered({ job = '', lastMs }: Alert, ended: readonly TrackedIncident[], { members }: Recipient): boolean {
  const hadJob = ({ incident: { key, names } }: TrackedIncident): boolean =>
    members.get(key)?.has(job) ?? names.includes(job);
  return lastMs !== undefined && ended.some((one) => lastMs <= (one.goneMs ?? 0) && hadJob(one));
}
