/** Answers one round's questions about the jobs of a recipient's incidents, including those that no longer have an alert. */
import type { Survey } from '../../api/problems/attention-reader.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import type { JobEntry } from '../../api/state/job-entry.ts';
import { countExpired } from '../../api/state/queue-activity.ts';
import { STRAY_FAILURES } from '../../messages/incidents/alerts.ts';
import type { Situation } from '../../messages/incidents/plan-reports.ts';
import {
  DROPPED_FAILURES,
  type Incident,
  type IncidentChange,
  type Leftovers,
} from '../../messages/incidents/report.ts';
import { clusterRecipients, type Rules } from '../../messages/routing.ts';
import { isInMaintenance } from '../../scheduler/state/core/acknowledgements.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import { idleReasonOf } from '../problems/incident-notes.ts';
import type { AlertRouter, RoutedJob } from './alert-router.ts';
import { expiriesSinceMs } from './job-alerts.ts';

interface Sources {
  readonly survey: Survey;
  readonly rules: Rules;
  readonly meta: MetaRow;
  readonly reader: DiskReader;
  readonly router: AlertRouter;
}

const UNSUBSCRIBED = 'no longer reported to this receiver';

export class RecipientJobs {
  readonly #sources: Sources;
  #byName: ReadonlyMap<string, JobEntry> | undefined;

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  of(
    recipient: string,
    nowMs: number,
  ): Pick<Situation, 'isVisible' | 'isInMaintenance' | 'caveatOf' | 'leftoversOf' | 'expiredOf'> {
    return {
      isVisible: (name) => this.#find(name)?.recipients.includes(recipient) ?? true,
      isInMaintenance: (name) => {
        const status = this.#find(name)?.status;
        return status !== undefined && isInMaintenance(status, nowMs);
      },
      caveatOf: (incident) => this.#caveatOf(recipient, incident),
      leftoversOf: (incident) => this.#leftoversOf(recipient, incident),
      expiredOf: (incident) => this.#expiredOf(recipient, incident, nowMs),
    };
  }

  #find(name: string): (RoutedJob & { readonly entry: JobEntry }) | undefined {
    const { survey, rules, reader, router } = this.#sources;
    this.#byName ??= new Map(survey.jobs.map((entry) => [entry.name, entry]));
    const entry = this.#byName.get(name);
    return entry && { entry, ...router.read(entry, rules, reader) };
  }

  #leftoversOf(recipient: string, { kind, names, sinceMs }: Incident): Leftovers {
    const sum = { kept: 0, dropped: 0 };
    for (const name of names) {
      const job = this.#find(name);
      if (job?.status === undefined || !job.recipients.includes(recipient)) continue;
      const { failedRuns, droppedFailures, droppedUntilMs } = job.status;
      sum.kept += failedRuns;
      if (kind === DROPPED_FAILURES || (droppedUntilMs ?? 0) >= sinceMs) sum.dropped += droppedFailures;
    }
    return sum;
  }

  #expiredOf(recipient: string, incident: Incident, nowMs: number): Pick<IncidentChange, 'expired'> {
    // These last for days, and have no backlog.
    if (incident.kind === STRAY_FAILURES || incident.kind === DROPPED_FAILURES) return {};
    const sinceMs = expiriesSinceMs(incident.sinceMs);
    let count = 0;
    for (const job of incident.names.map((name) => this.#find(name)))
      if (job?.recipients.includes(recipient) && (job.status?.lastExpiredMs ?? 0) >= sinceMs)
        count += countExpired(this.#sources.reader, job.entry.uid, sinceMs, nowMs);
    return count === 0 ? {} : { expired: { count, sinceMs } };
  }

  /** Says why a problem has disappeared without a repair. */
  #caveatOf(recipient: string, incident: Incident): string | undefined {
    if (incident.jobs === 0)
      return clusterRecipients(this.#sources.rules, 'incident').includes(recipient)
        ? undefined
        : `it is ${UNSUBSCRIBED}`;
    const [condition] = incident.names.flatMap((name) => this.#conditionOf(recipient, name, incident) ?? []);
    return condition && `${incident.jobs === 1 ? 'the job is' : 'some of the jobs are'} ${condition}`;
  }

  #conditionOf(recipient: string, name: string, { kind, sinceMs }: Incident): string | undefined {
    const job = this.#find(name);
    if (job === undefined) return 'deleted';
    if (!job.recipients.includes(recipient)) return UNSUBSCRIBED;
    const { hasUnresolvedFailure, lastSuccessMs } = job.entry;
    const { reader, meta } = this.#sources;
    const idleReason = idleReasonOf(reader, meta, job.entry);
    if (idleReason !== undefined) return idleReason;
    // A backlog also disappears when its runs expire.
    const needsSuccess = kind === 'failed-run' || (job.status?.lastExpiredMs ?? 0) >= sinceMs;
    if (needsSuccess && (lastSuccessMs ?? 0) < sinceMs) return 'still without a successful run';
    return kind === 'failed-run' && hasUnresolvedFailure ? 'failing again' : undefined;
  }
}
