/** `carillon restore`: restores a full backup into a new cluster, or only its jobs into any cluster. */

import { Command } from 'commander';
import { rejectEmptySelectors } from '../../../api/selectors.ts';
import { type BackupRow, openBackup } from '../../../backup/backup-file.ts';
import type { BackupRows } from '../../../backup/converted-backup.ts';
import { isOpenAttempt, restoreSteps } from '../../../backup/restorable.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { retrying } from '../../../client/retry.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { hasPauseEnded, reasonSuffix, type SharedPause } from '../../../jobs/pause.ts';
import { decodeRow } from '../../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import { kindOfKey } from '../../../scheduler/state/model/row-kinds.ts';
import type { MetaRow } from '../../../scheduler/state/model/rows.ts';
import { exitOnUsageError } from '../../exit-codes.ts';
import { formatTime } from '../common/output.ts';
import { answerOf, type ClientFlags, collect, itemsOf, type Session, sessionAction } from '../common/session.ts';
import type { Ask } from '../common/typed-calls.ts';
import { addArchiveOptions, openBackupArgument } from './backup-argument.ts';
import { requireNewCluster, usedCluster } from './require-new-cluster.ts';
import type { JobRestoreFlags } from './restore-job.ts';
import { startEmpty } from './start-empty.ts';

interface RestoreFlags extends ClientFlags, JobRestoreFlags {
  readonly job?: readonly string[];
  readonly allJobs?: boolean;
  readonly startEmpty?: boolean;
  readonly jobsOnly?: boolean;
  readonly schedules?: boolean;
}

const PROGRESS_EVERY_MS = 5_000;
/** Poll interval while the cluster finalizes runs that were active in the backup. */
const ENDING_POLL_MS = 100;
/** How long to retry while a new cluster is still agreeing on the features that all its servers support. */
const FORMING_MS = 15_000;

export function restoreCommand(): Command {
  const restore = new Command('restore')
    .description('restore a backup into a new cluster, or its jobs or one deleted job into any cluster')
    .exitOverride(exitOnUsageError)
    .argument('[file]', 'backup file, s3://BUCKET/KEY, or the --backup-dir of a continuous backup')
    .option(
      '--keep-waiting',
      'keep waiting and retrying runs in order, although some may have run since, and pause all jobs with --hold',
    )
    .option(
      '--job <name>',
      'restore a deleted job with its runs, kept failures and queue schedules, or undo its first purge after --as-of, and pause it; repeatable',
      collect,
    )
    .option(
      '--start-empty',
      'restore nothing, and let a cluster with await-restore accept writes; the backups are kept',
    )
    .option('--all-jobs', 'like --job for each job in the backup, except the built-in job of carillon exec')
    .option('--merge', 'with --job: add to a job that has been created again, and keep its definition')
    .option('--dry-run', 'with --job: show what would be restored, and change nothing')
    .option('--yes', 'with --job: do not ask for confirmation on a terminal')
    .option('--jobs-only', 'restore only jobs with their calendars, limits and pauses; existing ones are kept')
    .option(
      '--replace',
      'with --jobs-only: overwrite existing jobs, calendars, limits and schedules. With --job: like --merge, but overwrite the definition and schedules',
    )
    .option('--schedules', 'with --jobs-only: also restore queue schedules, which only a full backup contains')
    .addHelpText(
      'after',
      '\nWith --schedules, schedules start now, without their history. Those removed since the backup return too.\n\nExamples:\n  carillon restore carillon.backup\n  carillon restore carillon.backup --jobs-only\n  carillon restore carillon.backup --job mail',
    );
  addArchiveOptions(restore).hook('preAction', () => {
    if (restore.args.length === 0 && !restore.opts<RestoreFlags>().startEmpty)
      restore.error("error: missing required argument 'file'", { code: 'commander.missingArgument' });
  });
  sessionAction<RestoreFlags>(restore, async (session, flags, file = '') => {
    const { jobsOnly, replace, schedules, keepWaiting = false } = flags;
    if (flags.startEmpty) return restoreNothing(session, file, flags);
    if (flags.job !== undefined || flags.allJobs) return restoreEach(session, file, flags.job, flags);
    if (flags.merge || flags.dryRun || flags.yes)
      throw new CodedError('invalid', '--merge, --dry-run and --yes can only be used with --job');
    if (keepWaiting && jobsOnly)
      throw new CodedError('invalid', '--keep-waiting and --jobs-only cannot be used together');
    if ((replace || schedules) && jobsOnly !== true)
      throw new CodedError('invalid', `${replace ? '--replace' : '--schedules'} can only be used with --jobs-only`);
    if (jobsOnly !== true) await requireNewCluster(session, file, flags);
    const backup = await openBackup((await openBackupArgument(file, flags, session)).file);
    if (jobsOnly === true) {
      const { restoreJobs } = await import('./restore-jobs.ts');
      await startEmpty(session);
      return restoreJobs(session, backup, { isReplacing: replace === true, hasSchedules: schedules === true });
    }
    if (backup.head.isJobsOnly)
      throw new CodedError('invalid', `${file} contains only jobs: restore them with --jobs-only`);
    // Check first: once a restore has begun, the cluster refuses other writes.
    backup.assertRestorable();
    await restoreAll(session, backup, keepWaiting).catch(async (error: unknown) => {
      if (!(error instanceof CodedError && error.reason === 'cluster-not-new')) throw error;
      // A job may have been created during the replay.
      await requireNewCluster(session, file, flags);
      throw usedCluster(session, file, flags);
    });
    return 0;
  });
  return restore;
}

