/**
 * `carillon restore --job`: returns one deleted job to a running cluster. The job records the progress, so the command
 * can be repeated after an interruption.
 *
 *   preview ─► create the job, disabled ─► pause it ─► runs ─► enable it ─► queue schedules ─► done
 */
import type { Version } from '../../../api/audit/schemas.ts';
import type { Job } from '../../../api/job-schemas.ts';
import { type Backup, openBackup, readBackupFile } from '../../../backup/backup-file.ts';
import { type BackupState, INTERRUPTED, sortedRuns, sortJobRuns } from '../../../backup/job-runs.ts';
import { loadRows } from '../../../backup/verify/load-rows.ts';
import { cachedRows } from '../../../backup/verify/scratch.ts';
import { CodedError } from '../../../base/errors.ts';
import { levelOf } from '../../../base/features.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { retrying } from '../../../client/retry.ts';
import { RELEASED_DEFAULTS } from '../../../jobs/fields/defaults-field.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { lastChangeOf } from '../../../scheduler/state/audit/audit.ts';
import { calendarsOf } from '../../../scheduler/state/cluster/records.ts';
import { jobNamed, statusRow } from '../../../scheduler/state/core/apply-context.ts';
import { readMeta } from '../../../scheduler/state/core/state.ts';
import { mayHaveRun, type RestoredRun, restoreSourceOf } from '../../../scheduler/state/model/job-restore.ts';
import { RESTORED } from '../../../scheduler/state/model/meta-fields.ts';
import type { RowSource } from '../../../scheduler/state/model/reader.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../scheduler/state/model/rows.ts';
import { askIfSupported } from '../common/ask-if-supported.ts';
import { confirm, isInteractive } from '../common/confirm.ts';
import { formatTime } from '../common/output.ts';
import { answerOf, type Session } from '../common/session.ts';
import { undoPurgeCommand } from '../common/undo-purge.ts';
import { type ArchiveFlags, openBackupArgument } from './backup-argument.ts';
import { firstTime } from './first-time.ts';
import { documentOf, restoreCalendars, restoreLimits } from './restore-jobs.ts';
import { type RestoreProgress, RunSender } from './restore-runs.ts';
import { restoreSchedules } from './restore-schedules.ts';
import { withTemporaryStorages } from './temporary-storages.ts';

