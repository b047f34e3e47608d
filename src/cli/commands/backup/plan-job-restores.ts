/** `carillon restore --job` and `--all-jobs`: checks the permissions, names and parents of all jobs before it changes any. */

import type { Version } from '../../../api/audit/schemas.ts';
import type { Job } from '../../../api/job-schemas.ts';
import type { Loss, WantedJob } from '../../../backup/archive/lost-runs.ts';
import { openBackup, readBackupFile } from '../../../backup/backup-file.ts';
import { INTERRUPTED, sortedRuns, sortJobRuns } from '../../../backup/job-runs.ts';
import { loadRows } from '../../../backup/verify/load-rows.ts';
import { cachedRows, pagesOf } from '../../../backup/verify/scratch.ts';
import { CodedError } from '../../../base/errors.ts';
import { retrying } from '../../../client/retry.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { EXEC_JOB_NAME } from '../../../jobs/names.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { isRestorePlaceholder } from '../../../jobs/stored-wording.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { lastChangeOf } from '../../../scheduler/state/audit/audit.ts';
import { jobNamed, statusRow } from '../../../scheduler/state/core/apply-context.ts';
import { readMeta } from '../../../scheduler/state/core/state.ts';
import { payloadParts } from '../../../scheduler/state/events/payload-store.ts';
import {
  placeholderName,
  type RestoredRun,
  readSource,
  restoreSourceOf,
} from '../../../scheduler/state/model/job-restore.ts';
import type { RowSource } from '../../../scheduler/state/model/reader.ts';
import { decodeRow } from '../../../scheduler/state/model/row-bytes.ts';
import type { JobRow } from '../../../scheduler/state/model/rows.ts';
import type { JobRestore } from '../../../scheduler/state/model/status-row.ts';
import type { Storage } from '../../../store/storage.ts';
import { askIfFound } from '../common/ask-if-found.ts';
import { answerOf, type Session } from '../common/session.ts';
import { isArchive, openBackupArgument } from './backup-argument.ts';
import { locateLosses, locateRollback, notDeleted, type Rollback } from './locate-losses.ts';
import { warnOfDoubts } from './restore-doubts.ts';
import { type JobRestoreFlags, type Plan, restoreJob } from './restore-job.ts';
import type { RestoreProgress } from './restore-runs.ts';
import { withTemporaryStorages } from './temporary-storages.ts';

interface Target extends WantedJob {
  readonly live: Job | undefined;
  readonly deletions: readonly Version[];
  readonly restores: readonly RestoreProgress[];
  readonly hasKeptPosition: boolean;
}

type Snapshot = Pick<Plan, 'backup' | 'state'> & { readonly rows: Storage };

interface Planning {
  readonly session: Session;
  readonly argument: string;
  readonly flags: JobRestoreFlags;
  readonly cluster: AnswerOf<'cluster'>;
  readonly load: (file: string) => Promise<Snapshot>;
  readonly sorted: Storage;
  readonly findRollback: () => Promise<Rollback | undefined>;
}

const CONSISTENT = { consistent: 'true' } as const;

/** Without `names`, restores all jobs of the backup. */
export async function restoreNamedJobs(
  given: Session,
  argument: string,
  names: readonly string[] | undefined,
  flags: JobRestoreFlags,
): Promise<void> {
  const cluster = await checkCluster(given);
  const session: Session = { ...given, ask: retrying(given.ask, given.retryPolicy) };
  await withTemporaryStorages(async (openStorage) => {
    const snapshots = new Map<string, Snapshot>();
    const load = async (file: string): Promise<Snapshot> => {
      const snapshot =
        snapshots.get(file) ?? (await loadSnapshot(session, file, await openStorage(`${snapshots.size}`)));
      snapshots.set(file, snapshot);
      return snapshot;
    };
    const whole = names === undefined ? await openBackupArgument(argument, flags, session) : undefined;
    const targets: Target[] = [];
    for (const name of whole ? await jobNames(await load(whole.file)) : new Set(names))
      targets.push(await readTarget(session, name));
    const losses = whole ? undefined : await locateLosses(session, { ...flags, argument, cluster }, targets);
    let rollback: Promise<Rollback | undefined> | undefined;
    const findRollback: Planning['findRollback'] = () => {
      rollback ??= locateRollback({ ...flags, argument, cluster });
      return rollback;
    };
    const planning = { session, argument, flags, cluster, load, findRollback, sorted: await openStorage('sorted') };
    const plans = new Map<string, Plan>();
    for (const target of targets)
      plans.set(target.name, await planJob(planning, target, (whole ?? losses?.get(target.name)) as Loss));
    for (const plan of await parentsFirst(planning, plans)) await restoreJob(session, plan, flags);
  });
}