async function restoreNothing(session: Session, file: string, flags: RestoreFlags): Promise<number> {
  if (file !== '' || flags.job || flags.allJobs || flags.jobsOnly || flags.dryRun)
    throw new CodedError('invalid', '--start-empty cannot be used with a backup, --job, --jobs-only or --dry-run');
  const changed = await startEmpty(session);
  const text = changed
    ? 'the cluster starts empty, and accepts writes'
    : 'the cluster is not awaiting a restore: nothing has changed';
  session.print(`${session.isJson ? JSON.stringify({ changed }) : text}\n`);
  return 0;
}

async function restoreEach(
  session: Session,
  file: string,
  names: readonly string[] | undefined,
  flags: RestoreFlags,
): Promise<number> {
  if (flags.jobsOnly || flags.schedules || (names && flags.allJobs))
    throw new CodedError('invalid', '--job cannot be used with --jobs-only, --schedules or --all-jobs');
  if (flags.merge && flags.replace) throw new CodedError('invalid', '--merge and --replace cannot be used together');
  rejectEmptySelectors('carillon restore', { '--job': names });
  await (await import('./plan-job-restores.ts')).restoreNamedJobs(session, file, names, flags);
  return 0;
}

export async function restoreAll(session: Session, backup: BackupRows, keepsWaiting: boolean): Promise<void> {
  if (backup.head.dataFormat === 2) return sendBackup(session, backup, keepsWaiting);
  // Only a conversion loads LevelDB.
  const [{ convertBackup }, { withTemporaryStorages }] = await Promise.all([
    import('../../../backup/converted-backup.ts'),
    import('./temporary-storages.ts'),
  ]);
  session.note('converting the backup from data format 1');
  await withTemporaryStorages(async (openStorage) =>
    sendBackup(session, await convertBackup(backup, await openStorage('converted')), keepsWaiting),
  );
}

