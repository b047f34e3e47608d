/** Finds the last archived state that has a deleted job, searching backwards from one base backup to the next. */
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import { readBackup } from '../read-backup.ts';
import { BrokenLog, readLog } from './read-log.ts';
import { basesFor, type Replayed, type ReplayOptions, type ReplayTarget, replay, replayAvailable } from './replay.ts';
import type { Span } from './span.ts';
import type { Base } from './timeline.ts';

export interface DeletedJob {
  readonly name: string;
  /** The job that now has this name, which is not the deleted one. */
  readonly liveUid?: string | undefined;
}

export interface BeforeDeletion extends Replayed {
  /** The next entry deletes the job. Otherwise the archive ends or has a gap here, and the job may have continued. */
  readonly reachesDeletion: boolean;
}

/** Returns undefined if no state up to `target` has such a job. */
export async function replayBeforeDeletion(
  span: Span,
  target: ReplayTarget,
  { name, liveUid }: DeletedJob,
  options: ReplayOptions,
): Promise<BeforeDeletion | undefined> {
  const bases = basesFor(span, target);
  let atStart: Traces | undefined;
  for (const [at, base] of [...bases.entries()].reverse()) {
    const next = bases[at + 1];
    if (next !== undefined) {
      const atEnd = atStart ?? (await readTraces(next, name, options));
      atStart = await readTraces(base, name, options);
      const isRuledOut = atEnd && atStart && !atEnd.hasVersions && atEnd.audit.first <= atStart.audit.next;
      if (isRuledOut || !(await mayDelete(span, name, [base.index, next.index], options))) continue;
    }
    // A deletion in the log may have been refused, which only applying it shows.
    let deletedIndex: number | undefined;
    const onEvents: ReplayOptions['onEvents'] = (index, events) => {
      if (events.some((event) => event.type === 'job-deleted' && event.name === name)) deletedIndex = index;
    };
    const part = next === undefined ? span : { ...span, bases: bases.slice(0, at + 1), lastIndex: next.index };
    const end = await replayAvailable(part, target, { ...options, onEvents });
    if (end.problem !== undefined) options.warn(end.problem);
    const uid = end.state.get(keys.name(name))?.uid;
    if (uid !== undefined && uid !== liveUid) {
      const index = end.state.meta.appliedIndex;
      const stoppedAtTarget = next === undefined && end.problem === undefined && index < span.lastIndex;
      return stoppedAtTarget && (await mayDelete(span, name, [index, index + 1], options))
        ? replayBeforeDeletion(span, { untilIndex: index + 1 }, { name, liveUid }, options)
        : { ...end, reachesDeletion: false };
    }
    if (deletedIndex !== undefined)
      return { ...(await replay(span, { untilIndex: deletedIndex - 1 }, options)), reachesDeletion: true };
  }
  return undefined;
}

/**
 * A deleted job leaves its versions until the deletion's audit record is dropped. Two base backups can therefore show that
 * the log between them has no such deletion, which spares a mistyped name the download of every segment.
 */
interface Traces {
  readonly hasVersions: boolean;
  /** The range of the audit records of changes. */
  readonly audit: { readonly first: number; readonly next: number };
}

/** Returns undefined if the base backup cannot be read. A replay that needs it reports that. */
async function readTraces(base: Base, name: string, { onProgress }: ReplayOptions): Promise<Traces | undefined> {
  const versionsKey = keys.versions(name);
  let hasVersions = false;
  let meta: MetaRow | undefined;
  try {
    for await (const items of readBackup(base.store.read(base.name))) {
      onProgress(`searching for job ${name} in ${base.name}`);
      for (const item of items) {
        if (item.type !== 'row') continue;
        hasVersions ||= item.row.key === versionsKey;
        if (item.row.key === keys.meta) meta = decodeRow<MetaRow>(Buffer.from(item.row.value));
      }
    }
  } catch {
    return undefined;
  }
  return meta?.audit?.change && { hasVersions, audit: meta.audit.change };
}

/** Searches the entries' text, which is far quicker than applying them. */
export async function mayDelete(
  { timeline }: Span,
  name: string,
  [after, until]: readonly [after: number, until: number],
  { onProgress }: ReplayOptions,
): Promise<boolean> {
  try {
    for await (const entries of readLog(timeline, after, until)) {
      onProgress(`searching for the deletion at entry ${entries[0]?.index}`);
      for (const { data } of entries) {
        const text = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
        if (text.includes('"delete-job"') && text.includes(JSON.stringify(name))) return true;
      }
    }
    return false;
  } catch (error) {
    if (error instanceof BrokenLog) return true;
    throw error;
  }
}
