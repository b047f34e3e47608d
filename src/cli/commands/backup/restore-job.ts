/**
 * `carillon restore --job`: returns one deleted job to a running cluster. The job records the progress, so the command
 * can be repeated after an interruption.
 *
 *   preview ─► create the job, disabled ─► pause it ─► runs ─► enable it ─► queue schedules ─► done
 */

import type { Backup } from '../../../backup/backup-file.ts';
import { CodedError } from '../../../base/errors.ts';
import { levelOf } from '../../../base/features.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';
import type { Pause } from '../../../jobs/pause.ts';
import { statusRow } from '../../../scheduler/state/core/apply-context.ts';
import { keptStatisticsOf } from '../../../scheduler/state/history/kept-statistics.ts';
import { mayHaveRun, placeholderName, type RestoredRun } from '../../../scheduler/state/model/job-restore.ts';
import { RESTORED } from '../../../scheduler/state/model/meta-fields.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import { confirm, isInteractive } from '../common/confirm.ts';
import { formatTime } from '../common/output.ts';
import { answerOf, type Session } from '../common/session.ts';
import { keepTypePauses } from '../job/carry-over-pauses.ts';
import type { ArchiveFlags } from './backup-argument.ts';
import {
  differingFields,
  type LostJob,
  putCall,
  restoreDependencies,
  warnAboutDefinition,
} from './restore-definition.ts';
import { findPause, findTypePauses, keepPauseReason, noteResume } from './restore-pause.ts';
import { type RestoreProgress, RunSender } from './restore-runs.ts';
import { restoreSchedules } from './restore-schedules.ts';
import { startEmpty } from './start-empty.ts';

