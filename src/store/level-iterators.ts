/**
 * Opens LevelDB iterators that hold no LevelDB snapshot. Read only through these or `getSync`: every other read of
 * classic-level, such as `iterator` or `getMany`, holds an implicit snapshot until it ends.
 *
 * During a snapshot, compactions keep two versions of a row, sometimes in neighbouring files. LevelDB 1.20 can move the newer
 * one to a deeper level alone, and reads then return the older one. An iterator needs no snapshot: it keeps the files that it
 * was opened on.
 */
import type { ClassicLevel, Iterator, IteratorOptions } from 'classic-level';

export type Level = ClassicLevel<string, Uint8Array>;
export type LevelIterator = Iterator<Level, string, Uint8Array>;
type Options = IteratorOptions<string, Uint8Array>;

/** All iterators that `use` opens before it returns see the same moment. */
export function openIterators<Result>(
  level: Level,
  use: (open: (options: Options) => LevelIterator) => Result,
): Result {
  // The iterators only copy its sequence number, but would refuse to read once `ref` reports that it is closed.
  const snapshot = Object.assign(level.snapshot(), { ref() {}, unref() {} });
  try {
    return use((options) => level.iterator({ ...options, snapshot }));
  } finally {
    void snapshot.close();
  }
}

export function openIterator(level: Level, options: Options): LevelIterator {
  return openIterators(level, (open) => open(options));
}
