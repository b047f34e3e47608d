/** Finds the period that each timeline covers, and selects the timeline that a user means. */
import { CodedError } from '../../base/errors.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { decodeCommand } from '../../scheduler/state/model/command.ts';
import { readBackupName, type TreeStore } from '../backup-store.ts';
import { readStoredHead, type StoredBackup } from '../catalog.ts';
import { type Base, download, listTimelines, type SegmentFile, type Timeline } from './timeline.ts';

export interface Span {
  readonly timeline: Timeline;
  /** Oldest first, and never empty. */
  readonly bases: readonly Base[];
  readonly firstMs: number;
  /** The latest time in the last segment or base backup. */
  readonly lastMs: number;
  readonly lastIndex: number;
  /** The end of the last segment. A new base backup can be stored before the entries that precede it. */
  readonly shippedMs: number;
  readonly shippedIndex: number;
  /** Signs of a later cluster with the same name that has no timeline to choose. */
  readonly rivals?: readonly { readonly text: string; readonly atMs: number }[];
}

export interface TimelineChoice {
  /** A timeline's ID, a prefix of it, or a cluster name. */
  readonly timeline?: string | undefined;
  /** Without `timeline`, selects this cluster's timeline, if it has only one. */
  readonly clusterUuid?: string | undefined;
  readonly untilMs?: number;
}

export async function readSpans(store: TreeStore): Promise<readonly Span[]> {
  const timelines = await listTimelines(store);
  const scheduled: (StoredBackup & { readonly cluster: string })[] = [];
  for (const file of timelines.length === 0 ? [] : await store.list('carillon-')) {
    const taken = readBackupName(file.name);
    if (taken !== undefined) scheduled.push({ ...file, ...taken, head: await readStoredHead(store, file.name) });
  }
  const spans = await Promise.all(timelines.map((timeline) => readSpan(timeline, scheduled)));
  const withoutBase = timelines.filter((_timeline, at) => spans[at] === undefined);
  return spans
    .filter((span) => span !== undefined)
    .map((span) => {
      const { cluster, uuid } = span.timeline.name;
      const newer = scheduled.filter(
        (one) => one.cluster === cluster && one.head?.uuid !== uuid && one.atMs > span.lastMs,
      );
      const rivals = [
        ...withoutBase
          .filter(({ name }) => name.cluster === cluster)
          .map(({ id }) => ({ text: `timeline ${id} has no base backup`, atMs: span.lastMs + 1 })),
        ...newer.map(({ name, atMs }) => ({ text: `the backup ${name} is newer`, atMs })),
      ];
      return { ...span, rivals };
    });
}

/** Returns undefined if the timeline has no base backup. */
export async function readSpan(timeline: Timeline, scheduled: readonly StoredBackup[]): Promise<Span | undefined> {
  const bases = await timeline.bases(scheduled);
  const [oldest, newest] = [bases[0], bases.at(-1)];
  if (oldest === undefined || newest === undefined) return undefined;
  const files = await timeline.lastSegments();
  const shippedIndex = files[0]?.last ?? 0;
  const lastIndex = Math.max(newest.index, shippedIndex);
  const shippedMs = await lastLoggedMs(timeline, files);
  const lastMs = Math.max(newest.loggedMs, shippedMs);
  return { timeline, bases, firstMs: oldest.loggedMs, lastMs, lastIndex, shippedMs, shippedIndex };
}

/** The last segments may be damaged, or have only the empty entries of new leaders. */
export const SEARCHED_MAX = 5;

export async function lastLoggedMs(timeline: Timeline, files: readonly SegmentFile[]): Promise<number> {
  for (const file of files.slice(0, SEARCHED_MAX)) {
    // A replay that needs the file reports the failure.
    const segment = await timeline.unpack(file, await download(file).catch(() => new Uint8Array()));
    const entry = segment?.entries.findLast(({ kind }) => kind === 'command');
    if (entry !== undefined) return decodeCommand(entry.data).nowMs;
  }
  return 0;
}

/** Throws `invalid`, with a list of the timelines, unless exactly one can be meant. */
export function chooseSpan(
  spans: readonly Span[],
  { timeline: wanted, clusterUuid, untilMs = Infinity }: TimelineChoice,
): Span {
  const hasStarted = ({ firstMs }: Span): boolean => firstMs <= untilMs;
  const [exact, branch] = spans.filter((span) =>
    wanted === undefined ? span.timeline.name.uuid === clusterUuid && hasStarted(span) : span.timeline.id === wanted,
  );
  if (exact !== undefined && branch === undefined) return exact;
  const matching = spans.filter(({ timeline: { id, name } }) => id.startsWith(wanted ?? '') || name.cluster === wanted);
  // A timeline that ends earlier may belong to an idle cluster, so it can still be meant.
  const [chosen, other] = matching.length === 1 ? matching : matching.filter(hasStarted);
  if (chosen !== undefined && other === undefined) {
    const { id } = chosen.timeline;
    const rival = chosen.rivals?.findLast(({ atMs }) => atMs <= untilMs);
    if (rival === undefined || (wanted && id.startsWith(wanted))) return chosen;
    throw new CodedError(
      'invalid',
      `the archive ends at ${writeInstant(chosen.lastMs)} and may be obsolete: ${rival.text}. To use it anyway, add --timeline ${id}`,
    );
  }
  const problem =
    other !== undefined
      ? 'the archive has several timelines: choose one with --timeline'
      : `no timeline ${matching.length === 0 ? `matches '${wanted}'` : `reaches back to ${writeInstant(untilMs)}`}`;
  const lines = spans.toSorted((left, right) => left.firstMs - right.firstMs).map(spanText);
  throw new CodedError('invalid', [problem, ...lines].join('\n  '));
}

export function spanText({ timeline: { id, name }, firstMs, lastMs }: Span): string {
  return `${id}  cluster ${name.cluster}, from ${writeInstant(firstMs)} to ${writeInstant(lastMs)}`;
}
