/** Checkpoints: JSON that a worker's handler saves for the next attempt of its run. */

/** `checkpoint/<uid>/<cause><key>/<ordinal>`. Each target of a run on several nodes has its own. */
export interface CheckpointRow {
  readonly type: 'checkpoint';
  /** Compact JSON text, which the state machine never parses. A row with `null` stays, to turn away delayed saves. */
  readonly data: string;
  /** The attempt that saved it, or 0 if the run took it over from an earlier run. */
  readonly attempt: number;
  readonly seq: number;
  /** A handler that wrote it may have received a secret, so only operators see it. */
  readonly mayHaveSecret?: true;
}

/** What a retry or a restored run takes over. */
export type Checkpoint = Pick<CheckpointRow, 'data' | 'mayHaveSecret'>;

export interface SaveCheckpoint extends Pick<CheckpointRow, 'data' | 'seq'> {
  readonly type: 'save-checkpoint';
  readonly execution: string;
  readonly fence: number;
}
