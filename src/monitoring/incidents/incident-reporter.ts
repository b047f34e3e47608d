/**
 * The leader's round for the subscribers of `incident` (`docs/reference/incidents.md`).
 *
 *   survey ─► alerts by recipient ─► plan, from the stored incidents ─► report-incidents ─► notification queue
 */

import type { AttentionReader, Survey } from '../../api/problems/attention-reader.ts';
import type { CurrentProblems } from '../../api/problems/current-problems.ts';
import { type ApiContext, clusterNow } from '../../api/request.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import { pause } from '../../base/system-clock.ts';
import type { Members } from '../../messages/incidents/members.ts';
import { planReports, type QueuedReport } from '../../messages/incidents/plan-reports.ts';
import { type Rules, storedSubscriptions } from '../../messages/routing.ts';
import { EMAIL_DEFAULTS } from '../../messages/subscriptions.ts';
import { isRestoring } from '../../scheduler/state/cluster/restore.ts';
import type { IncidentRow, ReportIncidents } from '../../scheduler/state/model/incident-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import { startRounds, surveyIntervalMs } from '../rounds.ts';
import { AlertRouter } from './alert-router.ts';
import { DiscardLog } from './discard-log.ts';
import { RecipientJobs } from './recipient-jobs.ts';
import { reportIntents } from './report-intents.ts';

export interface ReporterOptions extends Pick<ApiContext, 'clock' | 'makeRequestId' | 'archiveLocation'> {
  readonly backend: Pick<ApiContext['backend'], 'isLeading' | 'submit' | 'cluster'> & {
    readonly attention: AttentionReader;
    readonly clusterProblems: Pick<CurrentProblems, 'isEnding'>;
  };
  readonly reader: DiskReader;
  /** Resolves once the stored receivers are up to date. */
  readonly rules: () => Promise<Rules>;
}

/** While there are subscribers. */
const INTERVAL_MS_MAX = 10_000;

export class IncidentReporter {
  readonly #options: ReporterOptions;
  #router = new AlertRouter();
  #discards = new DiscardLog();
  /** By recipient and key. */
  #members = new Map<string, ReadonlyMap<string, Members>>();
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
    if (meta === undefined || isRestoring({ meta })) {
      this.#router = new AlertRouter();
      this.#discards = new DiscardLog();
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
    const { backend, reader, clock, archiveLocation: archive } = this.#options;
    const stored = await readIncidents(reader);
    const alerts = await this.#router.route(survey, rules, {
      ...{ reader, nowMs: clusterNow(this.#options), monotonicMs: clock.monotonic() },
      isEnding: (problem) => backend.clusterProblems.isEnding(problem),
      // A workflow's steps may belong to other teams than its subscribers, so none is named.
      describe: async (problem) => (await backend.attention.describe([problem], { fits: () => false }))[0],
    });
    const discards = await this.#discards.read({ reader, rules, meta, archive, nowMs: clusterNow(this.#options) });
    const queued = meta.messages?.due ? await readQueuedReports(reader) : undefined;
    const jobs = new RecipientJobs({ survey, rules, meta, reader, router: this.#router });
    const names = new Set([...alerts.keys(), ...discards.keys(), ...stored.keys(), ...(queued?.keys() ?? [])]);
    for (const name of this.#members.keys()) if (!names.has(name)) this.#members.delete(name);
    for (const name of names) {
      await pause();
      const [rows = new Map<string, IncidentRow>(), members = new Map()] = [stored.get(name), this.#members.get(name)];
      const isRemoved =
        !alerts.has(name) &&
        !discards.has(name) &&
        (name.includes('@') ? rules.ownersOn.length === 0 : !rules.receivers.has(name));
      const plan = isRemoved
        ? { tracked: new Map(), members: new Map(), reports: [], outdated: [] }
        : planReports({
            ...{ nowMs: clock.now(), members, ...jobs.of(name, clock.now()) },
            readers: (rules.receivers.get(name) ?? EMAIL_DEFAULTS).readers,
            destination: rules.receivers.get(name)?.destination,
            restoredMs: meta.restored?.untilMs,
            discards: discards.get(name),
            known: new Map([...rows].map(([key, { tracked }]) => [key, tracked])),
            alerts: alerts.get(name) ?? [],
            queued: queued?.get(name) ?? [],
          });
      if (await this.#submit(reportIntents(name, rows, plan))) this.#members.set(name, plan.members);
    }
  }

  /** Returns whether all were accepted. */
  async #submit(intents: Iterable<ReportIncidents>): Promise<boolean> {
    const { backend, makeRequestId } = this.#options;
    for (const intent of intents)
      if ((await backend.submit({ requestId: makeRequestId(), bodyHash: '', intent })).type !== 'noted') return false;
    return true;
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
