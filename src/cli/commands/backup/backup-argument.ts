/** Opens the argument of any command that reads a backup: a file, or a `backup-dir` with a continuous backup. */
import { stat } from 'node:fs/promises';
import { extname, isAbsolute } from 'node:path';
import type { Command } from 'commander';
import { listTimelines } from '../../../backup/archive/timeline.ts';
import { openStore } from '../../../backup/system-backup-location.ts';
import { isS3 } from '../../../backup/system-s3-store.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import type { Session } from '../common/session.ts';
import type { ArchiveRequest, BackupArgument } from './replay-archive.ts';

export type ArchiveFlags = Pick<ArchiveRequest, 'asOf' | 'timeline'>;

export function addArchiveOptions(command: Command): Command {
  return command
    .option(
      '--as-of <time>',
      'read a continuous backup as of a time, such as 2026-12-24T18:00:00Z or 10m (ago), or as of entry:INDEX (default: the latest entry)',
    )
    .option('--timeline <id>', 'the timeline of a continuous backup, if there are several: its ID or cluster name');
}

export async function openBackupArgument(
  argument: string,
  request: ArchiveRequest,
  reporter: Pick<Session, 'note' | 'warn'>,
): Promise<BackupArgument> {
  if (!(await isArchive(argument, request))) return { file: argument, isReplayed: false, reachesDeletion: false };
  // Only a replay loads LevelDB and the state machine.
  return (await import('./replay-archive.ts')).replayArchive(openStore(argument), request, reporter);
}

/** Throws if it cannot be read, or if the flags require a continuous backup and it is none. */
export async function isArchive(argument: string, { asOf, timeline }: ArchiveFlags): Promise<boolean> {
  const needsArchive = asOf !== undefined || timeline !== undefined;
  const unreadable = (cause: unknown): CodedError =>
    new CodedError(
      'invalid',
      `${argument} cannot be read (${messageOf(cause)}): run this command where the servers' backup-dir is mounted, and as their user, for example with sudo -u carillon`,
      { cause },
    );
  const isLocal = argument !== '-' && !isS3(argument);
  const isDirectory =
    isLocal &&
    (await stat(argument).then(
      (found) => found.isDirectory(),
      // The reader of a file reports its own errors.
      (error: unknown) =>
        isAbsolute(argument) && extname(argument) === '' ? Promise.reject(unreadable(error)) : false,
    ));
  if (isDirectory || (isS3(argument) && !argument.endsWith('.gz'))) {
    const list = async (): Promise<readonly unknown[]> => listTimelines(openStore(argument));
    const timelines = await list().catch((error: unknown) => {
      if (isDirectory) throw unreadable(error);
      // Credentials for a single object may not allow listing.
      return needsArchive ? Promise.reject(error) : [];
    });
    if (timelines.length > 0) return true;
  }
  if (needsArchive)
    throw new CodedError(
      'invalid',
      `${argument} has no continuous backup: --as-of and --timeline require the --backup-dir of servers with --backup-continuous`,
    );
  return false;
}
