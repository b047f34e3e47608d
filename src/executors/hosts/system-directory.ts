/**
 * Jobs run in the directory where the node was started. A deployment may delete and recreate it, and a process left in
 * the deleted directory cannot start threads or programs that call `getcwd`.
 */
import { type Stats, statSync } from 'node:fs';
import { tmpdir } from 'node:os';

const STARTED_IN = process.cwd();
const CHECK_MS = 1_000;
let checkedAtMs = Number.NEGATIVE_INFINITY;

/** For hosts that run threads. Cheap to call often: it checks at most once a second. */
export function leaveDeletedDirectory(): void {
  const nowMs = performance.now();
  if (nowMs - checkedAtMs < CHECK_MS) return;
  checkedAtMs = nowMs;
  const directory = replacementDirectory();
  if (directory !== null) process.chdir(directory);
}

/**
 * Returns the directory to use instead of the current one, or null if the current one is fine. Falls back to the
 * temporary directory while the original path does not exist.
 */
export function replacementDirectory(): string | null {
  const there = directoryAt(STARTED_IN);
  const here = directoryAt('.');
  if (there !== undefined && there.ino === here?.ino && there.dev === here.dev) return null;
  if (there !== undefined) return STARTED_IN;
  return directoryAt(tmpdir()) === undefined ? '/' : tmpdir();
}

function directoryAt(path: string): Stats | undefined {
  try {
    const stats = statSync(path);
    return stats.isDirectory() ? stats : undefined;
  } catch {
    return undefined;
  }
}