async function checkCluster({ ask, client }: Session): Promise<AnswerOf<'cluster'>> {
  if (!/^https?:/i.test(client.url)) throw new CodedError('invalid', "--job requires a server's http:// address");
  return answerOf(await ask({ operation: 'cluster' }));
}

async function readTarget(session: Session, name: string): Promise<Target> {
  // This needs the same role as the restore, even if the job does not exist.
  const restores = await askIfFound(session, { operation: 'job-restores', name, query: CONSISTENT });
  const live = await askIfFound(session, { operation: 'get', name, query: CONSISTENT });
  const versions = await askIfFound(session, { operation: 'versions', name, query: CONSISTENT });
  const deletions = (versions ?? []).filter((version) => version.deleted_at !== undefined);
  const deletedMs = deletions[0] && Date.parse(deletions[0].deleted_at ?? '');
  const items = restores?.items ?? [];
  const restoredStates = items.flatMap(({ source, done, backup_index: index, latest_payloads: isLatest = false }) =>
    done ? { origin: source.split('+')[0] ?? '', index, hasLatestPayloads: isLatest } : [],
  );
  const hasRestore = items.length > 0 || isRestorePlaceholder(live?.displayname ?? '');
  const progress = { hasRestore, restores: items, restoredStates, hasKeptPosition: restores?.kept_position === true };
  return { name, live, liveUid: live?.uid, deletions, deletedMs, ...progress };
}

async function loadSnapshot({ warn }: Session, file: string, rows: Storage): Promise<Snapshot> {
  const backup = await openBackup(file);
  if (backup.head.isJobsOnly)
    throw new CodedError('invalid', `${file} contains no runs: restore its jobs with --jobs-only`);
  await loadRows(readBackupFile(file), rows, ({ key, problem }) => warn(`the row ${key} ${problem}`));
  const state = { get: cachedRows(rows) as RowSource['get'], meta: readMeta(rows), pauses: [] };
  return { backup, rows, state };
}

async function jobNames({ rows }: Snapshot): Promise<readonly string[]> {
  const names: string[] = [];
  for await (const page of pagesOf(rows, 'job/'))
    names.push(...page.map(({ value }) => decodeRow<JobRow>(value).job.name));
  // A restored job is paused, which would block `carillon exec`.
  return names.filter((name) => name !== EXEC_JOB_NAME);
}

