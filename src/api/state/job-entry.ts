/** The job index's entry for each job. Equal schedules and labels are interned to save memory. */

import { lruSet } from '../../base/lru-map.ts';
import type { AttentionKind } from '../../jobs/attention.ts';
import { isQueue, isScheduledJob, type Job } from '../../jobs/job.ts';
import type { Pause } from '../../jobs/pause.ts';
import { visibleRanges } from '../../jobs/runs/stream-ledger.ts';
import { dependsOnName } from '../../jobs/schedule/schedule.ts';
import { type ScheduledJob, scheduleSettingsOf } from '../../jobs/schedule/schedule-settings.ts';
import { secretsOfJob } from '../../jobs/secrets/referenced-secrets.ts';
import { mentionsSecrets } from '../../jobs/secrets/references.ts';
import { consumedSubjects, triggersOf } from '../../jobs/triggers.ts';
import { acknowledgedKinds } from '../../scheduler/state/core/acknowledgements.ts';
import { runsLeft } from '../../scheduler/state/limits/max-runs.ts';
import type { Incidents } from '../../scheduler/state/model/notification-rows.ts';
import { newestMiss } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { FireRow, JobRow } from '../../scheduler/state/model/rows.ts';
import { runCounts } from '../../scheduler/state/model/run-counts.ts';
import { scheduleMisses } from '../../scheduler/state/model/schedule-lookup.ts';
import { hasUnresolvedFailure, type StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { WorkflowListsRow } from '../../scheduler/state/model/workflow-rows.ts';
import type { DiskReader } from './disk-reader.ts';

export interface JobEntry
  extends Pick<Job, 'name' | 'displayName' | 'disabled' | 'metadata' | 'tags' | 'targets' | 'executor' | 'owner'> {
  readonly uid: string;
  readonly timing: ScheduledJob;
  readonly successCount: number;
  readonly errorCount: number;
  readonly lastSuccessMs: number | null;
  readonly lastErrorMs: number | null;
  readonly nextMs: number | null;
  readonly status: StatusRow['status'];
  readonly hasUnresolvedFailure: boolean;
  readonly paused: Pause | null;
  readonly isMissed: boolean;
  /** The latest range of scheduled times with the same outcome, if any. */
  readonly newest: NewestFire | null;
  /** Scheduled runs left under `max_runs`; absent if unlimited. */
  readonly runsLeft?: number;
  readonly jitterMs?: number;
  /** Its first success deletes it. */
  readonly isEphemeral?: true;
  /** Its parents trigger it, instead of a schedule. */
  readonly isDependent?: true;
  readonly nats?: NatsJob;
  /** No dropped run finished later. Absent if all its runs are in its history. */
  readonly droppedMs?: number;
  /** Likewise for failures. Absent if none was dropped. */
  readonly failureDroppedMs?: number;
  /** Absent unless the job is quarantined. */
  readonly quarantinedMs?: number;
  /** Absent unless the job is listed as a queue. */
  readonly queue?: QueueEntry;
  /** False if the job certainly needs no attention. */
  readonly isWatched: boolean;
  /** Its own `notify` field selects the event type `attention` or `problem`. */
  readonly wantsAttention?: true;
  /** Its own `notify` field selects `incident`. */
  readonly wantsIncidents?: true;
  /** Its latest failed run or missed time that was recorded for incidents. */
  readonly troubleMs?: number;
  /** The host that an `http` job calls. */
  readonly httpHost?: string;
  /** The secrets that its definition refers to. */
  readonly secrets?: readonly string[];
  /** Its `notify.to`. */
  readonly receivers?: readonly string[];
  /** The problems that its subscribers know of. */
  readonly notified?: readonly AttentionKind[];
  readonly incidents?: Incidents;
  readonly acknowledged?: readonly AttentionKind[];
  /** Ended workflow runs by state. Absent unless the job is the root of a workflow. */
  readonly workflowRuns?: WorkflowListsRow['totals'];
}

/** A job that NATS messages trigger, through either subscriptions or a stream. */
export interface NatsJob extends Pick<Job, 'name' | 'disabled'>, Pick<JobRow, 'uid' | 'createdMs' | 'modifiedIndex'> {
  readonly subjects: readonly string[];
  readonly stream: string;
  readonly problem: string | null;
  /** The stream that the job has read last, or ''. */
  readonly cursorStream: string;
  /** See `StreamLedger`. */
  readonly requests: number;
}

interface QueueEntry {
  readonly unfinished: number;
  /** Runs that are waiting, delayed or in their backoff. */
  readonly backlog: number;
  /** Some runs wait for their concurrency key, or for the job's other runs. */
  readonly hasRunsOutsideLanes: boolean;
  readonly delayed: number;
  /** False for a scheduled job that is listed only because it has a backlog or failures at the moment. */
  readonly isLasting: boolean;
  /** See `isQueue`. */
  readonly isDefined: boolean;
  /** See `isScheduledJob`. */
  readonly isScheduled: boolean;
  /** It has neither a backlog nor kept failures. */
  readonly isIdle: boolean;
}

interface NewestFire {
  readonly firstMs: number;
  readonly lastMs: number;
  /** Whether runs started for these times, or may still start. */
  readonly hasRun: boolean;
  /** The range belongs to the job's current schedule. */
  readonly isCurrent: boolean;
}

const HOST_LENGTH_MAX = 260;
/** Size limit of each intern table. Further values are not shared. */
const SHARED_MAX = 100_000;
/** The backlogs of this many scopes are kept up to date. The least recently used one is counted again when needed. */
const BACKLOGS_MAX = 1_000;

export interface BacklogScope {
  /** Equal for scopes with the same `fits`. */
  readonly id: string;
  readonly fits: (job: JobEntry) => boolean;
}

export class JobEntries {
  readonly all = new Map<string, JobEntry>();
  readonly #reader: DiskReader;
  readonly #timings = new Map<string, ScheduledJob>();
  /** Interns both labels and tags. */
  readonly #labels = new Map<string, Job['metadata']>();
  readonly #backlogs = new Map<string, { readonly fits: BacklogScope['fits']; runs: number }>();

  constructor(reader: DiskReader) {
    this.#reader = reader;
  }

  /** Reloads the entry from disk, or removes it if the job is gone. */
  read(uid: string): void {
    const row = this.#reader.get(keys.job(uid));
    const status = this.#reader.get(keys.status(uid));
    if (row === undefined || status === undefined) this.#replace(uid, undefined);
    else this.take(row, status);
  }

  take(row: JobRow, status: StatusRow, mayHaveSchedules = true): void {
    const { uid, job } = row;
    const { fireHead } = status;
    const fire = fireHead === null ? undefined : this.#reader.get(keys.fire(uid, fireHead));
    // If the latest scheduled time is still `open` (it has no outcome yet), look at the earlier ones.
    const isMissed =
      fire?.outcome === 'open'
        ? newestMiss(this.#reader, uid, fireHead) !== null
        : fire?.outcome === 'missed' && fire.isMadeUp !== true;
    const hasMissedSchedule = mayHaveSchedules && scheduleMisses(this.#reader, uid).length > 0;
    const lists = status.children.length === 0 ? undefined : this.#reader.get(keys.workflows(uid));
    const isRoot = lists !== undefined || (status.children.length > 0 && triggersOf(job).parents.length === 0);
    const incidents = status.told?.incidents ?? {};
    const troubleMs = Math.max(status.told?.streak?.lastMs ?? 0, status.told?.misses?.lastMs ?? 0);
    const acknowledged = acknowledgedKinds(status);
    this.#replace(uid, {
      uid,
      name: job.name,
      displayName: job.displayName,
      disabled: job.disabled,
      owner: job.owner,
      targets: job.targets,
      executor: job.executor,
      metadata: shared(this.#labels, JSON.stringify(job.metadata), () => job.metadata),
      tags: shared(this.#labels, JSON.stringify(job.tags), () => job.tags),
      timing: this.#timingOf(row),
      successCount: status.successCount,
      errorCount: status.errorCount,
      lastSuccessMs: status.lastSuccessMs,
      lastErrorMs: status.lastErrorMs,
      nextMs: status.nextMs,
      status: status.status,
      hasUnresolvedFailure: hasUnresolvedFailure(status),
      paused: status.paused,
      isMissed,
      isWatched:
        isMissed ||
        hasMissedSchedule ||
        isRoot ||
        (status.approvals ?? status.owedJoins) !== null ||
        mayNeedAttention(status),
      newest: fire === undefined ? null : newestOf(fire, row),
      ...(job.maxRuns === null ? {} : { runsLeft: runsLeft({ job, startedRuns: status.startedRuns }) }),
      ...(job.ephemeral && { isEphemeral: true }),
      ...(job.jitterMs ? { jitterMs: job.jitterMs } : {}),
      ...(triggersOf(job).isScheduled ? {} : { isDependent: true }),
      ...(consumedSubjects(job).length === 0 ? {} : { nats: natsJobOf(row, status) }),
      ...(status.quarantine === null ? {} : { quarantinedMs: status.quarantine.sinceMs }),
      ...dropsOf(row, status),
      ...queueOf(job, status),
      ...httpHostOf(job),
      ...secretsOf(job),
      ...(job.notify?.on?.some((event) => event === 'attention' || event === 'problem') && { wantsAttention: true }),
      ...(job.notify?.on?.includes('incident') && { wantsIncidents: true }),
      ...(troubleMs > 0 && { troubleMs }),
      ...(job.notify?.to && { receivers: job.notify.to }),
      ...(isRoot && { workflowRuns: lists?.totals ?? {} }),
      ...(acknowledged.length > 0 && { acknowledged, isWatched: true }),
      ...(Object.keys(incidents).length > 0 && { incidents, isWatched: true }),
      ...(status.told?.attention?.length ? { notified: status.told.attention } : {}),
    });
  }

  /** The total backlog of the jobs in a scope. Only the first call for a scope visits all jobs. */
  backlogOf({ id, fits }: BacklogScope): number {
    let backlog = this.#backlogs.get(id);
    if (backlog === undefined) {
      backlog = { fits, runs: 0 };
      for (const entry of this.all.values()) backlog.runs += backlogIn(fits, entry);
    }
    lruSet(this.#backlogs, id, backlog, BACKLOGS_MAX);
    return backlog.runs;
  }

  #replace(uid: string, entry: JobEntry | undefined): void {
    for (const backlog of this.#backlogs.values())
      backlog.runs += backlogIn(backlog.fits, entry) - backlogIn(backlog.fits, this.all.get(uid));
    if (entry === undefined) this.all.delete(uid);
    else this.all.set(uid, entry);
  }

  #timingOf(row: JobRow): ScheduledJob {
    const timing = timedIn(row);
    return shared(this.#timings, JSON.stringify(timing), () => timing);
  }
}

function mayNeedAttention(row: StatusRow): boolean {
  const { quarantine, natsProblem, trend, missedDeadline, failedRuns, told } = row;
  if (hasUnresolvedFailure(row) || (quarantine ?? natsProblem ?? trend ?? missedDeadline) !== null) return true;
  if (row.refusals !== null || visibleRanges(row.streamLedger).length > 0) return true;
  const { waiting, running, retrying } = runCounts(row);
  return failedRuns + waiting + running + retrying + (told?.attention?.length ?? 0) > 0;
}

function dropsOf({ createdMs }: JobRow, status: StatusRow): Pick<JobEntry, 'droppedMs' | 'failureDroppedMs'> {
  // A job that has the statistics of a deleted job lacks that job's runs.
  const deletedMs = status.restoredStatistics === null ? 0 : createdMs;
  if (status.finishedFirst === 0) return deletedMs === 0 ? {} : { droppedMs: deletedMs, failureDroppedMs: deletedMs };
  const failureDroppedMs = Math.max(status.failuresSinceMs ?? Number.POSITIVE_INFINITY, deletedMs);
  const droppedMs = Math.max(status.lastDroppedMs ?? Number.POSITIVE_INFINITY, failureDroppedMs);
  return failureDroppedMs === 0 ? { droppedMs } : { droppedMs, failureDroppedMs };
}

function httpHostOf({ executor, executorConfig }: Job): Pick<JobEntry, 'httpHost'> {
  const url = executor === 'http' ? executorConfig?.['url'] : undefined;
  return typeof url === 'string' && URL.canParse(url) ? { httpHost: new URL(url).host.slice(0, HOST_LENGTH_MAX) } : {};
}

function secretsOf(job: Job): Pick<JobEntry, 'secrets'> {
  const { executorConfig, env, inputs, webhookSecret } = job;
  return mentionsSecrets([executorConfig, env, inputs, webhookSecret])
    ? { secrets: [...new Set(secretsOfJob(job))] }
    : {};
}

function backlogIn(fits: BacklogScope['fits'], entry: JobEntry | undefined): number {
  return entry?.queue !== undefined && entry.queue.backlog > 0 && fits(entry) ? entry.queue.backlog : 0;
}

function queueOf(job: Job, status: StatusRow): Pick<JobEntry, 'queue'> {
  const { openRuns, delayedRuns, failedRuns } = status;
  const unfinished = openRuns + delayedRuns;
  const { delayed, running } = runCounts(status);
  const isIdle = failedRuns === 0 && unfinished === running;
  if (!isQueue(job) && isIdle) return {};
  const hasRunsOutsideLanes = status.behindRuns > 0 || status.queued !== null;
  const isLasting = isQueue(job) || job.schedule === '@manually';
  return {
    queue: {
      unfinished,
      backlog: unfinished - running,
      hasRunsOutsideLanes,
      delayed,
      isLasting,
      isDefined: isQueue(job),
      isScheduled: isScheduledJob(job),
      isIdle,
    },
  };
}

function newestOf({ firstMs, lastMs, outcome, generation }: FireRow, row: JobRow): NewestFire {
  const hasRun = outcome === 'ran' || outcome === 'open';
  return { firstMs, lastMs, hasRun, isCurrent: generation === row.generation };
}

function shared<Value>(known: Map<string, Value>, key: string, make: () => Value): Value {
  const one = known.get(key);
  if (one !== undefined) return one;
  const made = make();
  if (known.size < SHARED_MAX) known.set(key, made);
  return made;
}

/** Drops whatever does not affect the schedule, so that jobs with the same times can share the result. */
function timedIn(row: ScheduledJob): ScheduledJob {
  const { job } = row;
  const { disabled, startsAtMs, expiresAtMs } = job;
  const schedule = triggersOf(job).isScheduled ? job.schedule : '@manually';
  const name = dependsOnName(schedule) ? job.name : '';
  const reading = scheduleSettingsOf(row);
  // Only interval schedules (`@every`) use the anchor, the time from which their intervals are counted.
  const anchorMs = /@every/i.test(schedule) ? reading.anchorMs : 0;
  return { job: { name, schedule, disabled, startsAtMs, expiresAtMs }, ...reading, anchorMs };
}

function natsJobOf({ uid, job, createdMs, modifiedIndex }: JobRow, status: StatusRow): NatsJob {
  const { natsProblem: problem, streamCursor, streamLedger } = status;
  const read = { cursorStream: streamCursor?.stream ?? '', requests: streamLedger?.requests ?? 0 };
  const { name, disabled, natsStream: stream } = job;
  return {
    uid,
    name,
    disabled,
    createdMs,
    modifiedIndex,
    subjects: triggersOf(job).subjects,
    stream,
    problem,
    ...read,
  };
}
