/** The run list's sections, in order: delayed (only on request), active (`open`, `backlog`) and finished (`ended`). */
export const RUN_LISTS = ['delayed', 'open', 'backlog', 'ended'] as const;
/** Their order with `view=activity`. */
export const ACTIVITY_LISTS: readonly RunCursor['list'][] = ['open', 'ended', 'backlog', 'delayed'];

export interface RunCursor {
  readonly list: (typeof RUN_LISTS)[number];
  /** Zero-padded sort key: a time in ms, or a position in one job's list. An index entry may follow. */
  readonly at: string;
  readonly run: string;
}

const DIGITS = 15;

/** Returns the cursor of an entry in a job's index of active runs. */
export function cursorAtEntry(list: RunCursor['list'], digits: string, run: string, entry: string): RunCursor {
  return { list, at: `${digits}${Buffer.from(entry).toString('base64url')}`, run };
}

export function entryOfCursor({ at }: RunCursor): string | undefined {
  return at.length === DIGITS ? undefined : Buffer.from(at.slice(DIGITS), 'base64url').toString();
}
