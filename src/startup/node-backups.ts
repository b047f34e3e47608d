/** A server's use of `backup-dir`: the schedule, the watch for other clusters' backups, and the report for `doctor`. */
import { backupStatusReader, SKEW_MS_MAX } from '../api/backup/backup-status.ts';
import type { BackupStatus } from '../api/backup/schemas.ts';
import type { BackupReport } from '../api/doctor/node-report.ts';
import type { ServerBackend } from '../api/server-backend.ts';
import { readSpans } from '../backup/archive/span.ts';
import type { TreeStore } from '../backup/backup-store.ts';
import { BackupCatalog, type BackupListing, type BackupOwner } from '../backup/catalog.ts';
import { RecentLoss } from '../backup/deletions.ts';
import { type ForeignBackups, judgeForeignBackups } from '../backup/foreign-backups.ts';
import { limitedStore } from '../backup/limited-store.ts';
import { RestoreGate } from '../backup/restore-gate.ts';
import { type ScheduleOptions, startBackupSchedule } from '../backup/schedule.ts';
import { packBackup } from '../backup/state-items.ts';
import { openStore } from '../backup/system-backup-location.ts';
import { isS3 } from '../backup/system-s3-store.ts';
import type { Timer } from '../base/clock.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { RowLookup } from '../scheduler/state/model/state-row.ts';
import type { ServerSettings } from './settings/read-settings.ts';

interface NodeBackupsOptions extends Pick<ScheduleOptions, 'isLeader' | 'clock' | 'log' | 'metrics'> {
  readonly settings: ServerSettings;
  readonly backend: ServerBackend;
  readonly reader: RowLookup;
  readonly uuid: string;
  /** From this server's identity, because `formerClusters` is absent in states that were recovered before 0.15. */
  readonly formerUuids: readonly string[];
}

export type BackupFindings = Pick<BackupReport, 'ageMs' | 'foreign' | 'readError' | 'failure'>;

const WATCH_MS_MAX = 5 * 60_000;

export class NodeBackups {
  readonly store: TreeStore;
  readonly catalog: BackupCatalog;
  readonly status: () => Promise<BackupStatus>;
  readonly loss: RecentLoss;
  #failure: string | null = null;
  #listed: { readonly listing: BackupListing; readonly nowMs: number } | undefined;
  readonly #options: NodeBackupsOptions;
  readonly #startedMs: number;
  #startedEmpty: boolean;
  #firstJobSeenMs: number | null = null;

  /** Call before the API is up, which lets clients create jobs. */
  constructor(options: NodeBackupsOptions) {
    const { settings, uuid, reader, formerUuids, clock } = options;
    const formerClusters: BackupOwner['formerClusters'] = () => {
      const { formerClusters: recorded, restored } = reader.get(keys.meta) ?? {};
      return (
        recorded ?? formerUuids.map((former) => ({ uuid: former, index: Infinity, untilMs: restored?.untilMs ?? 0 }))
      );
    };
    this.#options = options;
    this.loss = new RecentLoss(options);
    const store = openStore(settings.backupDir);
    this.store = settings.backupContinuous && !isS3(settings.backupDir) ? limitedStore(store) : store;
    this.catalog = new BackupCatalog(this.store, { cluster: settings.cluster, uuid, formerClusters });
    const archive = settings.backupContinuous ? this.store : null;
    this.status = backupStatusReader({
      ...{ ...options, catalog: this.catalog, archive, location: store.place, everyMs: settings.backupEveryMs },
      firstDueMs: () => this.#noteFirstJob(),
    });
    this.#startedMs = clock.now();
    // A server that follows a migrated one has no state until the leader sends it.
    this.#startedEmpty = !this.#hadJobs() && formerUuids.length === 0;
  }

