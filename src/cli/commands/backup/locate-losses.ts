/** Finds the snapshot from which `restore --job` takes each job, with as few replays as possible. */
import { setTimeout as pause } from 'node:timers/promises';
import { findLosses, type Loss, type WantedJob } from '../../../backup/archive/lost-runs.ts';
import { basesFor, type Replayed, replayAvailable } from '../../../backup/archive/replay.ts';
import { chooseSpan, readSpans, type Span } from '../../../backup/archive/span.ts';
import { pathOf } from '../../../backup/archive/timeline.ts';
import { openBackup } from '../../../backup/backup-file.ts';
import { openStore } from '../../../backup/system-backup-location.ts';
import { CodedError } from '../../../base/errors.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { undoPurgeCommand } from '../../../jobs/runs/undo-purge.ts';
import { findStatus } from '../../../scheduler/state/core/apply-context.ts';
import { UNKNOWN_RETRIES } from '../../../scheduler/state/model/job-restore.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import { formatTime } from '../common/output.ts';
import type { Session } from '../common/session.ts';
import { type ArchiveFlags, isArchive } from './backup-argument.ts';
import {
  LAG_POLL_MS,
  LAG_WAIT_MS,
  readTarget,
  replayArchive,
  SHIPPED_WITHIN_MS,
  untilDeletionShipped,
  withReplays,
} from './replay-archive.ts';

/** An archived state below this level does not count the retries of purged runs. */
const COUNTED_RETRIES_LEVEL = 16;

export interface LossRequest extends ArchiveFlags {
  readonly argument: string;
  readonly merge?: boolean;
  readonly replace?: boolean;
  readonly cluster: Pick<AnswerOf<'cluster'>, 'uuid' | 'commit_index'>;
}

export interface Rollback {
  readonly atMs: number;
  readonly file: string;
}

/** Returns a loss for each job, by name, or throws. */
export async function locateLosses(
  session: Session,
  request: LossRequest,
  jobs: readonly WantedJob[],
): Promise<ReadonlyMap<string, Loss>> {
  const { argument, cluster, asOf, timeline } = request;
  if (!(await isArchive(argument, request)))
    return new Map(jobs.map(({ name }) => [name, { file: argument, reachesDeletion: false }]));
  const [store, target] = [openStore(argument), readTarget(asOf)];
  const choice = { asOf, timeline, clusterUuid: cluster.uuid };
  const findSpan = async (): Promise<Span> => chooseSpan(await readSpans(store), { ...choice, ...target });
  const spans = await readSpans(store);
  if (spans.length === 0) throw new CodedError('invalid', `the archive in ${store.place} has no base backup`);
  const span = chooseSpan(spans, { ...choice, ...target });
  const isOwn = span.timeline.name.uuid === cluster.uuid;
  const isCurrent = isOwn && span.timeline.name.untilMs === undefined;
  const seemsUndeleted = ({ liveUid, deletedMs, hasRestore }: WantedJob): boolean =>
    isCurrent && asOf === undefined && liveUid !== undefined && deletedMs === undefined && !hasRestore;
  // The cluster forgets old versions, so search the archive if the user says that the job was recreated.
  const unknown = request.merge || request.replace ? undefined : jobs.find(seemsUndeleted);
  if (unknown !== undefined) throw notDeleted(session, unknown.name, otherTimelines(spans, span));
  const losses = isCurrent
    ? await (asOf === undefined ? findDeletions : findLossesSince)(session, request, findSpan, jobs)
    : await withReplays(session, async (options, save) => {
        const found = new Map<string, Loss>();
        // Only the search for each job below recognises a deletion that this cluster remembers.
        if (isOwn) return found;
        // If the log is broken, the search for each job below reports it.
        const end = await replayAvailable(span, target, options);
        const isReached =
          (end.problem === undefined && target.untilIndex === undefined) ||
          end.state.meta.appliedIndex === target.untilIndex;
        for (const { name, liveUid } of isReached ? jobs : []) {
          const uid = end.state.get(keys.name(name))?.uid;
          if (uid !== undefined && uid !== liveUid) found.set(name, { file: await save(end), reachesDeletion: false });
        }
        return found;
      });
  for (const job of jobs.filter(({ name }) => !losses.has(name))) {
    const { deletedMs } = job;
    const loss = await replayArchive(store, { ...choice, beforeDeletionOf: job, deletedMs }, session).catch(
      (error: unknown) => {
        if (!(error instanceof CodedError && error.code === 'not-found')) throw error;
        const advice = deletedMs === undefined ? ` since ${formatTime(span.firstMs)}: check the name` : '';
        throw new CodedError('not-found', `${error.message}${advice}${otherTimelines(spans, span)}`);
      },
    );
    if (seemsUndeleted(job) && !loss.reachesDeletion) throw notDeleted(session, job.name, otherTimelines(spans, span));
    // The deletion precedes `--as-of`. Only the later log shows whether its runs have been restored since.
    const index = isCurrent && asOf !== undefined && loss.reachesDeletion && (await openBackup(loss.file)).head.index;
    const later = index
      ? await findLossesSince({ ...session, note: () => {} }, { ...request, asOf: `entry:${index}` }, findSpan, [job])
      : undefined;
    losses.set(job.name, later?.get(job.name) ?? loss);
  }
  return losses;
}

