/**
 * Scheduled backups, taken by the leader. File names record when each was taken, so a new leader continues the schedule
 * if all servers use the same destination.
 *
 *   every few seconds: leader? ─► a backup is due, and none is running ─► take it ─► verify it ─► remove old ones
 *                        └─► metrics
 */

import type { Clock, Timer } from '../base/clock.ts';
import { messageOf } from '../base/errors.ts';
import { JumpGuard } from '../base/jump-guard.ts';
import type { Log, SeriesSets } from '../base/telemetry.ts';
import { type BackupStore, backupName, NameTakenError } from './backup-store.ts';
import { type BackupCatalog, isFull, type StoredBackup, scheduledAmong } from './catalog.ts';
import { DeletionCheck } from './deletions.ts';
import { type BackupProblem, rereadPauseMs, verifyStored } from './verify-stored.ts';

export interface ScheduleOptions {
  readonly cluster: string;
  /** The interval between backups. It is aligned to the Unix epoch, so 24 hours means every midnight UTC. */
  readonly everyMs: number;
  readonly keep: number;
  readonly store: BackupStore;
  readonly catalog: BackupCatalog;
  readonly take: () => Promise<AsyncIterable<Uint8Array>>;
  readonly isLeader: () => boolean;
  /** Whether the cluster ever had jobs. A new cluster awaiting a restore has nothing to back up. */
  readonly hadJobs: () => boolean;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: SeriesSets;
  /** Called once per series of consecutive failures. */
  readonly notify: (text: string) => void;
  /** Gets the failure of each attempt, null if the newest backup is good, and undefined while that is not known here. */
  readonly onOutcome?: (failure: string | null | undefined) => void;
  /** Gets the reason why old backups could not be removed, or null once they are. */
  readonly onRemoval?: (failure: string | null) => void;
  /** Gets a description of the backups that something else has deleted. */
  readonly onLoss?: (files: string) => void;
}

/** A backup that is later than this is overdue. The alert `CarillonBackupLate` has the same threshold. */
export const BACKUP_LATE_MS_MAX = 3_600_000;

const POLL_MS = 5_000;
const DELETION_CHECK_MS = 60_000;
/** A script that moves each backup elsewhere must not cause a backup at every check. */
const REPLACEMENTS_MAX = 2;
const RETRY_MS = 5 * 60_000;
/** The timeout for a whole backup. While its snapshot is open, the disk keeps the old version of every changed row. */
const BACKUP_TIMEOUT_MS = 6 * 3_600_000;
/** A new leader reads at most this many backups to find one that passes verification. */
const SEARCHED_MAX = 3;
/** Another cluster can choose the same file name. That is a failure only after this many attempts in a row. */
const COLLISIONS_MAX = 3;

/** When the backup after the one taken at `atMs` is due. */
export function dueAfter(atMs: number, everyMs: number): number {
  return (Math.floor(atMs / everyMs) + 1) * everyMs;
}

/** Starts the schedule. Returns a function that stops it and aborts any running backup. */
export function startBackupSchedule(options: ScheduleOptions): () => void {
  const ending = new AbortController();
  const schedule = new BackupSchedule(options, ending.signal);
  const { clock } = options;
  const later = (): Timer =>
    clock.after(
      POLL_MS,
      () => {
        timer = later();
        void schedule.poll();
      },
      POLL_MS / 10,
    );
  let timer = later();
  return () => {
    ending.abort();
    timer.cancel();
  };
}

export class BackupSchedule {
  readonly #options: ScheduleOptions;
  readonly #signal: AbortSignal;
  readonly #jumpGuard: JumpGuard;
  /** The newest backup that this leader has verified. A file alone proves nothing: its verification may have failed. */
  #newest: StoredBackup | undefined;
  /** When the next missing backup is or was due; null if not computed. */
  #dueMs: number | null = null;
  #retryAtMs = 0;
  #removalRetryAtMs = Infinity;
  readonly #deletions = new DeletionCheck();
  #listedMs = 0;
  /** When a backup was last verified, in monotonic time. */
  #verifiedMs = 0;
  /** How many new backups have disappeared since one lasted until the next was due. */
  #lostInRow = 0;
  #collisions = 0;
  #hasNotified = false;
  #isWorking = false;

  constructor(options: ScheduleOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
    this.#jumpGuard = new JumpGuard(options.clock);
  }

