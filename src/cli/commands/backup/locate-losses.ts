/** Finds the snapshot from which `restore --job` takes each job, with as few replays as possible. */
import { setTimeout as pause } from 'node:timers/promises';
import { findLosses, type Loss, type WantedJob } from '../../../backup/archive/lost-runs.ts';
import { basesFor, replayAvailable } from '../../../backup/archive/replay.ts';
import { chooseSpan, readSpans, type Span } from '../../../backup/archive/span.ts';
import { openStore } from '../../../backup/system-backup-location.ts';
import { CodedError } from '../../../base/errors.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import { formatTime } from '../common/output.ts';
import type { Session } from '../common/session.ts';
import { undoPurgeCommand } from '../common/undo-purge.ts';
import { type ArchiveFlags, isArchive } from './backup-argument.ts';
import {
  LAG_POLL_MS,
  LAG_WAIT_MS,
  readTarget,
  replayArchive,
  untilDeletionShipped,
  withReplays,
} from './replay-archive.ts';

export interface LossRequest extends ArchiveFlags {
  readonly argument: string;
  readonly merge?: boolean;
  readonly replace?: boolean;
  readonly cluster: Pick<AnswerOf<'cluster'>, 'uuid' | 'commit_index'>;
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
  const seemsUndeleted = ({ liveUid, deletedMs }: WantedJob): boolean =>
    isOwn && asOf === undefined && liveUid !== undefined && deletedMs === undefined;
  // The cluster forgets old versions, so search the archive if the user says that the job was recreated.
  const unknown = request.merge || request.replace ? undefined : jobs.find(seemsUndeleted);
  if (unknown !== undefined) throw notDeleted(session, unknown.name, otherTimelines(spans, span));
  const losses = isOwn
    ? await (asOf === undefined ? findDeletions : findLossesSince)(session, request, findSpan, jobs)
    : await withReplays(session, async (options, save) => {
        // If the log is broken, the search for each job below reports it.
        const end = await replayAvailable(span, target, options);
        const isReached =
          (end.problem === undefined && target.untilIndex === undefined) ||
          end.state.meta.appliedIndex === target.untilIndex;
        const found = new Map<string, Loss>();
        for (const { name, liveUid } of isReached ? jobs : []) {
          const uid = end.state.get(keys.name(name))?.uid;
          if (uid !== undefined && uid !== liveUid) found.set(name, { file: await save(end), reachesDeletion: false });
        }
        return found;
      });
  for (const job of jobs.filter(({ name }) => !losses.has(name))) {
    const { deletedMs } = job;
    const beforeDeletionOf = { ...job, isRecentOnly: deletedMs === undefined };
    const loss = await replayArchive(store, { ...choice, beforeDeletionOf, deletedMs }, session).catch(
      (error: unknown) => {
        if (!(error instanceof CodedError && error.code === 'not-found')) throw error;
        const since = formatTime(basesFor(span, target).at(-1)?.loggedMs ?? 0);
        const advice =
          deletedMs === undefined
            ? ` since ${since}: check the name, or pass a time at which the job existed as --as-of`
            : '';
        throw new CodedError('not-found', `${error.message}${advice}${otherTimelines(spans, span)}`);
      },
    );
    if (seemsUndeleted(job) && !loss.reachesDeletion) throw notDeleted(session, job.name, otherTimelines(spans, span));
    losses.set(job.name, loss);
  }
  return losses;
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

/** A purged run can be retried at any time, so the log must be read up to the present. */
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
    hasLiveJob ? span.lastIndex >= presentIndex : Math.max(span.firstMs, span.shippedMs) >= deletedMs;
  const deadlineMs = performance.now() + LAG_WAIT_MS;
  let span = await findSpan();
  for (; !isShipped(span) && performance.now() < deadlineMs; span = await findSpan()) await pause(LAG_POLL_MS);
  if (!hasLiveJob && deletedMs <= (asOf.untilMs ?? 0)) return new Map();
  const search = { jobs, asOf, until: hasLiveJob ? {} : { untilMs: deletedMs } };
  const { losses, end } = await withReplays(session, (options, save) => findLosses(span, { ...search, save }, options));
  const { appliedIndex, loggedMs } = end.state.meta;
  const problem = end.problem ?? `the archive ends at ${formatTime(loggedMs)}`;
  if (appliedIndex < presentIndex && [...losses.values()].some(({ purge }) => purge !== undefined))
    throw new CodedError(
      'conflict',
      `${problem}, so it cannot show which purged runs were retried later: try again when it is complete`,
    );
  if (end.problem !== undefined || !isShipped(span)) session.warn(problem);
  return new Map(losses);
}

function lastDeletionMs(jobs: readonly WantedJob[]): number {
  return jobs.reduce((lastMs, { deletedMs = 0 }) => Math.max(lastMs, deletedMs), 0);
}
