/**
 * The directories that keep report files private, whatever a job's umask. They belong to the node's user, so no job of
 * another user can replace them. Such jobs get one per primary group, in which they can create files but not list them.
 */
import { randomUUID } from 'node:crypto';
import { chmodSync, chownSync, lstatSync, mkdirSync, rmdirSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { asUser } from '../../base/process/system-job-users.ts';

const GROUP_MODE = 0o1730;
/** Root's jobs may switch to any user, as with `runuser`. Only the random name protects their reports. */
const ROOT_MODE = 0o1733;
/** Cleaners of the temporary directory remove what has not changed for days. */
const TOUCH_MS = 3_600_000;
const paths = new Map<number | undefined, string>();

/**
 * Returns the directory for jobs with this group, or for those of the node's own user, and recreates it if it was
 * removed. If that fails, the job still runs: most jobs never report.
 */
export function ensureReportDirectory(gid: number | undefined): string {
  const known = paths.get(gid);
  if (known !== undefined && prepare(known, gid)) return known;
  if (paths.size === 0) process.once('exit', () => paths.forEach(removeIfEmpty));
  const path = join(tmpdir(), `carillon-reports-${randomUUID()}`);
  paths.set(gid, path);
  prepare(path, gid);
  return path;
}

/** Returns false if the directory cannot be created, or if another user has taken its name. */
function prepare(path: string, gid: number | undefined): boolean {
  try {
    const uid = process.getuid?.() ?? 0;
    const stat = lstatSync(path, { throwIfNoEntry: false });
    if (stat !== undefined) {
      if (!stat.isDirectory() || stat.uid !== uid) return false;
      if (Date.now() - stat.mtimeMs > TOUCH_MS) utimesSync(path, new Date(), new Date());
      return true;
    }
    mkdirSync(path, 0o700);
    if (gid === undefined) {
      if (uid === 0) chmodSync(path, ROOT_MODE);
      return true;
    }
    // Without CAP_CHOWN, only a member of the group can give it a file.
    asUser({ uid, gid, groups: [gid] }, () => chownSync(path, uid, gid));
    chmodSync(path, GROUP_MODE);
    return true;
  } catch {
    return false;
  }
}

/** Not recursive, because a job could redirect that with a symbolic link. */
function removeIfEmpty(path: string): void {
  try {
    rmdirSync(path);
  } catch {
    // It is gone, or a job has left a file there.
  }
}
