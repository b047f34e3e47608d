/** The position of a scan between two requests. Any server can continue from it. */

import type { QueryParser } from '../query-parsers.ts';

/** The next run to examine. */
export interface ScanCursor {
  readonly job: string;
  /** As `<cause><key>`, after its due time in a scan by due time; a `queuePosition`; or '' for the start of the job. */
  readonly run: string;
  /** The target and attempt at which a text search continues. Attempt 0 is the run's own fields. */
  readonly ordinal: number;
  readonly attempt: number;
  /** How many requests for this job's output another server has left unanswered. */
  readonly timeouts: number;
  /** Absent in the cursor of a search. */
  readonly start?: ScanStart | undefined;
  /** For "run now": see `PromotionCursor`. */
  readonly floorMs?: number | undefined;
}

export interface ScanStart {
  /** The time of the first request, to which relative times such as `1h` refer. */
  readonly nowMs: number;
  /** The time of the newest log entry at the first request. Later runs are not selected. */
  readonly loggedMs: number;
  /** The `group` of the job's newest run when the scan reached the job, for runs of the same millisecond; or ''. */
  readonly group: string;
}

const CURSOR =
  /^([\w-]{1,340})\.([a-z0-9]{0,37}|Q[a-z0-9-]{1,160})\.(\d{1,9})\.(\d{1,9})\.(\d)(?:\.(\d{1,14})\.(\d{1,15})\.(\d{0,22}))?(?:_(\d{1,15}))?$/;

export const scanCursor: QueryParser<ScanCursor> = {
  allowed: 'the `next` of an earlier response',
  read(text) {
    const [, name, run = '', ordinal, attempt, timeouts, nowMs, loggedMs, group, floorMs] = CURSOR.exec(text) ?? [];
    if (name === undefined) return undefined;
    return {
      job: Buffer.from(name, 'base64url').toString(),
      run,
      ordinal: Number(ordinal),
      attempt: Number(attempt),
      timeouts: Number(timeouts),
      floorMs: floorMs === undefined ? undefined : Number(floorMs),
      start: group === undefined ? undefined : { nowMs: Number(nowMs), loggedMs: Number(loggedMs), group },
    };
  },
};

export function writeScanCursor({ job, run, ordinal, attempt, timeouts, start, floorMs }: ScanCursor): string {
  const fixed = start === undefined ? [] : [start.nowMs, start.loggedMs, start.group];
  return (
    [Buffer.from(job).toString('base64url'), run, ordinal, attempt, timeouts, ...fixed].join('.') +
    (floorMs ? `_${floorMs}` : '')
  );
}
