/** A server's use of `backup-dir`: the schedule, the watch for other clusters' backups, and the report for `doctor`. */
import type { BackupReport } from '../api/doctor/node-report.ts';
import type { ServerBackend } from '../api/server-backend.ts';
import type { TreeStore } from '../backup/backup-store.ts';
import { BackupCatalog, type BackupOwner } from '../backup/catalog.ts';
import { type ForeignBackups, judgeForeignBackups } from '../backup/foreign-backups.ts';
import { limitedStore } from '../backup/limited-store.ts';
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
  /** From this server's identity: the only record of a recovery by a version before 0.15.0. */
  readonly formerUuids: readonly string[];
}

export type BackupFindings = Pick<BackupReport, 'ageMs' | 'foreign'>;

const WATCH_MS_MAX = 5 * 60_000;
/** The leader's clock may be slightly ahead. */
const SKEW_MS_MAX = 60_000;

export class NodeBackups {
  readonly store: TreeStore;
  readonly catalog: BackupCatalog;
  /** Undefined until the location has been listed. */
  foreign: ForeignBackups | null | undefined;
  readonly #options: NodeBackupsOptions;
  readonly #startedMs: number;
  #startedEmpty: boolean;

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
    const store = openStore(settings.backupDir);
    this.store = settings.backupContinuous && !isS3(settings.backupDir) ? limitedStore(store) : store;
    this.catalog = new BackupCatalog(this.store, { cluster: settings.cluster, uuid, formerClusters });
    this.#startedMs = clock.now();
    this.#startedEmpty = !this.#hadJobs();
  }

  /** Returns a stop function. Followers watch too, so that they know the files' owners when `doctor` asks. */
  start(reporting: Pick<ScheduleOptions, 'notify' | 'onOutcome'>): () => void {
    const { settings, backend, clock } = this.#options;
    const { cluster, backupEveryMs: everyMs, backupKeep: keep } = settings;
    const endSchedule = startBackupSchedule({
      ...{ ...this.#options, ...reporting, cluster, everyMs, keep, store: this.store, catalog: this.catalog },
      hadJobs: () => this.#hadJobs(),
      take: async () => packBackup(await backend.backup({ isJobsOnly: false, hasOutputs: false })),
    });
    let timer: Timer | undefined;
    let isStopped = false;
    const watch = async (): Promise<void> => {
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
    const { settings, reader, clock, log } = this.#options;
    const listing = await this.catalog.list();
    const nowMs = clock.now();
    // A server that joins an existing cluster starts without jobs too.
    if (this.foreign === undefined && listing.own.length > 0) this.#startedEmpty = false;
    const { restoring, restored } = reader.get(keys.meta) ?? {};
    const foreign = judgeForeignBackups(listing, {
      ...{ nowMs, everyMs: settings.backupEveryMs, startedMs: this.#startedMs, startedEmpty: this.#startedEmpty },
      restoredMs: restoring === undefined ? restored?.untilMs : nowMs,
    });
    if (foreign?.isProblem === true && foreign.text !== this.foreign?.text)
      log.warn(`${foreign.text}. ${foreign.advice}`);
    this.foreign = foreign;
    const newest = listing.own.find(({ atMs }) => atMs <= nowMs + SKEW_MS_MAX);
    return { ageMs: newest === undefined ? 'none' : Math.max(0, nowMs - newest.atMs), ...(foreign && { foreign }) };
  }

  #hadJobs(): boolean {
    return (this.#options.reader.get(keys.meta)?.namesIndex ?? 0) > 0;
  }
}
