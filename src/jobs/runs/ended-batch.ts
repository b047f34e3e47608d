/** A batch whose runs have all ended, as the run of its follow-up job (`then`) sees it. */
export interface EndedBatch {
  readonly id: string;
  /** The job of the batch's runs. */
  readonly job: string;
  readonly runs: number;
  readonly succeeded: number;
  readonly failed: number;
  readonly cancelled: number;
  readonly missed: number;
  /** Runs of the request that were refused. They are not among `runs`. */
  readonly refused: number;
}
