/** Row types for kept failures (`failures/kept-failures.ts`). */

/** `failure/<uid>/<n>`: a failed run that waits to be retried or discarded. `n` is its number in the history. */
export interface FailureRow {
  readonly type: 'failure';
  /** As `<cause><key>`. */
  readonly run: string;
  readonly atMs: number;
  /** The id of its `ErrorGroup`. */
  readonly group: string;
  /** Its key in that group's `messages`. Absent if it is not counted there. */
  readonly message?: string;
  /** Copies from the run, so that a filter need not read payloads. */
  readonly key?: string;
  readonly concurrencyKey?: string;
  readonly runType?: string;
  /** A restore or recovery ended the run, so the job's limits do not apply to it. */
  readonly isInterrupted?: true;
  /** The run has left the job's history, so it is deleted with this row. */
  readonly isUnlisted?: true;
  /** No longer kept: the row is in the list of its job's `PurgeRow`. */
  readonly isPurged?: true;
  /** The numbers of its neighbours. */
  readonly older: number | null;
  readonly newer: number | null;
}

/** `errors/<uid>`: the job's kept failures, counted by error and type. Absent if there are none. */
export interface ErrorsRow {
  readonly type: 'errors';
  readonly groups: readonly ErrorGroup[];
}

export interface ErrorGroup {
  readonly id: string;
  /** The fingerprint of its runs. */
  readonly error: string;
  /** The type of its runs. */
  readonly type?: string;
  readonly count: number;
  /** The number of runs by the hash of their error. It omits runs beyond `MESSAGES_MAX` errors, or from before level 18. */
  readonly messages?: Readonly<Record<string, number>>;
  readonly firstMs: number;
  readonly lastMs: number;
}
