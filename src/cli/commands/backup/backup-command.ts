/** `carillon backup`: downloads a backup of the running cluster, and inspects existing backups. */
import { existsSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Command } from 'commander';
import { BackupContents, readBackupFile } from '../../../backup/backup-file.ts';
import type { BackupItem } from '../../../backup/backup-format.ts';
import { readBackupName } from '../../../backup/backup-store.ts';
import { readStoredHead } from '../../../backup/catalog.ts';
import { readBackup } from '../../../backup/read-backup.ts';
import { canCheckRows, RestoreCheck } from '../../../backup/restorable.ts';
import { openStore, readBytes } from '../../../backup/system-backup-location.ts';
import { writeFileAtomically } from '../../../backup/system-folder-store.ts';
import { isS3 } from '../../../backup/system-s3-store.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import type { ClientFile } from '../../../client/client.ts';
import { writeInstant } from '../../../jobs/schedule/time/instant.ts';
import { exitOnSignals, exitOnUsageError, STATE_INCONSISTENT } from '../../exit-codes.ts';
import {
  type ClientFlags,
  createReporter,
  definedFields,
  fail,
  type Session,
  sessionAction,
} from '../common/session.ts';
import { printOut } from '../common/terminal.ts';
import { reportPeriods } from './archive-periods.ts';
import { type ArchiveFlags, addArchiveOptions, openBackupArgument } from './backup-argument.ts';
import { contentsJson, contentsText, jobsText, type ListedBackup, listText, Progress } from './backup-text.ts';

interface BackupFlags extends ClientFlags, ArchiveFlags {
  readonly archive?: string;
  readonly jobsOnly?: boolean;
  readonly outputs?: boolean;
  readonly dataDir?: string;
  readonly force?: boolean;
}

interface ShowFlags extends ArchiveFlags {
  readonly jobs?: boolean;
  readonly verify?: boolean;
  readonly json?: boolean;
}

const INTERRUPTED =
  "The backup is incomplete. A server aborts it if its state is damaged: see the server's log, and try another server";

export function backupCommand(): Command {
  const backup = new Command('backup')
    .description('back up a running cluster to a file: jobs, history, limits, pauses, tokens, secrets and settings')
    .argument(
      '<file>',
      'output file, a directory (the file is named after the cluster and time), or - for standard output',
    )
    .option('--jobs-only', 'include only jobs, calendars, settings, limits and pauses')
    .option(
      '--outputs',
      'include the full output of runs; it can be read from the backup file, but a restore keeps only the last 4 KiB of each output',
    )
    .option('--data-dir <dir>', 'with --jobs-only: read the data directory of a stopped server whose state is damaged')
    .option(
      '--archive <place>',
      'replay the continuous backup in this --backup-dir instead of reading a running cluster',
    )
    .option('--force', 'overwrite an existing file')
    .exitOverride(exitOnUsageError)
    .addHelpText(
      'after',
      '\nExamples:\n  carillon backup /backups/\n  carillon backup - | ssh store "cat > prod.jsonl.gz"',
    );
  addArchiveOptions(backup);
  sessionAction<BackupFlags>(backup, (session, flags, file = '') =>
    takeBackup(session, flags, file, backup.parent?.version() ?? ''),
  );
  backup.addCommand(showCommand());
  backup.addCommand(listCommand());
  return backup;
}

async function openBackup(session: Session, flags: BackupFlags, version: string): Promise<ClientFile> {
  if (flags.archive !== undefined) return replayedBackup(session, flags, flags.archive);
  if (flags.asOf !== undefined || flags.timeline !== undefined)
    throw new CodedError('invalid', '--as-of and --timeline require --archive');
  const fields = { jobs_only: flags.jobsOnly?.toString(), outputs: flags.outputs?.toString() };
  if (flags.dataDir === undefined)
    return session.client.download({ operation: 'backup', query: definedFields(fields) });
  if (flags.jobsOnly !== true || flags.outputs === true)
    throw new CodedError('invalid', '--data-dir requires --jobs-only, and cannot be used with --outputs');
  const { directoryBackup } = await import('./directory-backup.ts');
  return directoryBackup(flags.dataDir, version, (text) => session.warn(text));
}

