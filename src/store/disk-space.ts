/** Decides whether free disk space is a shortage, which means that it is below the configured minimum. */

export interface DiskSpace {
  readonly freeBytes: number;
  /** The disk's total size, if known. */
  readonly sizeBytes?: number;
  /** Free inodes; absent if the file system does not count them. */
  readonly freeFiles?: number;
}

export interface Shortage extends DiskSpace {
  /** The free bytes or, if inodes will run out first, the free inodes converted to bytes. */
  readonly freeBytes: number;
  /** True if free space is below half the minimum. No new work starts then, because its results might not fit. */
  readonly isScarce: boolean;
}

/** A shortage ends only 25% above its threshold, because the log and LevelDB use and free space in large steps. */
export const HYSTERESIS_FACTOR = 1.25;

/** Converts free inodes to bytes: 1,024 inodes count as 100 MiB. */
const FILE_BYTES = 100 * 1024;

/** Returns null if there is enough space. `last` is the previous result; a `minFreeBytes` of 0 disables the check. */
export function shortageOf(space: DiskSpace, minFreeBytes: number, last: Shortage | null): Shortage | null {
  const { freeFiles = Number.POSITIVE_INFINITY } = space;
  const freeBytes = Math.min(space.freeBytes, freeFiles * FILE_BYTES);
  if (!isBelow(freeBytes, minFreeBytes, last !== null)) return null;
  const isScarce = isBelow(freeBytes, minFreeBytes / 2, last?.isScarce === true);
  return freeBytes < space.freeBytes ? { freeBytes, freeFiles, isScarce } : { freeBytes, isScarce };
}

function isBelow(freeBytes: number, thresholdBytes: number, wasBelow: boolean): boolean {
  return freeBytes < (wasBelow ? HYSTERESIS_FACTOR : 1) * thresholdBytes;
}

export function formatFreeSpace({ freeBytes, freeFiles }: DiskSpace): string {
  return freeFiles === undefined ? `${Math.floor(freeBytes / 2 ** 20)} MiB` : `${freeFiles} files (inodes)`;
}
