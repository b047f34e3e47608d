/**
 * One step of a bulk action, for every route that acts on a selector. It alternates between scanning and writing until
 * its time is up. Only one log entry is in flight at a time, so due jobs wait for at most one.
 */

import { shareOfEntry } from '../../../scheduler/state/runs/settle-failures.ts';
import { afterWrite } from '../../partial-write.ts';
import type { ApiContext } from '../../request.ts';
import { scanRuns } from '../scan.ts';
import type { Match, ScanProgress, ScanQuery } from '../scan-step.ts';
import type { BulkWriter } from './bulk-writer.ts';

/** A scan ends once its matches fill enough log entries. Each scan waits for a flush, so a longer step takes more. */
const ENTRIES_MIN = 5;
const STEP_MS_PER_ENTRY = 100;
/** Limits the memory for the matches, which is all that limits a preview. */
const ENTRIES_MAX = 50;

/** `accepts` may spare some of the matching runs. */
export async function actOnSelection(
  context: ApiContext,
  selection: Omit<ScanQuery, 'visit'>,
  writer: BulkWriter,
  accepts: (match: Match) => boolean = () => true,
): Promise<ScanProgress> {
  const { clock } = context;
  let cursor = selection.cursor ?? (await writer.fixStart(selection.nowMs));
  const untilMs = clock.monotonic() + selection.timeoutMs;
  const entriesMax = Math.min(ENTRIES_MAX, Math.max(ENTRIES_MIN, selection.timeoutMs / STEP_MS_PER_ENTRY));
  const sum = { scanned: 0, skippedPayloads: 0, partialOutputs: 0 };
  let total: number | null = null;
  let unknownJob: string | undefined;
  try {
    do {
      const byJob = new Map<string, Match[]>();
      let entries = 0;
      const visit = (match: Match): boolean => {
        if (!accepts(match)) return true;
        const matches = byJob.get(match.job.name) ?? [];
        if (matches.push(match) === 1) byJob.set(match.job.name, matches);
        entries += shareOfEntry(writer.action, match.row);
        // Jobs do not share entries.
        return writer.isPreview ? entries < ENTRIES_MAX : entries + byJob.size - 1 < entriesMax;
      };
      const progress = await scanRuns(context, { ...selection, cursor, timeoutMs: untilMs - clock.monotonic(), visit });
      total ??= progress.total;
      unknownJob = progress.unknownJob;
      for (const field of ['scanned', 'skippedPayloads', 'partialOutputs'] as const) sum[field] += progress[field];
      cursor = await writer.write(byJob, cursor, progress.next);
    } while (cursor !== null && writer.blockedBy === undefined && clock.monotonic() < untilMs);
  } catch (error) {
    throw writer.changed === 0 ? error : afterWrite(error, `the request has changed ${writer.changed} of the runs`);
  }
  return { ...sum, total, unknownJob, next: cursor };
}
