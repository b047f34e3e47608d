/** Replays a continuous backup in a temporary directory, and reports its progress. */
import { rmSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import {
  type BeforeDeletion,
  type DeletedJob,
  mayDelete,
  replayBeforeDeletion,
} from '../../../backup/archive/before-deletion.ts';
import {
  packReplayed,
  type Replayed,
  type ReplayOptions,
  type ReplayTarget,
  replay,
} from '../../../backup/archive/replay.ts';
import { chooseSpan, readSpans, type Span } from '../../../backup/archive/span.ts';
import { backupName, type TreeStore } from '../../../backup/backup-store.ts';
import { CodedError } from '../../../base/errors.ts';
import { parseDuration } from '../../../jobs/schedule/time/duration.ts';
import { isNow, parseInstant } from '../../../jobs/schedule/time/instant.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import { openLevelStorage } from '../../../store/level-storage.ts';
import type { Storage } from '../../../store/storage.ts';
import { exitOnSignals } from '../../exit-codes.ts';
import { formatTime } from '../common/output.ts';
import type { Session } from '../common/session.ts';
import { createDirectory } from './temporary-storages.ts';

export interface ArchiveRequest {
  readonly asOf?: string | undefined;
  readonly timeline?: string | undefined;
  /** Without `timeline`, selects the timeline of this cluster. */
  readonly clusterUuid?: string | undefined;
  /** Stops just before the latest deletion of this job. */
  readonly beforeDeletionOf?: DeletedJob;
  /** When the cluster `clusterUuid` deleted it. Without `asOf`, the archive must reach this time. */
  readonly deletedMs?: number | undefined;
}

export interface BackupArgument {
  /** An ordinary backup. A replayed one is removed when the process exits. */
  readonly file: string;
  readonly isReplayed: boolean;
  /** The next log entry deletes the job in `beforeDeletionOf`. */
  readonly reachesDeletion: boolean;
}

const CLOCK_SKEW_MS = 60_000;
const PROGRESS_EVERY_MS = 5_000;
/** By then, a deletion from just before the command has been shipped. */
export const SHIPPED_WITHIN_MS = 6_000;
export const LAG_WAIT_MS = 30_000;
export const LAG_POLL_MS = 1_000;

export async function replayArchive(
  store: TreeStore,
  request: ArchiveRequest,
  reporter: Pick<Session, 'note' | 'warn'>,
): Promise<BackupArgument> {
  const target = readTarget(request.asOf);
  const findSpan = async (): Promise<Span> => {
    const spans = await readSpans(store);
    if (spans.length === 0) throw new CodedError('invalid', `the archive in ${store.place} has no base backup`);
    return chooseSpan(spans, { ...request, ...target });
  };
  await untilDeletionShipped(findSpan, request);
  return withReplays(reporter, async (options, save) => {
    const replayed = await replayRequest(findSpan, target, request, options);
    return { file: await save(replayed), isReplayed: true, reachesDeletion: replayed.reachesDeletion };
  });
}

/** Gives `work` temporary storage for replays. `save` writes a state to a backup file, which lasts until the process exits. */
export async function withReplays<Result>(
  { note, warn }: Pick<Session, 'note' | 'warn'>,
  work: (options: ReplayOptions, save: (replayed: Replayed) => Promise<string>) => Promise<Result>,
): Promise<Result> {
  exitOnSignals();
  const directory = createDirectory();
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
  let storage: Storage | undefined;
  const discard = async (): Promise<void> => {
    await storage?.close();
    storage = undefined;
    await rm(join(directory, 'state'), { recursive: true, force: true });
  };
  let reportedMs = performance.now();
  const options: ReplayOptions = {
    warn,
    async openStorage() {
      await discard();
      storage = await openLevelStorage(join(directory, 'state'));
      return storage;
    },
    onProgress(text) {
      if (performance.now() - reportedMs < PROGRESS_EVERY_MS) return;
      reportedMs = performance.now();
      note(text);
    },
  };
  let saved = { index: -1, file: '' };
  const save = async (replayed: Replayed): Promise<string> => {
    const { cluster, appliedIndex: index, loggedMs } = replayed.state.meta;
    if (saved.index === index) return saved.file;
    await promisify(replayed.state.flush.bind(replayed.state))();
    saved = { index, file: join(await mkdtemp(join(directory, 'backup-')), backupName(cluster, loggedMs)) };
    await writeFile(saved.file, packReplayed(replayed, options), { mode: 0o600 });
    note(
      `replayed the archive of cluster ${cluster} to ${formatTime(loggedMs)} (to repeat or resume, use --as-of entry:${index})`,
    );
    return saved.file;
  };
  try {
    return await work(options, save);
  } finally {
    await discard();
  }
}

/** A lagging archive lacks the job's latest runs. */
export async function untilDeletionShipped(
  findSpan: () => Promise<Span>,
  { asOf, clusterUuid, deletedMs }: ArchiveRequest,
): Promise<void> {
  if (asOf !== undefined || deletedMs === undefined) return;
  for (const untilMs = performance.now() + LAG_WAIT_MS; ; await pause(LAG_POLL_MS)) {
    const { timeline, firstMs, lastMs, lastIndex, shippedMs } = await findSpan();
    if (timeline.name.uuid !== clusterUuid || Math.max(firstMs, shippedMs) >= deletedMs) return;
    if (performance.now() <= untilMs) continue;
    // The log has a gap before a later base backup, which the replay reports.
    if (lastMs >= deletedMs) return;
    throw new CodedError(
      'conflict',
      `the archive ends at ${formatTime(lastMs)}, before the deletion: try again when it has caught up, or give up the later runs with --as-of entry:${lastIndex}`,
    );
  }
}

async function replayRequest(
  findSpan: () => Promise<Span>,
  target: ReplayTarget,
  { beforeDeletionOf: job, asOf }: ArchiveRequest,
  options: ReplayOptions,
): Promise<BeforeDeletion> {
  const shippedMs = performance.now() + SHIPPED_WITHIN_MS;
  const span = await findSpan();
  if ((target.untilMs ?? 0) > span.lastMs)
    options.warn(
      `the archive ends earlier, at ${formatTime(span.lastMs)}: the cluster was idle, or later changes are missing`,
    );
  if (job === undefined) return { ...(await replay(span, target, options)), reachesDeletion: false };
  let found = await replayBeforeDeletion(span, target, job, options);
  if (found?.reachesDeletion !== true && asOf === undefined) {
    await pause(Math.max(0, shippedMs - performance.now()));
    const later = await findSpan();
    if (await mayDelete(later, job.name, [span.lastIndex, later.lastIndex], options))
      found = await replayBeforeDeletion(later, target, job, options);
  }
  if (found !== undefined) return requireUnbroken(found, target);
  const latest = job.liveUid === undefined ? undefined : await replay(span, target, options);
  if (latest?.state.has(keys.name(job.name))) return { ...latest, reachesDeletion: false };
  throw new CodedError('not-found', `timeline ${span.timeline.id} of the archive has no job '${job.name}'`);
}

/** As with a lag, the runs after an unreadable segment would be lost for good, although the fault may be temporary. */
function requireUnbroken(found: BeforeDeletion, { untilIndex, untilMs }: ReplayTarget): BeforeDeletion {
  const { appliedIndex, loggedMs } = found.state.meta;
  if (found.problem === undefined || appliedIndex === untilIndex || loggedMs === untilMs) return found;
  throw new CodedError(
    'invalid',
    `the archive cannot be read past ${formatTime(loggedMs)}, before the deletion: try again when it is repaired, or give up the later runs with --as-of entry:${appliedIndex}`,
  );
}

export function readTarget(asOf: string | undefined): ReplayTarget {
  if (asOf === undefined) return {};
  const index = /^entry:(\d{1,15})$/.exec(asOf)?.[1];
  if (index !== undefined) return { untilIndex: Number(index) };
  const agoMs = isNow(asOf) ? 0 : parseDuration(asOf);
  const untilMs = agoMs === undefined ? parseInstant(asOf) : Date.now() - Math.abs(agoMs);
  if ((untilMs ?? 0) > Date.now() + CLOCK_SKEW_MS) throw new CodedError('invalid', `--as-of ${asOf} is in the future`);
  if (untilMs !== undefined) return { untilMs };
  throw new CodedError(
    'invalid',
    `--as-of ${asOf}: use a time with an offset, such as 2026-12-24T18:00:00Z, a duration such as 10m, or entry:INDEX`,
  );
}