/** If the cluster has left the timeline in `--timeline` by returning to a disk snapshot, returns its earliest state since. */
export async function locateRollback(request: LossRequest): Promise<Rollback | undefined> {
  const { argument, cluster, timeline, asOf } = request;
  if (timeline === undefined || !(await isArchive(argument, request))) return undefined;
  const spans = await readSpans(openStore(argument));
  const { uuid, untilMs: atMs } = chooseSpan(spans, { timeline, ...readTarget(asOf) }).timeline.name;
  if (uuid !== cluster.uuid || atMs === undefined) return undefined;
  const branch = spans.findLast(({ timeline: { name } }) => name.uuid === uuid && name.untilMs === undefined);
  const base = branch?.bases[0];
  if (base === undefined)
    throw new CodedError('conflict', "the cluster's new timeline has no base backup yet: try again in a minute");
  return { atMs, file: pathOf(base) };
}

export function notDeleted({ where }: Session, name: string, advice = ''): CodedError {
  return new CodedError(
    'conflict',
    `job ${name} has not been deleted since the backup, so a restore would repeat its runs\n` +
      `to undo a purge of the last hour: ${undoPurgeCommand(name, '1h')}${where}\n` +
      `to undo an older purge, restore from a continuous backup with an --as-of before the purge${advice}`,
  );
}

function otherTimelines(spans: readonly Span[], chosen: Span): string {
  return spans
    .filter((span) => span !== chosen && span.timeline.name.cluster === chosen.timeline.name.cluster)
    .map(
      ({ timeline, lastMs }) =>
        `\nfor a job of the cluster that ran until ${formatTime(lastMs)}, add --timeline ${timeline.id}`,
    )
    .join('');
}

/** Deletions after the same base backup share a replay. */
async function findDeletions(
  session: Session,
  { cluster }: LossRequest,
  findSpan: () => Promise<Span>,
  jobs: readonly WantedJob[],
): Promise<Map<string, Loss>> {
  await untilDeletionShipped(findSpan, { clusterUuid: cluster.uuid, deletedMs: lastDeletionMs(jobs) });
  const span = await findSpan();
  const found = new Map<string, Loss>();
  for (const base of span.bases) {
    const group = jobs.filter(
      ({ deletedMs = 0 }) => span.bases.findLast(({ loggedMs }) => loggedMs < deletedMs) === base,
    );
    if (group.length === 0) continue;
    const part = { ...span, bases: basesFor(span, { untilIndex: base.index }) };
    const search = { jobs: group, asOf: undefined, until: { untilMs: lastDeletionMs(group) } };
    const { losses } = await withReplays(session, (options, save) => findLosses(part, { ...search, save }, options));
    for (const [name, loss] of losses) found.set(name, loss);
  }
  return found;
}

