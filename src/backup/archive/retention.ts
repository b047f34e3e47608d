/** Removes the part of the archive that precedes the oldest scheduled backup. */
import type { Clock } from '../../base/clock.ts';
import type { TreeStore } from '../backup-store.ts';
import { type BackupListing, scheduledAmong } from '../catalog.ts';
import type { BaseChecks } from './base-checks.ts';
import { readSpan } from './span.ts';
import { type ArchiveFile, type Base, listTimelines, type Timeline } from './timeline.ts';

export interface RetentionOptions {
  readonly store: TreeStore;
  /** The number of scheduled backups to keep. */
  readonly keep: number;
  /** The interval between scheduled backups. */
  readonly everyMs: number;
  /** Shortens the retention; null if only the scheduled backups limit it. */
  readonly keepMs: number | null;
  /** The clusters from which this one was recovered. */
  readonly formerUuids: () => readonly string[];
  readonly clock: Clock;
}

interface Contents {
  readonly timeline: Timeline;
  readonly bases: readonly Base[];
  readonly checks: BaseChecks;
  readonly scheduled: BackupListing;
  /** Called before the log up to this index is removed. */
  readonly onFloor: (index: number) => void;
}

export async function applyRetention(
  { store, keep, everyMs, keepMs, formerUuids, clock }: RetentionOptions,
  { timeline, bases, checks, scheduled, onFloor }: Contents,
  signal: AbortSignal,
): Promise<void> {
  const lineage = [timeline.name.uuid, ...formerUuids()];
  // A backup that cannot be read may be this cluster's. It is never deleted, so it counts only until it would have been.
  const unreadable = scheduled.others.filter(({ head }) => head === undefined);
  const all = [...scheduled.own, ...unreadable].sort((left, right) => right.atMs - left.atMs);
  const times = [...scheduled.own, ...all.slice(0, keep)].map(({ head, atMs }) => head?.loggedMs ?? atMs);
  const oldestMs = times.length === 0 ? 0 : Math.min(...times);
  // If scheduled backups are missing, the archive's own base backups still cover their period.
  const missing = Math.max(0, keep - scheduledAmong(all, everyMs).length);
  const coveredMs = Math.max(oldestMs - missing * everyMs, bases[0]?.loggedMs ?? 0);
  const fromMs = Math.max(Math.min(oldestMs, coveredMs), clock.now() - (keepMs ?? Infinity));
  const floor = await checks.lastIntact(bases.filter(({ loggedMs }) => loggedMs <= fromMs));
  if (floor === undefined) return;
  onFloor(floor.index);
  await removeBefore(timeline, bases, floor.index, signal);
  for (const former of await listTimelines(store)) {
    if (former.id === timeline.id || !lineage.includes(former.name.uuid)) continue;
    // A predecessor that is still running has scheduled backups of its own.
    const formerBases = await former.bases([...scheduled.own, ...scheduled.others]);
    if (formerBases.some(({ isScheduled }) => isScheduled)) continue;
    const { lastMs = 0 } = (await readSpan(former, [])) ?? {};
    // After a clock reset, the former timeline ends in the future.
    if (lastMs >= fromMs && lastMs <= clock.now() + SKEW_MS_MAX) continue;
    await removeBefore(former, formerBases, Infinity, signal);
    for (const folder of [former.baseStore, former.logStore, former.store]) await folder.removeFolder();
  }
}

const SKEW_MS_MAX = 60_000;
/** A few undeletable files do not keep the others. After this many, the removal waits for the next review. */
const FAILURES_MAX = 10;

/** Removes what a replay from the base backup at `index` does not need. */
async function removeBefore(
  timeline: Timeline,
  bases: readonly Base[],
  index: number,
  signal: AbortSignal,
): Promise<void> {
  const failures: unknown[] = [];
  const remove = ({ store, name }: ArchiveFile): Promise<void> =>
    store.remove(name).catch((error: unknown) => {
      if (failures.push(error) === FAILURES_MAX) throw failures[0];
    });
  for (const base of bases) if (!base.isScheduled && base.index < index) await remove(base);
  const folders = await timeline.folders();
  for (const folder of folders.filter((first) => first <= index)) {
    for (const file of await timeline.segments(folder)) {
      signal.throwIfAborted();
      if (file.last <= index) await remove(file);
    }
    // An upload may be about to use the newest folder.
    if (folder !== folders.at(-1) || index === Infinity) await timeline.folder(folder).removeFolder();
  }
  if (failures.length > 0) throw failures[0];
}
