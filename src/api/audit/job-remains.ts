/** The pauses, stream position and statistics that a deleted job gets back when one of its versions is restored. */
import { definedFields } from '../../base/defined-fields.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { shellQuote } from '../../jobs/options/split-words.ts';
import { activeTypePauses, hasPauseEnded, type Pause, reasonSuffix } from '../../jobs/pause.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { resumedPosition } from '../../scheduler/state/jobs/kept-position.ts';
import type { JobRemains } from '../../scheduler/state/model/audit-rows.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { type ApiContext, clusterNow } from '../request.ts';
import type { VersionView } from '../state/job-versions.ts';

interface VersionRestore {
  /** Newest first. */
  readonly versions: readonly VersionView[];
  readonly version: VersionView;
  /** The job that has the name before the restore. */
  readonly live: JobView | undefined;
}

export function remainsOf(context: ApiContext, restore: VersionRestore): JobRemains | undefined {
  const [pause, stream] = [deletedPause(context, restore), streamOf(context, restore)];
  const hasStatistics = restore.versions.some(({ deleted }) => deleted?.statistics !== undefined);
  const typePauses = deletedTypePauses(context, restore);
  const remains = definedFields({
    pause,
    typePauses: typePauses.length > 0 ? typePauses : undefined,
    stream,
    statisticsSinceMs: hasStatistics ? restore.version.atMs : undefined,
  });
  return Object.keys(remains).length === 0 ? undefined : remains;
}

export function remainsWarnings(context: ApiContext, restore: VersionRestore): readonly string[] {
  const { versions, version, live } = restore;
  const { name, natsStream } = version.job;
  const warnings: string[] = [];
  const pause = deletedPause(context, restore);
  if (pause !== undefined && live === undefined)
    warnings.push(
      `job ${name} is paused, as at its deletion${reasonSuffix(pause.reason)}; to end that: carillon job resume ${shellQuote(name)}`,
    );
  else if (pause !== undefined && (!live?.paused || hasPauseEnded(live.paused, clusterNow(context))))
    warnings.push(
      `job ${name} was paused at its deletion${reasonSuffix(pause.reason)}, but is not now; to pause it: carillon job pause ${shellQuote(name)}`,
    );
  for (const { runType, reason } of deletedTypePauses(context, restore)) {
    const [subject, flags] = [`type ${runType} of job ${name}`, `${shellQuote(name)} --type ${runType}`];
    if (live === undefined)
      warnings.push(
        `${subject} is paused, as at its deletion${reasonSuffix(reason)}; to end that: carillon queue resume ${flags}`,
      );
    else if (!activeTypePauses(live, clusterNow(context)).some((one) => one.runType === runType))
      warnings.push(
        `${subject} was paused at its deletion${reasonSuffix(reason)}, but is not now; to pause it: carillon queue pause ${flags}`,
      );
  }
  const reader = versions.find((one) => one.deleted !== undefined && one.job.natsStream === natsStream);
  if (reader?.deleted && lostStream(reader) && live?.streamCursor === undefined && !streamOf(context, restore))
    warnings.push(
      `the deletion of job ${name} did not keep its position in stream ${natsStream}, so stored messages run again from the oldest, unless starts_at is ${writeInstant(reader.deleted.atMs)} or later`,
    );
  const { stream, owedRuns = 0 } = reader?.deleted ?? {};
  if (stream !== undefined && owedRuns > 0 && live?.streamCursor === undefined)
    warnings.push(
      `job ${name} continues in stream ${natsStream} after message ${stream.cursor.sequence}, so the ${pluralize(owedRuns, 'unfinished or failed run')} that its deletion removed will not run. To get that work back, run carillon restore BACKUP --job ${shellQuote(name)} --merge, or delete the job and create it with a starts_at before those messages`,
    );
  return warnings;
}

/** Whether the version ended with a deletion that kept no position in its stream, as in rows stored before level 17. */
export function lostStream({ job, deleted }: VersionView): boolean {
  return deleted !== undefined && (deleted.stream ?? deleted.isStreamUnread) === undefined && job.natsStream !== '';
}

/** The deletion of the job that the version belonged to. */
function deletionOf({ versions, version }: VersionRestore): VersionView['deleted'] {
  return versions.findLast(({ index, deleted }) => index >= version.index && deleted)?.deleted;
}

/** Undefined if the pause has ended. */
function deletedPause(context: ApiContext, restore: VersionRestore): Pause | undefined {
  const pause = deletionOf(restore)?.pause;
  return pause && !hasPauseEnded(pause, clusterNow(context)) ? pause : undefined;
}

function deletedTypePauses(context: ApiContext, restore: VersionRestore): readonly Pause[] {
  return activeTypePauses(deletionOf(restore) ?? {}, clusterNow(context));
}

/** The latest position, whichever version is restored: an earlier one would repeat messages. */
function streamOf({ backend }: ApiContext, { versions, version }: VersionRestore): JobRemains['stream'] {
  const stream = versions
    .map(({ deleted }) => deleted?.stream)
    .find((one) => one?.cursor.stream === version.job.natsStream);
  return stream && resumedPosition(stream, backend.jobs.restoredMs());
}
