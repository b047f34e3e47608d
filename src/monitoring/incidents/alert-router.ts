/** Finds all current alerts, and gives each recipient those of the jobs that it subscribes to. */

import type { Survey } from '../../api/problems/attention-reader.ts';
import type { JobProblem } from '../../api/problems/select.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import type { JobEntry } from '../../api/state/job-entry.ts';
import { pause } from '../../base/system-clock.ts';
import { DAY_MS } from '../../base/time-units.ts';
import { problemKey } from '../../jobs/problems/cluster-events.ts';
import { definitionOf } from '../../jobs/problems/problems.ts';
import type { Alert } from '../../messages/incidents/alerts.ts';
import { clusterRecipients, type Rules, recipientsOf } from '../../messages/routing.ts';
import { findStatus, jobRow } from '../../scheduler/state/core/apply-context.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import { episodesOf } from '../../scheduler/state/notifications/cluster-problems.ts';
import { summarizeJob } from '../../scheduler/state/notifications/subscribers.ts';
import { JobAlerts, type Round } from './job-alerts.ts';

export interface RoutedJob {
  readonly rules: Rules;
  readonly status: StatusRow | undefined;
  readonly recipients: readonly string[];
}

const JOBS_PER_TURN = 100;

export class AlertRouter {
  /** The job index replaces an entry when any row of its job changes. */
  readonly #routed = new WeakMap<JobEntry, RoutedJob>();
  /** By uid. */
  #jobs = new Map<string, JobAlerts>();

  async route(survey: Survey, rules: Rules, round: Round): Promise<ReadonlyMap<string, readonly Alert[]>> {
    const byRecipient = new Map(clusterRecipients(rules, 'incident').map((to) => [to, clusterAlerts(round)]));
    const jobs = new Map<string, JobAlerts>();
    let examined = 0;
    for (const [entry, problems] of troubledJobs(survey, round.nowMs)) {
      if (++examined % JOBS_PER_TURN === 0) await pause();
      const { status, recipients } = this.read(entry, rules, round.reader);
      if (status === undefined || recipients.length === 0) continue;
      const finder = this.#jobs.get(entry.uid) ?? new JobAlerts();
      jobs.set(entry.uid, finder);
      const alerts = await finder.find({ entry, status, problems }, round);
      for (const to of recipients) {
        if (!byRecipient.has(to)) byRecipient.set(to, []);
        byRecipient.get(to)?.push(...alerts);
      }
    }
    this.#jobs = jobs;
    return byRecipient;
  }

  read(entry: JobEntry, rules: Rules, reader: DiskReader): RoutedJob {
    const known = this.#routed.get(entry);
    if (known?.rules === rules) return known;
    const row = jobRow(reader, entry.uid);
    const recipients = row === undefined ? [] : recipientsOf(rules, { happening: 'incident', job: summarizeJob(row) });
    const routed = { rules, recipients, status: findStatus(reader, entry.uid) };
    this.#routed.set(entry, routed);
    return routed;
  }
}

function troubledJobs({ jobs, problems }: Survey, nowMs: number): ReadonlyMap<JobEntry, readonly JobProblem[]> {
  const troubled = new Map<JobEntry, readonly JobProblem[]>();
  for (const entry of jobs) if (nowMs - (entry.troubleMs ?? 0) < DAY_MS) troubled.set(entry, []);
  for (const problem of problems) troubled.set(problem.job, [...(troubled.get(problem.job) ?? []), problem]);
  return troubled;
}

function clusterAlerts({ reader, isEnding }: Round): Alert[] {
  return episodesOf(reader)
    .filter(({ endedMs }) => endedMs === null)
    .map(({ problem, advice = '' }) => ({
      ...{ key: problemKey(problem), kind: problem.kind, summary: problem.text, advice },
      // A problem is recorded only once it has lasted for its hold time.
      sinceMs: problem.sinceMs - definitionOf(problem.kind).afterMs,
      ...{ cause: '', count: 0, zone: 'UTC' },
      state: isEnding(problem) ? 'pending' : 'active',
    }));
}
