/** Sizes and durations of the benchmarks. Tests use small values. */
export interface Scale {
  /** Duration of each timed measurement. */
  readonly seconds: number;
  /**
   * The warm-up ends after this many calls or after `warmUpSeconds`, whichever comes first. V8 needs thousands of calls
   * to compile the hot paths, and production nodes are long-lived.
   */
  readonly warmUpCalls: number;
  readonly warmUpSeconds: number;
  /** Repetitions of each measurement, of which the best is reported. Useful on machines with background load. */
  readonly bestOf: number;
  readonly clientCounts: readonly number[];
  readonly bulkInFlight: number;
  readonly workflowsInFlight: number;
  readonly herdJobs: number;
  readonly herdEverySeconds: number;
  readonly herdSeconds: number;
  readonly putClients: number;
  readonly fileJobs: number;
  readonly listJobs: number;
  /** Stored jobs for `page`, with ten runs each. */
  readonly pageJobs: number;
  /** How often each page is requested, with different search terms each time. */
  readonly pageRounds: number;
  /** Numbers of stored jobs for `jobs`. `delayed` and `schedules` use the last value. */
  readonly jobCounts: readonly number[];
  /** Additional jobs that are saved together and fall due together. */
  readonly jobsAtOnce: number;
  /** The time allowed for saving those jobs, unless `--seconds` is given. */
  readonly jobsPutSeconds: number;
  /** Waiting runs of one job. `backlog` compares each size with no backlog. */
  readonly backlogs: readonly number[];
  /** The runs of `payload-backlog`. */
  readonly largePayloads: number;
  readonly archivedSegments: number;
  readonly searchedRuns: number;
  /** Queue schedules in the load `due-at-once`. */
  readonly dueSchedules: number;
  /** Keeps the filled clusters of `backlog` for later measurements. Null: they are temporary. */
  readonly preparedDirectory: string | null;
  /** Fill these clusters, and measure nothing. */
  readonly isFillOnly: boolean;
  readonly idleSettleMs: number;
  readonly commitsInFlight: readonly number[];
  /** How often the leader is killed, and how often it is frozen. */
  readonly kills: number;
  /** Alternating rounds of a comparison. */
  readonly rounds: number;
  /** Duration of each timed measurement within a round. */
  readonly roundSeconds: number;
  /** The systems and loads of a comparison. Null selects all. */
  readonly sides: readonly string[] | null;
  readonly loads: readonly string[] | null;
  /** A built checkout of another version, to compare with. */
  readonly baselineDirectory: string | null;
  /** The results that a queue keeps, where retention is measured. */
  readonly keptResults: number;
  /** Override the duration and the runs per second of `production` and `soak`. */
  readonly loadSeconds: number | null;
  readonly loadRate: number | null;
  readonly workers: number;
  readonly agents: number;
}