async function planJob(planning: Planning, target: Target, loss: Loss): Promise<Plan> {
  const { name, live, deletions, restores, restoredStates = [] } = target;
  const { session, flags, cluster, sorted } = planning;
  const { backup, rows, state } = await planning.load(loss.file);
  const row = jobNamed(state, name);
  if (row === undefined)
    throw new CodedError('not-found', `the backup has no job ${name}: carillon backup show --jobs lists its jobs`);
  const { purge } = loss;
  const isIntact = purge === undefined && live?.uid === row.uid && Date.parse(live.created_at) === row.createdMs;
  const rollback = isIntact ? await planning.findRollback() : undefined;
  if (isIntact && rollback === undefined) throw notDeleted(session, name);
  const lostJob = `${restoreSourceOf(row)}${rollback === undefined ? '' : `^${rollback.atMs}`}`;
  const origin = `${lostJob}${purge === undefined ? '' : `~${purge.index}`}`;
  const earlier = restores.filter(({ source }) => source.split('+')[0] === origin);
  const isRecreated = live !== undefined && live.displayname !== placeholderName(row);
  if (isRecreated && !(purge || rollback || earlier.length > 0 || flags.merge || flags.replace))
    throw new CodedError(
      'conflict',
      `job ${name} has been created again: --merge pauses it and adds the backup's runs and schedules, and --replace also restores its definition`,
    );
  const doneIndex = Math.max(0, ...earlier.map(({ done, backup_index: index }) => (done ? index : 0)));
  let isDone = doneIndex >= backup.head.index;
  // A purged run has also returned if the job was restored from a state before the purge.
  const before = restoredStates.filter((one) => one.origin === lostJob && one.index <= backup.head.index);
  const restoredIndex = Math.max(0, ...before.map(({ index }) => index));
  const restored = rollback === undefined ? [] : [(await planning.load(rollback.file)).state];
  try {
    if (restoredIndex > 0 && !isDone)
      restored.push(await loadRestored(planning, name, backup.head.uuid, restoredIndex));
  } catch (error) {
    // Repeating a finished restore succeeds, whichever backup it is given.
    if (doneIndex === 0 || !(error instanceof CodedError)) throw error;
    session.warn(`job ${name} was restored from an earlier state, and any later runs are not added: ${error.message}`);
    isDone = true;
  }
  const isOutdated = before.some((one) => one.index === restoredIndex && !one.hasLatestPayloads);
  const outdated = isOutdated ? restored.at(-1) : undefined;
  const choice = { ...loss, restored, outdated, isRollback: rollback !== undefined };
  const own = statusRow(state, row.uid).restores ?? [];
  if (!isDone) {
    const doubts = await sortJobRuns(state, row.uid, { rows, sorted }, choice);
    warnOfDoubts(session, { ...loss, ...doubts, row, own, live: restores });
  }
  const isMerged = earlier[0]?.merged ?? isRecreated;
  // A job that has read its stream from an earlier position has its own runs for these messages.
  const rereads =
    (purge === undefined || live?.uid !== row.uid) &&
    (isMerged || doneIndex > 0) &&
    Boolean(live?.nats_stream) &&
    !target.hasKeptPosition;
  const { uid } = row;
  async function* runs(): AsyncGenerator<RestoredRun> {
    for await (const run of sortedRuns(sorted, uid))
      yield rereads && run.cause === CAUSE.event && run.reason === undefined ? { ...run, ...INTERRUPTED } : run;
  }
  if (loss.nextPurgeIndex !== undefined)
    session.note(`job ${name} was purged again later: to undo that too, use --as-of entry:${loss.nextPurgeIndex - 1}`);
  const isOwn = backup.head.uuid === cluster.uuid;
  return {
    ...{ backup, cluster, state, row, live, deletions, isMerged, isDone, runs, isAddition: doneIndex > 0 },
    cause: purge ? 'purge' : rollback ? 'rollback' : 'deletion',
    knownRetries: loss.knownRetries,
    partsOf: (id) => loss.fates?.partsOf(id) ?? payloadParts(state, uid, id),
    hasLatestPayloads: loss.fates?.hasLatestPayloads === true,
    source: doneIndex === 0 ? origin : `${origin}+${doneIndex}`,
    reachesDeletion:
      purge !== undefined || (loss.reachesDeletion && isOwn && isLatestDeletion(session, row, own, deletions)),
  };
}

/** Returns the earlier state whose runs the job has already. */
async function loadRestored(
  { session, argument, flags, load }: Planning,
  name: string,
  clusterUuid: string,
  index: number,
): Promise<Plan['state']> {
  if (!(await isArchive(argument, {})))
    throw new CodedError('conflict', 'only a continuous backup can show which runs are missing');
  session.note(`job ${name} was restored as of entry ${index}: looking for later runs`);
  const request = { asOf: `entry:${index}`, timeline: flags.timeline, clusterUuid };
  return (await load((await openBackupArgument(argument, request, { ...session, note: () => {} })).file)).state;
}

/** Otherwise an earlier restore may have run the backlog, and its record was deleted with that job. */
function isLatestDeletion(
  session: Session,
  row: JobRow,
  own: readonly JobRestore[],
  deletions: readonly Version[],
): boolean {
  const [latest, earlier, third] = deletions;
  const isLatest = latest?.version === lastChangeOf(row).index;
  // The job that `earlier` deleted is the only other one that was created since `third`.
  const sinceMs = Date.parse(third?.deleted_at ?? '') || 0;
  const isUndone = own.some(({ source, isDone }) => {
    const { createdMs, isDeletion } = readSource(source);
    return isDone && isDeletion && createdMs >= sinceMs;
  });
  if (isLatest && earlier !== undefined && !isUndone)
    session.note(
      `a job of this name was also deleted at ${earlier.deleted_at}: pass that time as --as-of to select it`,
    );
  return isLatest;
}

async function parentsFirst({ session, flags }: Planning, plans: ReadonlyMap<string, Plan>): Promise<readonly Plan[]> {
  const ordered: Plan[] = [];
  const visited = new Set<Plan>();
  const visit = async (plan: Plan): Promise<void> => {
    if (visited.has(plan)) return;
    visited.add(plan);
    for (const name of plan.live === undefined || flags.replace ? triggersOf(plan.row.job).parents : []) {
      const parent = plans.get(name);
      if (parent !== undefined) await visit(parent);
      else if (!(await askIfFound(session, { operation: 'get', name, query: CONSISTENT })))
        throw new CodedError('conflict', `the parent job ${name} does not exist either: add --job ${name}`);
    }
    ordered.push(plan);
  };
  for (const plan of plans.values()) await visit(plan);
  return ordered;
}