async function sendBackup(session: Session, { head, end, rows }: BackupRows, keepsWaiting: boolean): Promise<void> {
  const { isJson, note, print, retryPolicy } = session;
  const backup = end.sha256;
  const ask: Ask = retrying(session.ask, retryPolicy);
  const send = async (step: object): Promise<AnswerOf<'restore'>> => {
    const reply = await ask({ operation: 'restore', body: JSON.stringify({ backup, ...step }) });
    return answerOf(reply);
  };
  const startedMs = performance.now();
  const begin = {
    step: 'begin',
    level: head.featureLevel,
    version: head.version,
    ...(keepsWaiting && { keep_waiting: true }),
  };
  let progress = await whenFormed(() => send(begin));
  if (progress.rows > 0) note(`resuming: the cluster has ${pluralize(progress.rows, 'row')} already`);
  const counts = { jobs: 0, runs: 0, open: 0 };
  let reportedMs = startedMs;
  let hasAgents = false;
  let unsent = 0;
  let pauseOfAll: SharedPause | undefined;
  async function* countedRows(): AsyncGenerator<readonly BackupRow[]> {
    for await (const batch of rows()) {
      for (const { key, value } of batch) {
        if (kindOfKey(key) === 'job') counts.jobs += 1;
        else if (kindOfKey(key) === 'run') counts.runs += 1;
        else if (kindOfKey(key) === 'message') unsent += 1;
        else if (key === keys.meta)
          pauseOfAll = decodeRow<MetaRow>(Buffer.from(value)).pauses?.find(({ label }) => label === null);
        hasAgents ||= kindOfKey(key) === 'agent';
        if (isOpenAttempt({ key, value })) counts.open += 1;
      }
      yield batch;
    }
  }
  for await (const step of restoreSteps(countedRows(), progress.after)) {
    progress = await send(step);
    if (performance.now() - reportedMs < PROGRESS_EVERY_MS) continue;
    reportedMs = performance.now();
    note(`${progress.rows} of ${end.rows} rows, ${Math.floor((100 * progress.rows) / end.rows)} %`);
  }
  for (progress = await send({ step: 'end' }); !progress.done; progress = await send({ step: 'end' }))
    await new Promise((resolve) => setTimeout(resolve, ENDING_POLL_MS));
  if (hasAgents) session.warn(AGENTS_RETURN);
  if (keepsWaiting)
    session.warn(
      `waiting and retrying runs are kept, and some may have run after ${formatTime(head.loggedMs)}. All jobs are paused, and skip their scheduled times, until: carillon job resume --all${session.where}`,
    );
  if (keepsWaiting && pauseOfAll !== undefined && !hasPauseEnded(pauseOfAll, Date.now()))
    session.warn(
      `all jobs were paused in the backup${reasonSuffix(pauseOfAll.reason)}: that command ends this pause too`,
    );
  if (unsent > 0)
    session.warn(`dropped ${pluralize(unsent, 'notification')} that had not been delivered at the time of the backup`);
  if (isJson) return print(`${JSON.stringify({ rows: end.rows, ...counts })}\n`);
  const from = `cluster ${head.cluster} as of ${formatTime(head.loggedMs)}`;
  print(`restored ${pluralize(counts.jobs, 'job')} and ${pluralize(counts.runs, 'run')} of ${from}\n`);
  if (counts.open > 0)
    print(`active at the time of the backup: ${pluralize(counts.open, 'attempt')}, marked lost and not retried\n`);
  print('runs scheduled since the backup are recorded as missed (restored)\n');
  if (counts.runs > 0) {
    if (!keepsWaiting) note('runs that were waiting are missed too: carillon queue list shows the failures to retry');
    note('delayed runs that are not due yet will run, even if they were cancelled or started early after the backup');
  }
  await warnUndecryptableSecrets(session);
}

/** Warns about secrets and receivers that cannot be decrypted: backups do not include the cluster key. */
async function warnUndecryptableSecrets({ ask, warn, where }: Session): Promise<void> {
  const { receivers = [] } = answerOf(await ask({ operation: 'message-list', query: { limit: '1' } }));
  for (const { name, problem } of receivers) if (problem !== undefined) warn(`receiver ${name}: ${problem}`);
  const secrets = itemsOf(await ask({ operation: 'secrets' }));
  const undecryptable = secrets.filter((secret) => secret.is_old_key === true).map(({ name }) => name);
  if (undecryptable.length === 0) return;
  const names = `${undecryptable.slice(0, NAMES_MAX).join(', ')}${undecryptable.length > NAMES_MAX ? ' …' : ''}`;
  warn(
    `the secrets in the backup are encrypted with a different cluster key, so jobs cannot read them: ${names}. Start the nodes with that ` +
      `key, or set each again: carillon secret set NAME${where}`,
  );
}

const NAMES_MAX = 10;
const AGENTS_RETURN =
  'agents and tokens that were revoked after the backup are valid again, and such agents reconnect: check carillon node identities, token list and join-token list';

async function whenFormed<Value>(ask: () => Promise<Value>): Promise<Value> {
  const untilMs = performance.now() + FORMING_MS;
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      const isForming = error instanceof CodedError && error.reason === 'upgrade-pending';
      if (!isForming || error.subject?.name === 'hold-feature-level' || performance.now() > untilMs) throw error;
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
  }
}
