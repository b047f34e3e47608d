/** Start-up checks of the directories in a node's settings. */
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { resolve, sep } from 'node:path';
import { CodedError, messageOf } from '../base/errors.ts';
import { openError } from '../store/open-error.ts';

/** Throws `settings` unless jobs can start in the directory. */
export function checkJobDirectory(jobDir: string): void {
  try {
    if (jobDir !== '') accessSync(`${jobDir}${sep}`, constants.X_OK);
  } catch (error) {
    throw new CodedError('settings', `job-dir: cannot enter ${jobDir}: ${messageOf(error)}`, { cause: error });
  }
}

/** Whether a node has already started with this data directory. */
export function isUsedDirectory(dataDir: string): boolean {
  return existsSync(resolve(dataDir, 'node.json'));
}

/** Returns a warning if root is about to write to the data directory of another user, such as that of the service. */
export function ownershipWarning(dataDir: string): string | undefined {
  if (dataDir === '' || process.getuid?.() !== 0) return undefined;
  try {
    const { uid } = statSync(dataDir);
    if (uid === 0) return undefined;
    return `running as root in ${resolve(dataDir)}, which belongs to user ${uid}: new files will belong to root. The packaged systemd service takes them back when it starts; otherwise use chown`;
  } catch {
    // Opening the directory creates it, or reports why that fails.
    return undefined;
  }
}

/** Turns a file system error about the data directory into a `CodedError`. Returns any other error unchanged. */
export function asDirectoryError(error: unknown, dataDir: string): unknown {
  const path = error instanceof Error && 'syscall' in error && 'path' in error ? String(error.path) : '';
  const directory = resolve(dataDir);
  const isInside = dataDir !== '' && `${path}${sep}`.startsWith(`${directory}${sep}`);
  return isInside ? openError(`cannot use the data directory ${directory}`, error) : error;
}