  /** Takes a backup if one is due, and resolves when it is done. Never rejects. */
  async poll(): Promise<void> {
    const { isLeader, hadJobs, clock } = this.#options;
    const isJumpPending = this.#jumpGuard.pendingMs(clock.now()) > 0;
    const wasClockAhead = Math.max(this.#newest?.atMs ?? 0, this.#retryAtMs - RETRY_MS) > clock.now();
    if (!isLeader() || !hadJobs() || wasClockAhead) {
      this.#newest = undefined;
      this.#dueMs = null;
      this.#retryAtMs = 0;
      this.#deletions.expected = [];
      this.#options.onOutcome?.(undefined);
    } else if (isJumpPending) {
      // A backup would be dated in the future, and displace a real one. The metrics keep their last values.
      return;
    } else if (this.#isDue() && !this.#isWorking && clock.now() >= this.#retryAtMs) {
      await this.#attempt().catch((error: unknown) => this.#fail(error));
    } else if (!this.#isDue() && !this.#isWorking && clock.now() >= this.#removalRetryAtMs) {
      await this.#removeOld();
    } else if (!this.#isDue() && !this.#isWorking && clock.monotonic() >= this.#listedMs + DELETION_CHECK_MS) {
      await this.#checkStored();
    }
    this.#publishMetrics();
  }

  /** Never rejects. It does not delay the next attempt, which reports a store that fails or hangs. */
  async #checkStored(): Promise<void> {
    this.#listedMs = Infinity;
    await this.#list()
      .then(() => this.#rereadNewest())
      .catch(() => {});
    this.#listedMs = this.#options.clock.monotonic();
  }

  /** Finds damage that leaves the size unchanged. */
  async #rereadNewest(): Promise<void> {
    const newest = this.#newest;
    if (newest === undefined || this.#options.clock.monotonic() < this.#verifiedMs + rereadPauseMs(newest.bytes))
      return;
    const problem = await this.#readBack(newest, this.#signal);
    // The next poll verifies it again, and reports and replaces it.
    if (problem !== undefined && this.#newest === newest) [this.#newest, this.#dueMs] = [undefined, null];
  }

  async #readBack({ name }: StoredBackup, signal: AbortSignal): Promise<BackupProblem | undefined> {
    const problem = await verifyStored(this.#options, name, signal);
    this.#verifiedMs = this.#options.clock.monotonic();
    return problem;
  }

  #isDue(): boolean {
    const { clock, everyMs } = this.#options;
    const { atMs = null } = this.#newest ?? {};
    this.#dueMs = atMs === null ? (this.#dueMs ?? clock.now()) : dueAfter(atMs, everyMs);
    return clock.now() >= this.#dueMs;
  }

  /** Attempts never overlap, even after a timeout: a stalled file system would block one thread per attempt. */
  async #attempt(): Promise<void> {
    const slow = new AbortController();
    const timer = this.#options.clock.after(BACKUP_TIMEOUT_MS, () =>
      slow.abort(new Error(`it timed out after ${BACKUP_TIMEOUT_MS / 3_600_000} hours`)),
    );
    const isLate = new Promise<never>((_resolve, reject) => {
      slow.signal.addEventListener('abort', () => reject(slow.signal.reason));
    });
    this.#isWorking = true;
    const work = this.#work(AbortSignal.any([this.#signal, slow.signal])).finally(() => {
      this.#isWorking = false;
      timer.cancel();
    });
    await Promise.race([work, isLate]);
    this.#options.onOutcome?.(null);
  }

  async #work(signal: AbortSignal): Promise<void> {
    const { store, clock, everyMs, isLeader, log } = this.#options;
    // Another leader may have taken a backup meanwhile.
    const backups = (await this.#list()).filter(isFull);
    this.#newest =
      backups.find(({ name }) => name === this.#newest?.name) ?? (await this.#findVerified(backups, signal));
    this.#expect(backups);
    // A verification can outlast the leadership, and the new leader takes the same backup.
    if (!isLeader() || !this.#isDue()) return;
    const nowMs = clock.now();
    // This interval's unverified backup is verified again, so that retries do not fill the store.
    const backup = backups.find(({ atMs }) => atMs >= nowMs - (nowMs % everyMs)) ?? (await this.#take(nowMs, signal));
    await this.#verify(backup, signal);
    const { name, bytes } = backup;
    const stored = await this.#list();
    // A store without conditional writes lets another cluster replace the file.
    if (!stored.some((own) => own.name === name)) throw new NameTakenError(name);
    this.#collisions = 0;
    this.#newest = backup;
    this.#expect(stored);
    this.#dueMs = null;
    this.#hasNotified = false;
    log.info(`backup ${name} is in ${store.place}`, { bytes, ms: clock.now() - nowMs });
    await this.#removeOld(stored);
  }

  /** Omits the backups that this schedule may delete: unverified and old ones. */
  #expect(backups: readonly StoredBackup[]): void {
    const { keep, everyMs, isLeader } = this.#options;
    const { atMs: verifiedMs = 0 } = this.#newest ?? {};
    if (isLeader())
      this.#deletions.expected = scheduledAmong(backups, everyMs)
        .slice(0, keep)
        .filter(({ atMs }) => atMs <= verifiedMs);
  }

  async #findVerified(backups: readonly StoredBackup[], signal: AbortSignal): Promise<StoredBackup | undefined> {
    // After a failure, the retry verifies its own backup, and goes on to report it and remove old ones.
    if (this.#retryAtMs > 0) return undefined;
    for (const backup of backups.slice(0, SEARCHED_MAX))
      if ((await this.#readBack(backup, signal)) === undefined) return backup;
    return undefined;
  }

  #fail(error: unknown): void {
    if (this.#signal.aborted) return;
    if (error instanceof NameTakenError) {
      this.#collisions += 1;
      if (this.#collisions < COLLISIONS_MAX) return;
    }
    const { store, cluster, clock, log, notify } = this.#options;
    this.#retryAtMs = clock.now() + RETRY_MS;
    const text = `The backup of cluster ${cluster} to ${store.place} failed: ${messageOf(error)}`;
    log.error(`${text}; the next try ${this.#isWorking ? 'comes once this one has ended' : 'is in 5 minutes'}`);
    this.#options.onOutcome?.(`the backup to ${store.place} failed: ${messageOf(error)}`);
    if (!this.#hasNotified) notify(text);
    this.#hasNotified = true;
  }

  async #take(atMs: number, signal: AbortSignal): Promise<StoredBackup> {
    const { cluster, store, catalog, take } = this.#options;
    const name = backupName(cluster, atMs);
    const bytes = await store.put(name, await take(), signal, { isExclusive: true });
    catalog.noteWritten(name);
    return { name, atMs, bytes };
  }

  async #verify(backup: StoredBackup, signal: AbortSignal): Promise<void> {
    const { store, log } = this.#options;
    const { name } = backup;
    const problem = await this.#readBack(backup, signal);
    if (problem?.isDamaged === true)
      await store.remove(name).catch((error: unknown) => log.warn(`${name} could not be removed: ${messageOf(error)}`));
    if (problem !== undefined)
      throw new Error(`${name} did not pass verification, so older backups are kept: ${problem.message}`);
  }

  /** Never rejects. */
  async #removeOld(listed?: readonly StoredBackup[]): Promise<void> {
    const { keep, everyMs, store, clock, log, onRemoval } = this.#options;
    this.#removalRetryAtMs = Infinity;
    try {
      const backups = listed ?? (await this.#list());
      const verified = backups.findIndex(({ name }) => name === this.#newest?.name);
      if (verified < 0) throw new Error('the newest verified backup is not listed');
      const oldestKeptMs = scheduledAmong(backups, everyMs)[keep - 1]?.atMs ?? 0;
      for (const { name, atMs } of backups.slice(verified + 1)) if (atMs < oldestKeptMs) await store.remove(name);
      onRemoval?.(null);
    } catch (error) {
      const failure = `old backups in ${store.place} could not be removed: ${messageOf(error)}`;
      this.#removalRetryAtMs = clock.now() + RETRY_MS;
      log.warn(failure);
      onRemoval?.(failure);
    }
  }

  /** Lists this cluster's backups, newest first, and reports missing ones. Ignores those dated in the future by a skewed clock. */
  async #list(): Promise<readonly StoredBackup[]> {
    const { catalog, clock, onLoss } = this.#options;
    const listing = await catalog.list();
    const loss = this.#deletions.findLoss(listing, clock.now());
    const hasNewest = listing.own.some(({ name }) => name === this.#newest?.name);
    if (hasNewest && this.#isDue()) this.#lostInRow = 0;
    if (loss !== undefined && hasNewest) onLoss?.(loss);
    else if (loss !== undefined) this.#onNewestLost(loss);
    const listed = [...listing.own, ...listing.others].find(({ name }) => name === this.#newest?.name);
    // The file has changed since its verification, so the next poll verifies it again.
    if (listed !== undefined && listed.bytes !== this.#newest?.bytes) [this.#newest, this.#dueMs] = [undefined, null];
    return listing.own.filter(({ atMs }) => atMs <= clock.now());
  }

  #onNewestLost(loss: string): void {
    const { onLoss } = this.#options;
    this.#lostInRow += 1;
    if (this.#lostInRow <= REPLACEMENTS_MAX) {
      onLoss?.(loss);
      // The next poll finds the newest remaining backup, and takes another if that one is too old.
      [this.#newest, this.#dueMs] = [undefined, null];
    } else if (this.#lostInRow === REPLACEMENTS_MAX + 1)
      onLoss?.(`${loss}. New backups keep disappearing, so they are no longer replaced or reported`);
  }

  /** Only the leader exports these metrics, so that each series appears once. */
  #publishMetrics(): void {
    const { metrics, clock, isLeader } = this.#options;
    const nowMs = clock.now();
    const show = (name: string, value: number | undefined): void =>
      metrics.replace(name, value === undefined || !isLeader() ? [] : [{ labels: {}, value }]);
    const { atMs = null, bytes } = this.#newest ?? {};
    show('carillon_backup_age_seconds', atMs === null ? undefined : (nowMs - atMs) / 1_000);
    show('carillon_backup_bytes', atMs === null ? undefined : bytes);
    show('carillon_backup_late_seconds', Math.max(0, nowMs - (this.#dueMs ?? nowMs)) / 1_000);
  }
}
