/** Reports the newest backup, the next one, and the archive's periods. Listing a store is slow, so requests share and reuse a listing. */
import { readCoverage } from '../../backup/archive/periods.ts';
import { readSpan } from '../../backup/archive/span.ts';
import { listTimelines } from '../../backup/archive/timeline.ts';
import type { TreeStore } from '../../backup/backup-store.ts';
import type { BackupCatalog, StoredBackup } from '../../backup/catalog.ts';
import { BACKUP_LATE_MS_MAX, dueAfter } from '../../backup/schedule.ts';
import type { Clock } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { BackupStatus } from './schemas.ts';

interface StatusSource {
  readonly catalog: Pick<BackupCatalog, 'list'>;
  /** Null without `backup-continuous`. */
  readonly archive: TreeStore | null;
  readonly location: string;
  readonly everyMs: number;
  /** When the cluster's first backup became due, or null while it has had no job. */
  readonly firstDueMs: () => number | null;
  readonly uuid: string;
  readonly clock: Clock;
  readonly log: Pick<Log, 'warn'>;
}

/** After this time, requests get the previous result while the listing continues. */
const WAIT_MS = 3_000;
/** A result is reused for this multiple of the time that it took, within the bounds below. */
const REUSE_FACTOR = 20;
const REUSE_MS_MIN = 5_000;
const REUSE_MS_MAX = 600_000;
/** The leader's clock may be slightly ahead. */
export const SKEW_MS_MAX = 60_000;

export function backupStatusReader(source: StatusSource): () => Promise<BackupStatus> {
  const { clock } = source;
  const settings = { location: source.location, every_ms: source.everyMs, continuous: source.archive !== null };
  let status: BackupStatus = { state: 'pending' };
  let nextListingMs = -Infinity;
  let waiting = Promise.resolve();
  const refresh = async (stopWaiting: () => void): Promise<void> => {
    const startedMs = clock.monotonic();
    const timer = clock.after(WAIT_MS, stopWaiting);
    nextListingMs = Infinity;
    status = await readStatus(source);
    const reuseMs = (clock.monotonic() - startedMs) * REUSE_FACTOR;
    nextListingMs = clock.monotonic() + Math.min(Math.max(reuseMs, REUSE_MS_MIN), REUSE_MS_MAX);
    timer.cancel();
    stopWaiting();
  };
  return async () => {
    if (clock.monotonic() >= nextListingMs) waiting = new Promise((resolve) => void refresh(resolve));
    await waiting;
    return { ...status, ...settings };
  };
}

async function readStatus(source: StatusSource): Promise<BackupStatus> {
  const { catalog, archive, everyMs, uuid, clock, log } = source;
  const checkedMs = clock.now();
  const checked = { checked_at: writeInstant(checkedMs) };
  try {
    const { own } = await catalog.list();
    // Like the schedule, this ignores backups that a wrong clock has dated in the future.
    const newest = own.find(({ atMs }) => atMs <= clock.now() + SKEW_MS_MAX);
    const dueMs = newest === undefined ? source.firstDueMs() : dueAfter(newest.atMs, everyMs);
    return {
      state: 'ok',
      ...checked,
      last_backup_at: newest === undefined ? null : writeInstant(newest.atMs),
      next_backup_at: dueMs === null ? null : writeInstant(dueMs),
      overdue: dueMs !== null && checkedMs - dueMs > BACKUP_LATE_MS_MAX,
      ...(archive && { archive: await readPeriods(archive, uuid, own) }),
    };
  } catch (error) {
    log.warn(`backup-dir cannot be read: ${messageOf(error)}`);
    return { state: 'unreadable', ...checked };
  }
}

async function readPeriods(
  store: TreeStore,
  uuid: string,
  scheduled: readonly StoredBackup[],
): Promise<NonNullable<BackupStatus['archive']>> {
  const timeline = (await listTimelines(store)).findLast(({ name }) => name.uuid === uuid);
  const span = timeline && (await readSpan(timeline, scheduled));
  if (span === undefined) return [];
  const { periods } = await readCoverage(span, { files: 0, bytes: 0 });
  return periods.map(({ firstMs, lastMs }) => ({ from: writeInstant(firstMs), to: writeInstant(lastMs) }));
}