  /** Returns a stop function. Followers watch too, so that they know the files' owners when `doctor` asks. */
  start(reporting: Pick<ScheduleOptions, 'notify' | 'onOutcome' | 'onRemoval'>): () => void {
    const { settings, backend, clock } = this.#options;
    const { cluster, backupEveryMs: everyMs, backupKeep: keep } = settings;
    const endSchedule = startBackupSchedule({
      ...{ ...this.#options, ...reporting, cluster, everyMs, keep, store: this.store, catalog: this.catalog },
      onLoss: (files) => this.loss.record(files),
      onOutcome: (failure) => {
        this.#failure = failure ?? null;
        reporting.onOutcome?.(failure);
      },
      hadJobs: () => this.#hadJobs(),
      take: async () => packBackup(await backend.backup({ isJobsOnly: false, hasOutputs: false })),
    });
    let timer: Timer | undefined;
    let isStopped = false;
    const watch = async (): Promise<void> => {
      this.#noteFirstJob();
      // The schedule and `doctor` report an unreadable location.
      await this.inspect().catch(() => {});
      if (!isStopped) timer = clock.after(Math.min(everyMs / 4, WATCH_MS_MAX), () => void watch());
    };
    void watch();
    return () => {
      isStopped = true;
      timer?.cancel();
      endSchedule();
    };
  }

  /** Lists the location, and logs a problem when it appears. */
  async inspect(): Promise<BackupFindings> {
    const { clock, log, isLeader } = this.#options;
    const listing = await this.catalog.list();
    const nowMs = clock.now();
    // A server that joins an existing cluster starts without jobs too.
    if (this.foreign === undefined && listing.own.length > 0) this.#startedEmpty = false;
    const before = this.foreign;
    this.#listed = { listing, nowMs };
    const { foreign } = this;
    if (foreign?.isProblem === true && foreign.text !== before?.text) log.warn(`${foreign.text}. ${foreign.advice}`);
    const newest = listing.own.find(({ atMs }) => atMs <= nowMs + SKEW_MS_MAX);
    const { readError } = listing.others.find(({ atMs }) => atMs > (newest?.atMs ?? 0)) ?? {};
    return {
      ageMs: newest === undefined ? 'none' : Math.max(0, nowMs - newest.atMs),
      ...(foreign && { foreign }),
      ...(readError !== undefined && { readError }),
      ...(isLeader() && { failure: this.#failure }),
    };
  }

  /** Undefined until the location has been listed. It follows the current state, so a restore ends the alarm at once. */
  get foreign(): ForeignBackups | null | undefined {
    if (this.#listed === undefined) return undefined;
    const { settings, reader } = this.#options;
    const { listing, nowMs } = this.#listed;
    const { restoring, restored, mergedBackupMs = Infinity } = reader.get(keys.meta) ?? {};
    return judgeForeignBackups(listing, {
      ...{ nowMs, everyMs: settings.backupEveryMs, startedMs: this.#startedMs },
      startedEmpty: this.#startedEmpty && mergedBackupMs > this.#startedMs,
      restoredMs: restoring === undefined ? restored?.untilMs : nowMs,
    });
  }

  createRestoreGate(): RestoreGate {
    const { clock, reader, backend } = this.#options;
    return new RestoreGate({
      clock,
      place: this.store.place,
      meta: () => reader.get(keys.meta),
      // Any read through the backend waits until the reader has the applied entries.
      catchUp: () => backend.catchUp().then(() => backend.jobs.get('')),
      findPredecessor: () => this.#findPredecessor(),
    });
  }

  async #findPredecessor(): Promise<readonly string[] | undefined> {
    const { place } = this.store;
    const { own, others } = await this.catalog.list();
    // This server is joining a cluster that has data.
    if (own.length > 0) return undefined;
    const file = others.find(({ head }) => head !== undefined) ?? others[0];
    const [span] = (await readSpans(this.store))
      .filter(
        ({ timeline: { name } }) => name.cluster === this.#options.settings.cluster && name.uuid !== this.#options.uuid,
      )
      .sort((left, right) => right.lastMs - left.lastMs);
    if (span !== undefined && span.lastMs >= (file?.head?.loggedMs ?? 0))
      return [place, '--timeline', span.timeline.id];
    return file && [`${place.replace(/\/$/, '')}/${file.name}`];
  }

  /** Returns when this server first saw that the cluster has had a job, which makes the first backup due. */
  #noteFirstJob(): number | null {
    if (this.#hadJobs()) this.#firstJobSeenMs ??= this.#options.clock.now();
    return this.#firstJobSeenMs;
  }

  #hadJobs(): boolean {
    return (this.#options.reader.get(keys.meta)?.namesIndex ?? 0) > 0;
  }
}