async function replayedBackup(session: Session, flags: BackupFlags, place: string): Promise<ClientFile> {
  if (flags.jobsOnly || flags.outputs || flags.dataDir !== undefined)
    throw new CodedError('invalid', '--archive cannot be used with --jobs-only, --outputs or --data-dir');
  const { file, isReplayed } = await openBackupArgument(place, flags, session);
  if (!isReplayed) throw new CodedError('invalid', `${place} has no continuous backup`);
  return {
    bytes: readBytes(file),
    header: (name) => (name === 'Content-Disposition' ? `filename="${basename(file)}"` : undefined),
  };
}

async function takeBackup(session: Session, flags: BackupFlags, target: string, version: string): Promise<number> {
  const { isJson } = session;
  if (target === '-' && process.stdout.isTTY)
    throw new CodedError('invalid', 'cannot write a backup to a terminal: specify a file or redirect the output');
  if (isS3(target))
    throw new CodedError('invalid', `${target}: this command writes files; servers write to S3 with --backup-dir`);
  if (target === 'verify')
    session.warn("'verify' is the destination of a new backup; to verify one, use carillon backup show FILE --verify");
  // Fail before the servers do any work.
  checkTarget(target, flags);
  const file = await openBackup(session, flags, version);
  const warning = file.header('Carillon-Warning');
  if (warning !== undefined) session.warn(warning);
  const contents = new BackupContents();
  const check = new RestoreCheck();
  const progress = new Progress(process.stderr.isTTY && !isJson);
  const copy = async (write: (bytes: Uint8Array) => Promise<void>): Promise<void> => {
    try {
      for await (const items of readBackup(tee(file.bytes, write, progress))) {
        contents.add(items);
        check.add(items);
        progress.show(contents.rows);
      }
    } catch (cause) {
      if (!(cause instanceof CodedError) || cause.code === 'invalid' || flags.dataDir !== undefined) throw cause;
      throw new CodedError(cause.code, `${cause.message}\n${INTERRUPTED}`, { cause });
    } finally {
      progress.end();
    }
  };
  if (target === '-') {
    await copy(writeOut);
    session.note(isJson ? JSON.stringify(contentsJson(contents)) : contentsText(contents).trimEnd());
    check.assertRestorable('the backup');
    return 0;
  }
  exitOnSignals();
  const path = isDirectory(target) ? join(target, suggestedName(file)) : target;
  checkTarget(path, flags);
  await writeFileAtomically(path, copy).catch((cause: NodeJS.ErrnoException) => {
    if (cause instanceof CodedError || cause.syscall === undefined) throw cause;
    const why = cause.code === 'ENOENT' ? 'there is no such directory' : cause.message;
    throw new CodedError('invalid', `${path} cannot be written: ${why}`, { cause });
  });
  const found = contentsJson(contents, { file: path, bytes: progress.bytes });
  session.print(isJson ? `${JSON.stringify(found)}\n` : `${path}\n${contentsText(contents)}`);
  // The file is kept, since its other rows may be needed.
  check.assertRestorable(path);
  return 0;
}

/** Writes each chunk as it passes through to the validating reader. */
async function* tee(
  bytes: AsyncIterable<Uint8Array>,
  write: (bytes: Uint8Array) => Promise<void>,
  progress: Progress,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of bytes) {
    await write(chunk);
    progress.bytes += chunk.length;
    yield chunk;
  }
}

function writeOut(bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(bytes, (error) => (error ? reject(error) : resolve()));
  });
}

function checkTarget(path: string, { force = false }: BackupFlags): void {
  if (path === '-' || !existsSync(path) || isDirectory(path)) return;
  if (!statSync(path).isFile())
    throw new CodedError('invalid', `${path} is not a regular file: use - for standard output`);
  if (!force) throw new CodedError('invalid', `${path} exists: choose another name, or --force to replace it`);
}

function isDirectory(path: string): boolean {
  return existsSync(path) && statSync(path).isDirectory();
}

/** Returns the file name that the server suggests. Throws unless it is a plain `NAME.jsonl.gz` without a path. */
function suggestedName({ header }: ClientFile): string {
  const name = /filename="([\w-]+\.jsonl\.gz)"/.exec(header('Content-Disposition') ?? '')?.[1];
  if (name === undefined) throw new CodedError('invalid', 'the server did not suggest a file name: specify one');
  return name;
}

