/** Reads LevelDB's list of table files, and decides from it whether a compaction is worthwhile and what space it needs. */

export interface TableFile {
  readonly level: number;
  readonly bytes: number;
  /** Its first and last key, which may have been deleted since. */
  readonly first: string;
  readonly last: string;
}

const MIB = 2 ** 20;
/** A compaction ends each file after the row that takes it to 2 MiB. */
const MERGED_BYTES_MAX = 4 * MIB;
/** Below level 0, a compaction merges one file with about ten of the next level. */
const MERGE_BYTES_MAX = 32 * MIB;
export const GARBAGE_BYTES_MIN = MIB;

/** Parses the property `leveldb.sstables`. Within each level but 0, files are in key order. */
export function parseTableFiles(text: string): TableFile[] {
  return text
    .split(/^--- level \d+ ---$/m)
    .slice(1)
    .flatMap((lines, level) =>
      [...lines.matchAll(/^ \d+:(\d+)\['(.*)' @ \d+ : \d \.\. '(.*)' @ \d+ : \d\]$/gm)].map(
        ([, bytes, first = '', last = '']) => ({ level, bytes: Number(bytes), first, last }),
      ),
    );
}

export function bytesOf(files: readonly TableFile[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Whether the file is a flushed write buffer. It spans all kinds of rows, so its outer keys are no sample of them. */
export function isUnmerged({ level, bytes }: TableFile): boolean {
  return level === 0 || bytes > MERGED_BYTES_MAX;
}

/** The garbage that may stay. A busy store tolerates much more, because its writes drive LevelDB's own compactions. */
export function toleratedBytes(sizeBytes: number, freeBytes: number, isBusy: boolean): number {
  const bytes = isBusy
    ? Math.min(Math.max(256 * MIB, sizeBytes / 2), freeBytes / 2)
    : Math.min(Math.max(8 * MIB, sizeBytes / 10), freeBytes / 20);
  return Math.max(GARBAGE_BYTES_MIN, bytes);
}

/** Estimates the most that compacting one key writes before it deletes its input files, if all their rows are live. */
export function stepBytes(files: readonly TableFile[]): number {
  const topBytes = bytesOf(files.filter((file) => file.level === 1 || isUnmerged(file)));
  return Math.min(bytesOf(files), Math.max(topBytes, MERGE_BYTES_MAX));
}

/**
 * The keys with versions in two neighbouring files, which the snapshots of earlier releases left behind. LevelDB 1.20 may
 * compact the file with the newer version alone, and the older one then reappears.
 */
export function splitKeys(files: readonly TableFile[]): string[] {
  return files
    .filter(({ level, last }, at) => level > 0 && files[at + 1]?.level === level && files[at + 1]?.first === last)
    .map(({ last }) => last);
}