export interface JobRestoreFlags extends ArchiveFlags {
  readonly merge?: boolean;
  readonly replace?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

interface Plan {
  readonly backup: Backup;
  readonly reachesDeletion: boolean;
  readonly state: BackupState & RowSource;
  readonly row: JobRow;
  readonly live: Job | undefined;
  readonly isMerged: boolean;
  readonly runs: () => AsyncIterable<RestoredRun>;
}

type Counts = Record<'waiting' | 'delayed' | 'failures' | 'missed' | 'schedules', number>;

export async function restoreJob(
  given: Session,
  argument: string,
  name: string,
  flags: JobRestoreFlags,
  restoreParent: (name: string) => Promise<void>,
): Promise<void> {
  const clusterUuid = await checkCluster(given);
  const session: Session = { ...given, ask: retrying(given.ask, given.retryPolicy) };
  const live = await askIfSupported(session, { operation: 'get', name, query: { consistent: 'true' } });
  const versions = await askIfSupported(session, { operation: 'versions', name, query: { consistent: 'true' } });
  const deletions = (versions ?? []).filter((version) => version.deleted_at !== undefined);
  const deletedMs = deletions[0] && Date.parse(deletions[0].deleted_at ?? '');
  const beforeDeletionOf = { name, ...(live && { liveUid: live.uid }) };
  const { file, reachesDeletion: isBeforeDeletion } = await openBackupArgument(
    argument,
    { ...flags, clusterUuid, beforeDeletionOf, deletedMs },
    session,
  );
  const backup = await openBackup(file);
  if (backup.head.isJobsOnly)
    throw new CodedError('invalid', `${argument} contains no runs: restore its jobs with --jobs-only`);
  await withTemporaryStorages(async (openStorage) => {
    const [rows, sorted] = [await openStorage('rows'), await openStorage('sorted')];
    await loadRows(readBackupFile(file), rows, ({ key, problem }) => session.warn(`the row ${key} ${problem}`));
    const state = { get: cachedRows(rows) as RowSource['get'], meta: readMeta(rows), pauses: [] };
    const row = jobNamed(state, name);
    if (row === undefined)
      throw new CodedError('not-found', `the backup has no job ${name}: carillon backup show --jobs lists its jobs`);
    for (const parent of live === undefined || flags.replace ? triggersOf(row.job).parents : [])
      if (!(await askIfSupported(session, { operation: 'get', name: parent, query: { consistent: 'true' } })))
        await restoreParent(parent);
    const earlier = live && (await earlierRestore(session, row, live, flags));
    if (earlier?.done === true)
      return report(
        session,
        { job: name, outcome: 'unchanged' },
        `job ${name} was restored already: nothing has changed`,
      );
    await sortJobRuns(state, row.uid, { rows, sorted });
    const reachesDeletion =
      isBeforeDeletion && backup.head.uuid === clusterUuid && isLatestDeletion(session, row, deletions);
    const isMerged = earlier?.merged ?? (live !== undefined && live.displayname !== placeholderName(row));
    // A recreated job reads its stream from the start, so it has its own runs for these messages.
    const rereads = isMerged && Boolean(live?.nats_stream);
    async function* runs(): AsyncGenerator<RestoredRun> {
      for await (const run of sortedRuns(sorted))
        yield rereads && run.cause === CAUSE.event && run.reason === undefined ? { ...run, ...INTERRUPTED } : run;
    }
    await previewAndRestore(session, { backup, reachesDeletion, state, row, live, isMerged, runs }, flags);
  });
}

/** Returns the cluster's UUID. */
async function checkCluster({ ask, client }: Session): Promise<string | undefined> {
  if (!/^https?:/i.test(client.url)) throw new CodedError('invalid', "--job requires a server's http:// address");
  const cluster = answerOf(await ask({ operation: 'cluster' }));
  if (cluster.feature_level >= levelOf('job-restores')) return cluster.uuid;
  const why = cluster.level_issues?.join('; ') ?? 'upgrade all servers first';
  throw new CodedError('conflict', `--job needs feature level ${levelOf('job-restores')}: ${why}`);
}

/** Otherwise an earlier restore may have run the backlog, and its record was deleted with that job. */
function isLatestDeletion(session: Session, row: JobRow, [latest, earlier]: readonly Version[]): boolean {
  const isLatest = latest?.version === lastChangeOf(row).index;
  if (isLatest && earlier !== undefined)
    session.note(
      `a job of this name was also deleted at ${earlier.deleted_at}: pass that time as --as-of to select it`,
    );
  return isLatest;
}

/** The display name until the runs are restored. It identifies the job if the command is interrupted after creating it. */
function placeholderName(row: JobRow): string {
  return `unfinished restore of ${restoreSourceOf(row)}`;
}

/** Throws unless the live job may receive the runs. */
async function earlierRestore(
  { ask, where }: Session,
  row: JobRow,
  live: Job,
  { merge, replace }: JobRestoreFlags,
): Promise<RestoreProgress | undefined> {
  const { name } = row.job;
  if (live.uid === row.uid && Date.parse(live.created_at) === row.createdMs)
    throw new CodedError(
      'conflict',
      `job ${name} has not been deleted since the backup, so a restore would repeat its runs\n` +
        `to undo a purge of the last hour: ${undoPurgeCommand(name, '1h')}${where}`,
    );
  const { items } = answerOf(await ask({ operation: 'job-restores', name, query: { consistent: 'true' } }));
  const earlier = items.find(({ source }) => source === restoreSourceOf(row));
  if (earlier !== undefined || merge || replace || live.displayname === placeholderName(row)) return earlier;
  throw new CodedError(
    'conflict',
    `job ${name} has been created again: --merge pauses it and adds the backup's runs and schedules, and --replace also restores its definition`,
  );
}

async function previewAndRestore(session: Session, plan: Plan, flags: JobRestoreFlags): Promise<void> {
  const { note, where } = session;
  const { name } = plan.row.job;
  const counts = await countWork(plan);
  if (!session.isJson) session.print(previewText(plan, counts));
  const preview = { job: name, reaches_deletion: plan.reachesDeletion, preview: counts };
  if (flags.dryRun === true) return report(session, { ...preview, outcome: 'dry-run' }, 'dry run: nothing has changed');
  if (flags.yes !== true && isInteractive()) await confirm(`Restore job ${name}?`, `job ${name} was not restored`);
  const { runs, missed } = await restore(session, plan, flags.replace === true);
  report(
    session,
    { ...preview, outcome: 'restored', runs, missed },
    `job ${name} is restored with ${pluralize(runs, 'run')}, and paused`,
  );
  if (missed > 0)
    note(`${pluralize(missed, 'run')} returned as missed (restored): carillon queue failures ${name}${where}`);
  if (!plan.reachesDeletion)
    note(
      'runs enqueued after the backup are missing, and delayed runs will start even if they were cancelled or started since',
    );
  note(`to let it run: carillon job resume ${name}${where}`);
}

async function countWork({ state, row, runs, reachesDeletion }: Plan): Promise<Counts> {
  const schedules = state.get(keys.schedules(row.uid))?.count ?? 0;
  const counts = { waiting: 0, delayed: 0, failures: 0, missed: 0, schedules };
  for await (const run of runs())
    if (run.reason === RESTORED || mayHaveRun(run, reachesDeletion, Date.now())) counts.missed += 1;
    else counts[run.phase === 'waiting' || run.phase === 'delayed' ? run.phase : 'failures'] += 1;
  return counts;
}

function previewText({ row, backup, reachesDeletion }: Plan, counts: Counts): string {
  return `${[
    `job ${row.job.name} as of ${formatTime(backup.head.loggedMs)}${reachesDeletion ? ', just before its deletion' : ''}:`,
    pluralize(counts.waiting, 'waiting run'),
    pluralize(counts.delayed, 'delayed run'),
    `${pluralize(counts.missed, 'run')} that may have run since, to be recorded as missed (restored)`,
    pluralize(counts.failures, 'kept failure'),
    pluralize(counts.schedules, 'queue schedule'),
  ].join('\n  ')}\n`;
}

async function restore(session: Session, plan: Plan, isReplacing: boolean): Promise<RestoreProgress> {
  const { backup, reachesDeletion, state, row, live, isMerged } = plan;
  const { job } = row;
  const schedules = state.get(keys.schedules(row.uid));
  const limits = (state.meta.limits ?? []).filter(({ name }) => Object.hasOwn(job.limits ?? {}, name));
  const calendars = new Set([...calendarsOf(job), ...Object.keys(schedules?.calendarUses ?? {})]);
  await restoreLimits(session, limits, false);
  await restoreCalendars(
    session,
    [...calendars].flatMap((name) => state.get(keys.record('calendar', name)) ?? []),
    false,
  );
  const first = firstTime(job.schedule, row.anchorMs);
  const document = { defaults: RELEASED_DEFAULTS, ...documentOf(state, row), ...first };
  const put = (changes: object = {}) =>
    ({
      operation: 'put',
      query: first ? { keep_next: 'true' } : {},
      body: JSON.stringify({ ...document, ...changes }),
    }) as const;
  // While it is disabled, neither its schedule nor its stream can overtake the restored runs.
  const placeholder = put({ disabled: true, displayname: placeholderName(row) });
  const { uid } = live ?? answerOf(await session.ask({ ...placeholder, ifNoneMatch: '*' }));
  if (live !== undefined && isReplacing) await session.ask(placeholder);
  const isDefining = live === undefined || isReplacing || live.displayname === placeholderName(row);
  const { index: backupIndex, loggedMs: backupMs } = backup.head;
  const sender = new RunSender(session, state, row, {
    uid,
    source: restoreSourceOf(row),
    backupIndex,
    backupMs,
    reachesDeletion,
    isMerged,
  });
  const { streamCursor: cursor, streamLedger: ledger, startedRuns } = statusRow(state, row.uid);
  await sender.send({ startedRuns, ...(cursor && { stream: { cursor, ledger } }) });
  await sender.sendRuns(plan.runs());
  if (isDefining) await session.ask(put());
  if (schedules !== undefined)
    await restoreSchedules(session, backup, (one) => (one === row.uid ? row : undefined), isReplacing);
  return sender.send({ isLast: true });
}

function report({ isJson, print }: Session, json: object, text: string): void {
  print(`${isJson ? JSON.stringify(json) : text}\n`);
}
