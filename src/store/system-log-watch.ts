/**
 * Notices that a running server's Raft log has been deleted or moved. Writes to its open files would still succeed, so the
 * server would keep acknowledging entries that its next start cannot find.
 */
import { type FileHandle, open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock, Timer } from '../base/clock.ts';
import { CodedError } from '../base/errors.ts';
import { RESTORE_REMEDY } from './damage.ts';
import { codeOf } from './open-error.ts';
import { segmentNumbers } from './system-segment.ts';

const POLL_MS = 2_000;

/** Starts polling, and returns a function that stops it. */
export function watchLog(directory: string, clock: Clock, onLost: (error: CodedError) => void): () => Promise<void> {
  const path = join(directory, 'log.journal');
  /** Kept open, so that the file system neither reuses nor changes its inode number. */
  let folder: FileHandle | undefined;
  let timer: Timer | undefined;
  const isLost = async (): Promise<boolean> => {
    folder ??= await open(path, 'r');
    const [own, found, segments] = await Promise.all([folder.stat(), stat(path), segmentNumbers(path)]);
    return own.dev !== found.dev || own.ino !== found.ino || segments.length === 0;
  };
  const poll = async (): Promise<void> => {
    // Other errors prove no loss. A failing disk stops the node on its next write.
    if (await isLost().catch((error: unknown) => codeOf(error) === 'ENOENT')) return onLost(lostError(path));
    timer = clock.after(POLL_MS, () => (polling = poll()), POLL_MS / 10);
  };
  let polling = poll();
  return async () => {
    await polling;
    timer?.cancel();
    await folder?.close();
  };
}

/** Not `storage-failed`, after which a supervisor would restart a single server as a new, empty cluster. */
function lostError(path: string): CodedError {
  return new CodedError(
    'directory-unusable',
    `${path} was deleted or moved while this server was running. If it was moved, move it back. Otherwise start this ` +
      `server with an empty directory, and run carillon cluster replace. If it is the only server, ${RESTORE_REMEDY}`,
  );
}
