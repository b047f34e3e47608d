/**
 * Metrics derived from the replicated state: notifications, waiting runs, nodes and, optionally, individual jobs. Only
 * the leader exports node and job series, so each appears once and keeps its value after a failover.
 */

import type { Clock } from '../../base/clock.ts';
import { pause } from '../../base/system-clock.ts';
import type { Sample, SeriesSets } from '../../base/telemetry.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys, rangeOf } from '../../scheduler/state/model/row-keys.ts';
import type { NameRow, NodeRow } from '../../scheduler/state/model/rows.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import { UsedCalendars } from '../../api/calendars/used-calendars.ts';
import { finishedRuns } from '../../api/runs/job-runs.ts';
import { readListedRun } from '../../api/runs/list-runs.ts';
import { oldestWaitMs } from '../../api/runs/waiting-runs.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';

interface StateMetricsOptions {
  readonly reader: DiskReader;
  readonly clock: Pick<Clock, 'now'>;
  readonly metrics: SeriesSets;
  readonly isLeader: () => boolean;
  /** How many jobs get their own series, in name order. */
  readonly jobsMax: number;
  /** Also export the job series under Dkron's metric names. */
  readonly hasDkronNames: boolean;
}

interface LastRun {
  /** The job's count of finished runs (`finishedNext`). This cache entry is valid while the count is unchanged. */
  readonly nextNumber: number;
  readonly tookMs: number | null;
}

interface JobFigures {
  readonly status: StatusRow;
  readonly last: LastRun;
}

/** Each function returns null if the job has no value yet. */
const JOB_SERIES: Readonly<Record<string, (job: JobFigures) => Sample | null>> = {
  carillon_job_status: ({ status: { status } }) => (status === '' ? null : { labels: { status }, value: 1 }),
  carillon_job_last_success_timestamp_seconds: ({ status: { lastSuccessMs } }) => inSeconds(lastSuccessMs),
  carillon_job_last_run_duration_seconds: ({ last: { tookMs } }) => inSeconds(tookMs),
};

const DKRON_SERIES: typeof JOB_SERIES = {
  dkron_job_executions_succeeded_total: ({ status }) => ({ labels: {}, value: status.successCount }),
  dkron_job_executions_failed_total: ({ status }) => ({ labels: {}, value: status.errorCount }),
};

const JOBS_PER_TURN = 50;

export class StateMetrics {
  readonly #options: StateMetricsOptions;
  readonly #calendars: UsedCalendars;
  #lastRuns = new Map<string, LastRun>();

  constructor(options: StateMetricsOptions) {
    this.#options = options;
    this.#calendars = new UsedCalendars(options.reader);
  }

  /** Called before each scrape. */
  async refresh(): Promise<void> {
    const { reader, clock, metrics, isLeader, jobsMax } = this.#options;
    const nodes = isLeader() ? await this.#nodes() : [];
    const jobs = await this.#jobs(isLeader() ? jobsMax : 0);
    const oldestSeconds = isLeader() ? await this.#oldestMessageSeconds() : 0;
    const waitedMs = isLeader() ? await oldestWaitMs(reader, clock.now()) : 0;
    metrics.replace('carillon_node_up', nodes);
    metrics.replace('carillon_oldest_message_seconds', [{ labels: {}, value: oldestSeconds }]);
    metrics.replace('carillon_oldest_pending_run_seconds', [{ labels: {}, value: waitedMs / 1_000 }]);
    const calendars = isLeader() ? this.#calendars.remainingSeconds(clock.now()) : [];
    metrics.replace('carillon_calendar_remaining_seconds', calendars);
    this.#showMessages();
    for (const [name, samples] of jobs) metrics.replace(name, samples);
  }

  /** Every server exports these: an unlabelled counter would otherwise read 0 on followers and jump on failover. */
  #showMessages(): void {
    const { reader, metrics } = this.#options;
    const { messages } = reader.get(keys.meta) ?? {};
    metrics.replace('carillon_messages_due', [{ labels: {}, value: messages?.due ?? 0 }]);
    // Abandoned notifications are numbered consecutively, so the next number is the total.
    const undelivered = messages?.undeliveredNext ?? 0;
    metrics.replace('carillon_messages_undelivered_total', [{ labels: {}, value: undelivered }]);
  }

  /** Measured against the leader's timestamp on the last applied log entry, which each delivery attempt advances. */
  async #oldestMessageSeconds(): Promise<number> {
    const { reader } = this.#options;
    const { messages, loggedMs = 0 } = reader.get(keys.meta) ?? {};
    if ((messages?.due ?? 0) === 0) return 0;
    let oldestMs = loggedMs;
    await reader.each('message', ({ sinceMs }) => {
      oldestMs = Math.min(oldestMs, sinceMs);
    });
    return (loggedMs - oldestMs) / 1_000;
  }

  /** Omits nodes that are gone for good, and earlier incarnations of a live node. */
  async #nodes(): Promise<Sample[]> {
    const rows: NodeRow[] = [];
    await this.#options.reader.each('node', (row) => {
      if (row.isOpen || isExpectedBack(row)) rows.push(row);
    });
    const alive = new Set(rows.filter(({ isOpen }) => isOpen).map(({ name }) => name));
    return rows
      .filter(({ name, isOpen }) => isOpen || !alive.has(name))
      .map(({ name, isServer, version, isOpen }) => ({
        labels: { node_name: name, kind: isServer ? 'server' : 'agent', version },
        value: isOpen ? 1 : 0,
      }));
  }

  async #jobs(jobsMax: number): Promise<ReadonlyMap<string, readonly Sample[]>> {
    const { reader, hasDkronNames } = this.#options;
    const series = hasDkronNames ? { ...JOB_SERIES, ...DKRON_SERIES } : JOB_SERIES;
    const shown = new Map(Object.keys(series).map((name): [string, Sample[]] => [name, []]));
    const lastRuns = new Map<string, LastRun>();
    const names = jobsMax === 0 ? [] : await reader.page(...rangeOf('name'), jobsMax);
    for (const [at, { key, value }] of names.entries()) {
      if (at % JOBS_PER_TURN === JOBS_PER_TURN - 1) await pause();
      const { uid } = decodeRow<NameRow>(value);
      const status = reader.get(keys.status(uid));
      if (status === undefined) continue;
      const known = this.#lastRuns.get(uid);
      const last = known?.nextNumber === status.finishedNext ? known : await this.#lastRun(uid, status);
      lastRuns.set(uid, last);
      const job_name = decodeURIComponent(key.slice(keys.name('').length));
      for (const [name, samples] of shown) {
        const sample = series[name]?.({ status, last });
        if (sample) samples.push({ labels: { job_name, ...sample.labels }, value: sample.value });
      }
    }
    this.#lastRuns = lastRuns;
    return shown;
  }

  async #lastRun(uid: string, status: StatusRow): Promise<LastRun> {
    const { reader } = this.#options;
    const nextNumber = status.finishedNext;
    for await (const { run } of finishedRuns(reader, uid, status, nextNumber))
      return { nextNumber, tookMs: readListedRun(reader, run.id)?.item.tookMs ?? null };
    return { nextNumber, tookMs: null };
  }
}

/** A worker, which has `via`, gets a new name with each start: a crash loop would add a series every time. */
function isExpectedBack({ hasLeft, via, revokedMs, isRetired }: NodeRow): boolean {
  return !hasLeft && via === undefined && revokedMs === undefined && !isRetired;
}

function inSeconds(ms: number | null): Sample | null {
  return ms === null ? null : { labels: {}, value: ms / 1_000 };
}