function showCommand(): Command {
  const show = new Command('show')
    .description('check that a backup is intact and can be restored, and summarize its contents')
    .argument(
      '<file>',
      'backup file, s3://BUCKET/KEY, the --backup-dir of a continuous backup, or - for standard input',
    )
    .option('--jobs', 'also list its jobs')
    .option(
      '--verify',
      'also check indexes, counters and references between rows, and show sizes by kind and job; exits with 1 on a violation',
    );
  return offlineAction(addArchiveOptions(show), async (argument, flags: ShowFlags) => {
    const { file } = await openBackupArgument(argument, flags, createReporter(flags.json === true));
    const contents = new BackupContents({ listsJobs: flags.jobs === true });
    const check = new RestoreCheck();
    async function* read(): AsyncGenerator<readonly BackupItem[]> {
      for await (const items of readBackupFile(file)) {
        contents.add(items);
        check.add(items);
        yield items;
      }
    }
    // Only a verification loads LevelDB.
    const verifier = flags.verify === true ? await import('./verify-state.ts') : undefined;
    const report = await verifier?.verifyState(read(), flags.jobs === true);
    if (report === undefined) for await (const _items of read());
    else if (report.hasViolations) process.exitCode = STATE_INCONSISTENT;
    const { head } = contents;
    if (head !== undefined && !canCheckRows(head))
      createReporter(flags.json === true).warn(`only the checksum was verified: use carillon ${head.version} or newer`);
    const text = `${contentsText(contents, { showsLevel: true })}${jobsText(contents)}${report?.text ?? ''}`;
    return { json: { ...contentsJson(contents), ...report?.json }, text, check };
  });
}

function listCommand(): Command {
  const list = new Command('list')
    .description('list scheduled backups, newest first, and the restorable periods of a continuous backup')
    .argument('<place>', "the servers' --backup-dir: a directory or s3://BUCKET/PREFIX")
    .option('--verify', 'read every file of a continuous backup, not only the newest; exits with 1 if one is damaged');
  return offlineAction(list, async (place, flags: Pick<ShowFlags, 'verify' | 'json'>) => {
    if (!isS3(place) && !existsSync(place)) throw new CodedError('invalid', `${place}: there is no such directory`);
    const store = openStore(place);
    const found: ListedBackup[] = [];
    for (const { name, bytes } of await store.list('carillon-')) {
      const made = readBackupName(name);
      if (made === undefined) continue;
      const uuid = (await readStoredHead(store, name))?.uuid ?? null;
      found.push({ ...made, bytes, file: `${store.place.replace(/\/*$/, '')}/${name}`, uuid });
    }
    found.sort((left, right) => right.atMs - left.atMs);
    const json = found.map(({ atMs, uuid, ...rest }) => ({ ...rest, time: writeInstant(atMs), cluster_uuid: uuid }));
    if (flags.json && !flags.verify) return { json, text: '' };
    const { warn } = createReporter(flags.json === true);
    const archive = await reportPeriods(store, flags.verify).catch((error: unknown) => {
      if (flags.verify) throw error;
      // Credentials may allow listing only the scheduled backups.
      warn(`any continuous backup is not shown: ${messageOf(error)}`);
      return undefined;
    });
    if (flags.verify && archive?.hasDamage) process.exitCode = STATE_INCONSISTENT;
    const text = `${listText(found, store.place)}${archive?.text ? `\n${archive.text}` : ''}`;
    return { json: { backups: json, timelines: archive?.json }, text };
  });
}

/** Sets an action that needs no server. It also reads the options of the parent command, which consumes `--json`. */
function offlineAction<Flags extends object>(
  command: Command,
  read: (
    from: string,
    flags: Flags,
  ) => Promise<{ readonly json: object; readonly text: string; readonly check?: RestoreCheck }>,
): Command {
  command.option('--json', 'print the result as JSON').exitOverride(exitOnUsageError);
  return command.action(async (from: string) => {
    const flags = command.optsWithGlobals<Flags & { readonly json?: boolean }>();
    try {
      const { json, text, check } = await read(from, flags);
      printOut(flags.json === true ? `${JSON.stringify(json)}\n` : text);
      // After the contents, which show what can still be restored with `--jobs-only`.
      check?.assertRestorable(from);
    } catch (error) {
      fail(error, flags);
    }
  });
}
