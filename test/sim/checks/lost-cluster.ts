/** Describes the lost cluster from which this one was restored. */
export interface LostCluster {
  /** Jobs in the backup. */
  readonly uids: readonly string[];
  /** All runs that it started, including those after the backup, unless `run now` started them early. */
  readonly runs: ReadonlySet<string>;
  /** The highest index that it used for IDs. */
  readonly index: number;
}
