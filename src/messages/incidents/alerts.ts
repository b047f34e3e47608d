/** Groups the problems that one recipient may see by their cause. */
import { type Incident, NAMES_MAX } from './report.ts';

/** One problem of a job or of the cluster. */
export interface Alert extends Omit<Incident, 'jobs' | 'names'> {
  /** Absent for a problem of the cluster. */
  readonly job?: string;
  /**
   * - `active` opens an incident, and keeps it open.
   * - `pending` and `acknowledged` only keep it open. A pending problem is too young, or another problem explains it.
   * - `stray` is a failure that may well be a stray one. It is pending, unless several jobs have it at once.
   * - `past` is over. It opens an incident that the recipient has not heard of, but does not keep it open.
   */
  readonly state: 'active' | 'pending' | 'acknowledged' | 'stray' | 'past';
  /** For a past problem: when it last occurred. */
  readonly lastMs?: number;
  /** For an error: the result of `variantOf`. */
  readonly variant?: string;
  /** The job keeps failing with this variant. */
  readonly isSettled?: boolean;
}

export const STRAY_FAILURES = 'stray-failures';

const SEVERAL_JOBS = 3;
/** These keep 50 changes and their rows within one log entry. */
const BYTES_MAX = { names: 1_500, text: 640, otherCause: 400 };
const OTHER_CAUSES_MAX = 4;

export function isReportable({ state }: Alert): boolean {
  return state === 'active' || state === 'past';
}

export function groupAlerts(alerts: readonly Alert[]): ReadonlyMap<string, readonly Alert[]> {
  const groups = Map.groupBy(withoutExplained(withSharedStrays(alerts)), ({ key }) => key);
  for (const [key, group] of groups) {
    // The acknowledgements of all its victims also cover the cluster's problem, such as a lost agent.
    const ofJobs = group.filter(({ job }) => job !== undefined);
    if (ofJobs.length > 0 && ofJobs.every(({ state }) => state === 'acknowledged')) groups.set(key, ofJobs);
  }
  return groups;
}

/** The cluster's problem describes the incident, or else the oldest problem that continues. Undefined without alerts. */
export function incidentOf(alerts: readonly Alert[]): Incident | undefined {
  const rankOf = ({ job, state }: Alert): number => (job === undefined ? 0 : state === 'past' ? 2 : 1);
  const sorted = alerts.toSorted((left, right) => rankOf(left) - rankOf(right) || left.sinceMs - right.sinceMs);
  if (sorted[0] === undefined) return undefined;
  const {
    job: _job,
    state: _state,
    lastMs: _lastMs,
    variant: _variant,
    isSettled: _isSettled,
    host,
    ...first
  } = sorted[0];
  const names = new Set(sorted.flatMap(({ job }) => job ?? []));
  return {
    ...first,
    summary: firstBytes(first.summary, BYTES_MAX.text),
    cause: firstBytes(first.cause, BYTES_MAX.text),
    sinceMs: sorted.reduce((ms, { sinceMs }) => Math.min(ms, sinceMs), first.sinceMs),
    jobs: names.size,
    names: firstNames(names),
    count: sorted.reduce((sum, { kind, count }) => sum + (kind === first.kind ? count : 0), 0),
    ...(host !== undefined && sorted.every((alert) => alert.host === host) && { host }),
    ...(sorted.some(({ isUndercounted }) => isUndercounted) && { isUndercounted: true }),
    ...(sorted.some(({ isEscalated }) => isEscalated) && { isEscalated: true }),
    ...(sorted.some(({ hasExpiries }) => hasExpiries) && { hasExpiries: true }),
  };
}

/** The newest errors that differ from the one that describes the incident, each with one of its jobs. */
export function otherCausesOf(alerts: readonly Alert[], incident: Incident): readonly string[] {
  const failures = alerts.filter(({ kind, variant }) => variant !== undefined || kind === STRAY_FAILURES);
  const idOf = ({ variant, cause, host }: Alert): string => `${variant ?? cause} ${host}`;
  const main = failures.find(({ cause, host }) => cause === incident.cause && host === incident.host);
  const oldestFirst = failures.toSorted((left, right) => left.sinceMs - right.sinceMs);
  const distinct = new Map(oldestFirst.map((alert) => [idOf(alert), alert]));
  if (main !== undefined) distinct.delete(idOf(main));
  return [...distinct.values()]
    .slice(-OTHER_CAUSES_MAX)
    .map((alert) => firstBytes(`${alert.job}: ${withHost(alert.cause, alert.host)}`, BYTES_MAX.otherCause))
    .reverse();
}

export function withHost(text: string, host: string | undefined): string {
  if (host === undefined || text.includes(host)) return text;
  return text === '' ? `calling ${host}` : `${text} (calling ${host})`;
}

export function firstNames(names: Iterable<string>, bytesMax: number = BYTES_MAX.names): readonly string[] {
  const first: string[] = [];
  let bytes = 0;
  for (const name of names) {
    bytes += Buffer.byteLength(name);
    if (bytes > bytesMax || first.push(name) === NAMES_MAX) break;
  }
  return first;
}

export function firstBytes(text: string, bytesMax: number): string {
  if (Buffer.byteLength(text) <= bytesMax) return text;
  return text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytesMax)).read);
}

function withSharedStrays(alerts: readonly Alert[]): readonly Alert[] {
  const counts = new Map<string, number>();
  for (const { key, state } of alerts)
    if (state === 'stray' || state === 'active') counts.set(key, (counts.get(key) ?? 0) + 1);
  return alerts.map((alert) =>
    alert.state === 'stray' && (counts.get(alert.key) ?? 0) >= SEVERAL_JOBS ? { ...alert, state: 'active' } : alert,
  );
}

/** A failed step explains its workflow run, but only to a recipient that sees the step. A failing job's stray failures can wait. */
function withoutExplained(alerts: readonly Alert[]): readonly Alert[] {
  const failing = alerts.filter(({ kind, state }) => kind === 'failed-run' && state !== 'past');
  const workflows = new Set(failing.map(({ workflow }) => workflow));
  const jobs = new Set(failing.filter(({ state }) => state === 'active').map(({ job }) => job));
  const isExplained = ({ kind, job, workflow, state }: Alert): boolean =>
    state === 'active' &&
    ((kind === 'failed-workflow' && workflows.has(workflow)) || (kind === STRAY_FAILURES && jobs.has(job)));
  return alerts.map((alert) => (isExplained(alert) ? { ...alert, state: 'pending' } : alert));
}
