/** Opens the argument of any command that reads a backup: a file, or a `backup-dir` with a continuous backup. */
import { existsSync, statSync } from 'node:fs';
import type { Command } from 'commander';
import { listTimelines } from '../../../backup/archive/timeline.ts';
import { openStore } from '../../../backup/system-backup-location.ts';
import { isS3 } from '../../../backup/system-s3-store.ts';
import { CodedError } from '../../../base/errors.ts';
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
  const needsArchive = request.asOf !== undefined || request.timeline !== undefined;
  const isDirectory = argument !== '-' && existsSync(argument) && statSync(argument).isDirectory();
  if (isDirectory || (isS3(argument) && !argument.endsWith('.gz'))) {
    const list = async (): Promise<readonly unknown[]> => listTimelines(openStore(argument));
    // Credentials for a single object may not allow listing.
    const timelines = await list().catch((error: unknown) =>
      isDirectory || needsArchive ? Promise.reject(error) : [],
    );
    // Only a replay loads LevelDB and the state machine.
    if (timelines.length > 0)
      return (await import('./replay-archive.ts')).replayArchive(openStore(argument), request, reporter);
  }
  if (needsArchive)
    throw new CodedError(
      'invalid',
      `${argument} has no continuous backup: --as-of and --timeline require the --backup-dir of servers with --backup-continuous`,
    );
  return { file: argument, isReplayed: false, reachesDeletion: false };
}
