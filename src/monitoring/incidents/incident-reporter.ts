/**
 * The leader's round for the subscribers of `incident` (`docs/reference/incidents.md`).
 *
 *   survey ─► alerts by recipient ─► plan, from the stored incidents ─► report-incidents ─► notification queue
 */
import { pause } from '../../base/system-clock.ts';
import type { Alert } from '../../messages/incidents/alerts.ts';
import { planReports } from '../../messages/incidents/plan-reports.ts';
import { DROPPED_FAILURES, type Incident, type Leftovers } from '../../messages/incidents/report.ts';
import { clusterRecipients, type Rules, storedSubscriptions } from '../../messages/routing.ts';
import { EMAIL_DEFAULTS } from '../../messages/subscriptions.ts';
import { isRestoring } from '../../scheduler/state/cluster/restore.ts';
import { hasFeature } from '../../scheduler/state/model/feature-level.ts';
import type { IncidentRow } from '../../scheduler/state/model/incident-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import type { AttentionReader, Survey } from '../../api/problems/attention-reader.ts';
import { idleReasonOf } from '../problems/incident-notes.ts';
import { type ApiContext, clusterNow } from '../../api/request.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import type { JobEntry } from '../../api/state/job-entry.ts';
import { startRounds, surveyIntervalMs } from '../rounds.ts';
import { AlertRouter } from './alert-router.ts';
import { type QueuedReport, reportIntents } from './report-intents.ts';

export interface ReporterOptions extends Pick<ApiContext, 'clock' | 'makeRequestId'> {
  readonly backend: Pick<ApiContext['backend'], 'isLeading' | 'submit' | 'cluster'> & {
    readonly attention: AttentionReader;
  };
  readonly reader: DiskReader;
  /** Resolves once the stored receivers are up to date. */
  readonly rules: () => Promise<Rules>;
}

/** Job names by incident key. */
type Members = ReadonlyMap<string, Set<string>>;

/** While there are subscribers. */
const INTERVAL_MS_MAX = 10_000;

export class IncidentReporter {
  readonly #options: ReporterOptions;
  #router = new AlertRouter();
  /** By recipient. */
  #members = new Map<string, Members>();
  #intervalMs = surveyIntervalMs(0);

  constructor(options: ReporterOptions) {
    this.#options = options;
  }

  /** Returns a function that stops the rounds. */
  start(): () => void {
    return startRounds({ clock: this.#options.clock, round: () => this.round(), intervalMs: () => this.#intervalMs });
  }

  async round(): Promise<void> {
    const { backend, reader } = this.#options;
    const meta = backend.isLeading() ? reader.get(keys.meta) : undefined;
    if (meta === undefined || !hasFeature({ meta }, 'incident-reports') || isRestoring({ meta })) {
      this.#router = new AlertRouter();
      this.#members = new Map();
      this.#intervalMs = surveyIntervalMs(0);
      return;
    }
    const [survey, rules] = [await backend.attention.survey(), await this.#options.rules()];
    const isWanted =
      storedSubscriptions(rules).some(({ happenings }) => happenings.includes('incident')) ||
      survey.jobs.some(({ wantsIncidents }) => wantsIncidents);
    this.#intervalMs = Math.min(
      surveyIntervalMs(survey.jobs.length),
      isWanted ? INTERVAL_MS_MAX : Number.POSITIVE_INFINITY,
    );
    await this.#report(isWanted ? survey : { ...survey, problems: [] }, rules, meta);
  }

  async #report(survey: Survey, rules: Rules, meta: MetaRow): Promise<void> {
    const { backend, reader, clock, makeRequestId } = this.#options;
    const alerts = await this.#router.route(survey, rules, {
      ...{ reader, nowMs: clusterNow(this.#options), monotonicMs: clock.monotonic() },
      // A workflow's steps may belong to other teams than its subscribers, so none is named.
      describe: async (problem) => (await backend.attention.describe([problem], { fits: () => false }))[0],
    });
    const stored = await readIncidents(reader);
    const caveatOf = this.#caveats(survey, rules, meta);
    const leftoversOf = this.#leftovers(survey, rules);
    const earlier = this.#members;
    this.#members = new Map();
    let queued: ReadonlyMap<string, readonly QueuedReport[]> | undefined;
    for (const name of new Set([...alerts.keys(), ...stored.keys()])) {
      await pause();
      const { readers } = rules.receivers.get(name) ?? EMAIL_DEFAULTS;
      const [known = new Map<string, IncidentRow>(), nowMs] = [stored.get(name), clock.now()];
      const members = membersOf(earlier.get(name), known, alerts.get(name) ?? []);
      this.#members.set(name, members);
      const isRemoved =
        !alerts.has(name) && (name.includes('@') ? rules.ownersOn.length === 0 : !rules.receivers.has(name));
      const plan = isRemoved
        ? { tracked: new Map(), due: [], open: 0 }
        : planReports({
            nowMs,
            readers,
            destination: rules.receivers.get(name)?.destination,
            restoredMs: meta.restored?.untilMs,
            known,
            members,
            alerts: alerts.get(name) ?? [],
            caveatOf: (one) => caveatOf(name, one),
            leftoversOf: (one) => leftoversOf(name, one),
          });
      if (plan.due.length > 0) queued ??= await readQueuedReports(reader);
      for (const intent of reportIntents({ name, readers, known, queued: queued?.get(name) ?? [] }, plan, nowMs)) {
        const submitted = await backend.submit({ requestId: makeRequestId(), bodyHash: '', intent });
        if (submitted.type !== 'noted') break;
      }
    }
  }

  /** Returns a function that counts the kept and dropped failures of an incident's jobs. */
  #leftovers({ jobs }: Survey, rules: Rules): (recipient: string, incident: Incident) => Leftovers {
    let byName: ReadonlyMap<string, JobEntry> | undefined;
    return (recipient, { kind, names, sinceMs }) => {
      byName ??= new Map(jobs.map((entry) => [entry.name, entry]));
      const sum = { kept: 0, dropped: 0 };
      for (const name of names) {
        const entry = byName.get(name);
        const routed = entry && this.#router.read(entry, rules, this.#options.reader);
        if (routed?.status === undefined || !routed.recipients.includes(recipient)) continue;
        const { failedRuns, droppedFailures, droppedUntilMs } = routed.status;
        sum.kept += failedRuns;
        if (kind === DROPPED_FAILURES || (droppedUntilMs ?? 0) >= sinceMs) sum.dropped += droppedFailures;
      }
      return sum;
    };
  }