export interface JobRestoreFlags extends ArchiveFlags {
  readonly keepWaiting?: boolean;
  readonly merge?: boolean;
  readonly replace?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

export interface Plan extends LostJob {
  /** Identifies this restore in the job's record of its progress. */
  readonly source: string;
  readonly isDone: boolean;
  readonly knownRetries: number | undefined;
  readonly hasLatestPayloads: boolean;
  /** Returns the parts of a large payload. */
  readonly partsOf: (id: string) => readonly string[];
  /** The job was restored from an earlier state already. */
  readonly isAddition: boolean;
  readonly backup: Backup;
  readonly reachesDeletion: boolean;
  readonly isMerged: boolean;
  readonly cluster: AnswerOf<'cluster'>;
  readonly runs: () => AsyncIterable<RestoredRun>;
}

type Counts = Record<'waiting' | 'delayed' | 'failures' | 'missed' | 'schedules', number>;

export async function restoreJob(session: Session, plan: Plan, flags: JobRestoreFlags): Promise<void> {
  const { note, where } = session;
  const { name } = plan.row.job;
  if (plan.isDone && plan.isMerged && flags.replace && differingFields(plan).length > 0)
    return replaceDefinition(session, plan, flags);
  if (plan.isDone)
    return report(
      session,
      { job: name, outcome: 'unchanged' },
      `job ${name} was restored already: nothing has changed`,
    );
  const counts = await countWork(plan, flags);
  if (plan.cause === 'rollback' && Object.values(counts).every((count) => count === 0))
    return report(session, { job: name, outcome: 'unchanged' }, `job ${name} has lost no runs`);
  if (!session.isJson) session.print(previewText(plan, counts));
  if (!flags.replace) warnAboutDefinition(session, plan);
  const preview = { job: name, reaches_deletion: plan.reachesDeletion, preview: counts };
  if (flags.dryRun === true) return report(session, { ...preview, outcome: 'dry-run' }, 'dry run: nothing has changed');
  if (flags.yes !== true && isInteractive()) await confirm(`Restore job ${name}?`, `job ${name} was not restored`);
  await startEmpty(session);
  const pause = findPause(plan, plan.backup, plan.cluster);
  const {
    runs: sent,
    missed,
    skipped,
  } = await restore(session, plan, flags, pause).catch((error: unknown) => {
    if (!(error instanceof CodedError) || error.code !== 'overloaded') throw error;
    const remedy = `to let workers make room: carillon job resume ${shellQuote(name)}${where}`;
    const resumable = plan.cause === 'deletion' ? '' : `\n${remedy}`;
    const state = `job ${name} may be partly restored, and paused: repeat this command to continue`;
    throw new CodedError(error.code, `${error.message}\n${state}${resumable}`, { cause: error });
  });
  const runs = sent - skipped;
  if (skipped > 0) note(`omitted ${pluralize(skipped, 'run')} whose work has been done, retried or restored since`);
  report(
    session,
    { ...preview, outcome: 'restored', runs, missed },
    `job ${name} is restored with ${pluralize(runs, 'run')}, and paused`,
  );
  if (missed > 0)
    note(`${pluralize(missed, 'run')} returned as missed (restored): carillon queue failures ${name}${where}`);
  if (flags.keepWaiting && !plan.reachesDeletion)
    session.warn('waiting runs are kept, and some may have run after the backup');
  if (!plan.reachesDeletion)
    note(
      'runs enqueued after the backup are missing, and delayed runs may start even if they were cancelled or started since',
    );
  noteResume(session, name, pause);
}

/** For a job whose runs have been merged already. */
async function replaceDefinition(session: Session, plan: Plan, flags: JobRestoreFlags): Promise<void> {
  const { name } = plan.row.job;
  if (!session.isJson) session.print(`job ${name} differs from the backup in ${differingFields(plan).join(', ')}\n`);
  if (flags.dryRun === true) return report(session, { job: name, outcome: 'dry-run' }, 'dry run: nothing has changed');
  if (flags.yes !== true && isInteractive()) await confirm(`Restore job ${name}?`, `job ${name} was not restored`);
  await restoreDependencies(session, plan);
  await session.ask(putCall(plan));
  const text = `the definition of job ${name} is restored; its runs were restored already`;
  report(session, { job: name, outcome: 'restored', runs: 0, missed: 0 }, text);
}

async function countWork(
  { state, row, runs, reachesDeletion, cause }: Plan,
  { keepWaiting = false }: JobRestoreFlags,
): Promise<Counts> {
  const schedules = cause !== 'deletion' ? 0 : (state.get(keys.schedules(row.uid))?.count ?? 0);
  const counts = { waiting: 0, delayed: 0, failures: 0, missed: 0, schedules };
  for await (const run of runs()) {
    if (run.isSettled) continue;
    if (run.reason === RESTORED || mayHaveRun(run, reachesDeletion || keepWaiting, Date.now())) counts.missed += 1;
    else counts[run.phase === 'waiting' || run.phase === 'delayed' ? run.phase : 'failures'] += 1;
  }
  return counts;
}

function previewText({ row, backup, reachesDeletion, cause }: Plan, counts: Counts): string {
  return `${[
    `job ${row.job.name} as of ${formatTime(backup.head.loggedMs)}${reachesDeletion ? `, just before its ${cause}` : ''}:`,
    pluralize(counts.waiting, 'waiting run'),
    pluralize(counts.delayed, 'delayed run'),
    `${pluralize(counts.missed, 'run')} that may have run since, to be recorded as missed (restored)`,
    pluralize(counts.failures, 'kept failure'),
    pluralize(counts.schedules, 'queue schedule'),
  ].join('\n  ')}\n`;
}

async function restore(
  session: Session,
  plan: Plan,
  flags: JobRestoreFlags,
  pause: Pause | undefined,
): Promise<RestoreProgress> {
  const { backup, reachesDeletion, state, row, live, isMerged, source, knownRetries } = plan;
  const { replace: isReplacing = false, keepWaiting = false } = flags;
  const fields = {
    source,
    backupIndex: backup.head.index,
    backupMs: backup.head.loggedMs,
    isMerged,
    ...(knownRetries !== undefined && { knownRetries }),
    ...(plan.hasLatestPayloads && { hasLatestPayloads: true }),
  };
  const senderTo = (uid: string): RunSender =>
    new RunSender(session, plan.partsOf, row, { ...fields, uid, reachesDeletion: reachesDeletion || keepWaiting });
  const keepPauses = async (): Promise<void> => {
    await keepPauseReason(session, row.job.name, pause);
    await keepTypePauses(session, row.job.name, findTypePauses(plan, backup));
  };
  if (plan.cause !== 'deletion') {
    const sender = senderTo((live ?? row).uid);
    await sender.send({});
    await keepPauses();
    // After a rollback, the cluster's payload with the same ID may be an older version of a gathered list.
    const isOwnPurge = plan.cause === 'purge' && live?.uid === row.uid;
    await sender.sendRuns(plan.runs(), isOwnPurge && plan.cluster.feature_level >= levelOf('purged-payloads'));
    return sender.send({ isLast: true });
  }
  await restoreDependencies(session, plan);
  // While it is disabled, neither its schedule nor its stream can overtake the restored runs.
  const placeholder = putCall(plan, { disabled: true, displayname: placeholderName(row) });
  const { uid } = live ?? answerOf(await session.ask({ ...placeholder, ifNoneMatch: '*' }));
  if (live !== undefined && isReplacing) await session.ask(placeholder);
  const isDefining = live === undefined || isReplacing || live.displayname === placeholderName(row);
  const sender = senderTo(uid);
  const { streamCursor: cursor, streamLedger: ledger, startedRuns } = statusRow(state, row.uid);
  const statistics = keptStatisticsOf(state, row);
  await sender.send({
    reachesDeletion,
    ...(statistics && { statistics }),
    ...(!plan.isAddition && { startedRuns }),
    ...(cursor && { stream: { cursor, ledger } }),
  });
  await keepPauses();
  await sender.sendRuns(plan.runs());
  if (isDefining) await session.ask(putCall(plan));
  if (state.get(keys.schedules(row.uid)) !== undefined)
    await restoreSchedules(session, backup, (one) => (one === row.uid ? row : undefined), isReplacing);
  return sender.send({ isLast: true });
}

function report({ isJson, print }: Session, json: object, text: string): void {
  print(`${isJson ? JSON.stringify(json) : text}\n`);
}