/** A purged run can be retried at any time, so the log is read up to the present. */
async function findLossesSince(
  session: Session,
  request: LossRequest,
  findSpan: () => Promise<Span>,
  jobs: readonly WantedJob[],
): Promise<Map<string, Loss>> {
  const [asOf, presentIndex] = [readTarget(request.asOf), request.cluster.commit_index];
  const hasLiveJob = jobs.some(({ liveUid }) => liveUid !== undefined);
  const deletedMs = lastDeletionMs(jobs);
  const isShipped = (span: Span): boolean =>
    hasLiveJob
      ? Math.max(basesFor(span, asOf).at(-1)?.index ?? 0, span.shippedIndex) >= presentIndex
      : Math.max(span.firstMs, span.shippedMs) >= deletedMs;
  const startedMs = performance.now();
  // If a later base backup stays ahead of the segments, the log has a gap, which the replay reports.
  const mayCatchUp = ({ lastIndex }: Span): boolean =>
    performance.now() < startedMs + (hasLiveJob && lastIndex >= presentIndex ? SHIPPED_WITHIN_MS : LAG_WAIT_MS);
  let span = await findSpan();
  for (; !isShipped(span) && mayCatchUp(span); span = await findSpan()) await pause(LAG_POLL_MS);
  if (!hasLiveJob && deletedMs <= (asOf.untilMs ?? 0)) return new Map();
  const search = { jobs, asOf, until: hasLiveJob ? {} : { untilMs: deletedMs } };
  const { losses, end } = await withReplays(session, (options, save) => findLosses(span, { ...search, save }, options));
  const { appliedIndex, loggedMs } = end.state.meta;
  const problem = end.problem ?? `the archive ends at ${formatTime(loggedMs)}`;
  const found = new Map(losses);
  for (const { name, liveUid, deletedMs: knownMs } of jobs) {
    const loss = losses.get(name);
    const isLive = liveUid !== undefined && end.state.get(keys.name(name))?.uid === liveUid;
    const mayMeanDeletion = knownMs !== undefined || request.merge || request.replace;
    if (loss === undefined && isLive && end.problem !== undefined && !mayMeanDeletion)
      throw purgeBehindGap(session, name, span, end);
    if (loss?.purge === undefined) continue;
    if (appliedIndex < presentIndex && end.problem === undefined)
      throw new CodedError(
        'conflict',
        `${problem}, so it cannot show which purged runs were retried later: try again when it is complete`,
      );
    const isCounted = appliedIndex >= presentIndex || (isLive && end.state.meta.featureLevel >= COUNTED_RETRIES_LEVEL);
    const retries = isLive ? (findStatus(end.state, liveUid)?.purge?.retries ?? 0) : undefined;
    found.set(name, { ...loss, knownRetries: isCounted ? retries : UNKNOWN_RETRIES });
  }
  if (end.problem !== undefined || !isShipped(span)) session.warn(problem);
  return found;
}

function purgeBehindGap({ where }: Session, name: string, { bases }: Span, { problem, state }: Replayed): CodedError {
  const { appliedIndex, loggedMs } = state.meta;
  const next = bases.find(({ index }) => index > appliedIndex);
  const lines = [
    `${problem}, and no purge of job ${name} was found before this gap`,
    ...(next ? [`for a purge after ${formatTime(next.loggedMs)}, use --as-of entry:${next.index}`] : []),
    `for a purge in the gap, retry the cancelled runs that retention has kept: ${undoPurgeCommand(name, formatTime(loggedMs))}${where}`,
  ];
  return new CodedError('conflict', lines.join('\n'));
}

function lastDeletionMs(jobs: readonly WantedJob[]): number {
  return jobs.reduce((lastMs, { deletedMs = 0 }) => Math.max(lastMs, deletedMs), 0);
}