  /** Returns a function that says why a problem has disappeared without a repair. */
  #caveats(
    { jobs }: Survey,
    rules: Rules,
    meta: MetaRow,
  ): (recipient: string, incident: Incident) => string | undefined {
    const { reader } = this.#options;
    const unsubscribed = 'no longer reported to this receiver';
    let byName: ReadonlyMap<string, JobEntry> | undefined;
    const conditionOf = (recipient: string, name: string, { kind, sinceMs }: Incident): string | undefined => {
      byName ??= new Map(jobs.map((entry) => [entry.name, entry]));
      const entry = byName.get(name);
      if (entry === undefined) return 'deleted';
      if (!this.#router.read(entry, rules, reader).recipients.includes(recipient)) return unsubscribed;
      const isUnproven = kind === 'failed-run' && (entry.hasUnresolvedFailure || (entry.lastSuccessMs ?? 0) < sinceMs);
      return idleReasonOf(reader, meta, entry) ?? (isUnproven ? 'still without a successful run' : undefined);
    };
    return (recipient, incident) => {
      if (incident.jobs === 0)
        return clusterRecipients(rules, 'incident').includes(recipient) ? undefined : `it is ${unsubscribed}`;
      const [condition] = incident.names.flatMap((name) => conditionOf(recipient, name, incident) ?? []);
      return condition && `${incident.jobs === 1 ? 'the job is' : 'some of the jobs are'} ${condition}`;
    };
  }
}

/** By recipient: the number of incidents of which it has heard, and whose end it has not been sent. */
export async function countToldIncidents(reader: DiskReader): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  await reader.each('incident', ({ recipient, tracked: { toldMs, isResolved, unsent } }) => {
    if (toldMs !== null && (!isResolved || unsent !== null)) counts.set(recipient, (counts.get(recipient) ?? 0) + 1);
  });
  return counts;
}

function membersOf(
  earlier: Members | undefined,
  known: ReadonlyMap<string, IncidentRow>,
  alerts: readonly Alert[],
): Members {
  const isNeeded = (row?: IncidentRow): boolean =>
    row !== undefined && !(row.tracked.isResolved && row.tracked.unsent === null);
  const members = new Map([...(earlier ?? [])].filter(([key]) => isNeeded(known.get(key))));
  for (const { key, job } of alerts)
    if (job !== undefined) members.set(key, (members.get(key) ?? new Set<string>()).add(job));
  return members;
}

async function readIncidents(reader: DiskReader): Promise<ReadonlyMap<string, ReadonlyMap<string, IncidentRow>>> {
  const stored = new Map<string, Map<string, IncidentRow>>();
  await reader.each('incident', (row) => {
    stored.set(row.recipient, (stored.get(row.recipient) ?? new Map()).set(row.tracked.incident.key, row));
  });
  return stored;
}

async function readQueuedReports(reader: DiskReader): Promise<ReadonlyMap<string, readonly QueuedReport[]>> {
  const queued = new Map<string, readonly QueuedReport[]>();
  await reader.each('message', ({ about, undelivered, tries }, key) => {
    const { receiver = '' } = undelivered?.[0] ?? {};
    if (about.type === 'incident')
      queued.set(receiver, [...(queued.get(receiver) ?? []), { key, report: about.report, hasFailed: tries > 0 }]);
  });
  return queued;
}
