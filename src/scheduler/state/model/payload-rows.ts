/** The rows of payloads that are stored apart from their runs (`stored-payloads.ts`). */

/** `payloads/<uid>`: a job's stored payloads, oldest first. Absent if there are none. */
export interface PayloadsRow {
  readonly type: 'payloads';
  readonly payloads: readonly PayloadEntry[];
}

export interface PayloadEntry {
  readonly id: string;
  readonly parts: number;
  /** The total length of its parts. */
  readonly storedBytes: number;
  readonly createdMs: number;
  /** The runs that use it, as `<cause><key>`: the first run and its retries. Empty while it is being uploaded. */
  readonly runs: readonly string[];
}

/** `payload/<uid>/<id>/<n>`. For a part of a result, the id is the run's `<cause><key>`. */
export interface PayloadPartRow {
  readonly type: 'payload';
  readonly data: string;
  /** The attempt whose result it is. */
  readonly execution?: string;
}
