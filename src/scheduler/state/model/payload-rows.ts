/** The rows of payloads that are stored apart from their runs (`stored-payloads.ts`). */

/** Per job. `payload-quota.ts` explains what it applies to. */
export const PAYLOAD_QUOTA = { count: 1_000, bytes: 128 * 1024 * 1024 } as const;

/** Takes the place of a run in `PayloadEntry.runs` until a batch's follow-up is started or refused. */
export const FOLLOW_UP = 'follow-up';

/** `payloads/<uid>`: absent if the job has no stored payloads. */
export interface PayloadsRow {
  readonly type: 'payloads';
  /** The payloads that are not pinned, oldest first. */
  readonly payloads: readonly PayloadEntry[];
  /** The totals of the others; absent if there are none. */
  readonly pinned?: { readonly count: number; readonly bytes: number };
}

/** `pinned-payload/<uid>/<id>`: a payload that is exempt from the quota. The index `pinned-payloads/<uid>` has the IDs. */
export interface PinnedPayloadRow {
  readonly type: 'pinned-payload';
  readonly entry: PayloadEntry;
}

export interface PayloadEntry {
  readonly id: string;
  readonly parts: number;
  /** The total length of its parts. */
  readonly storedBytes: number;
  readonly createdMs: number;
  /** The runs that use it, as `<cause><key>`: the first run and its retries. Empty while it is being uploaded. */
  readonly runs: readonly string[];
  /** The hash of each part's row, so that it can be deleted unread. Absent once a part has changed, and in rows stored before level 17. */
  readonly hashes?: readonly number[];
  /** Eviction has found that its last run failed, and need not read that run again. */
  readonly isOfFailure?: true;
}

/** `payload/<uid>/<id>/<n>`. For a part of a result, the id is the run's `<cause><key>`. */
export interface PayloadPartRow {
  readonly type: 'payload';
  readonly data: string;
  /** The attempt whose result it is. */
  readonly execution?: string;
}
