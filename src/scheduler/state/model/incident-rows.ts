/** What the state keeps for the subscribers of `incident`. */
import type { IncidentReport } from '../../../messages/incidents/report.ts';
import type { TrackedIncident } from '../../../messages/incidents/track-incident.ts';

/** `incident/<recipient>/<key>`. It stays for a day after the incident's end. */
export interface IncidentRow {
  readonly type: 'incident';
  readonly recipient: string;
  /** The log index that wrote the row. */
  readonly revision: number;
  readonly tracked: TrackedIncident;
}

/** Stores one recipient's incidents and queues its reports. It changes nothing if the leader has read outdated rows. */
export interface ReportIncidents {
  readonly type: 'report-incidents';
  readonly recipient: string;
  readonly writes: readonly IncidentWrite[];
  readonly reports: readonly IncidentReport[];
  /** The key of an undelivered notification whose changes the report includes. */
  readonly replaces?: string;
}

export interface IncidentWrite {
  readonly key: string;
  /** The revision that the leader has read; 0 if there was no row. */
  readonly revision: number;
  /** Null deletes the row. */
  readonly tracked: TrackedIncident | null;
}

export interface RunError {
  /** The `errorId` of `errorGroupOf`, which ignores the run's type. */
  readonly group: string;
  readonly error: string;
  readonly run: string;
}

/** See `failure-streak.ts`. */
export interface FailureStreak {
  readonly sinceMs: number;
  readonly lastMs: number;
  readonly count: number;
  /** Recent failures minus successes. At 0, the streak is over. */
  readonly excess: number;
  /** The number of the job's runs that had ended at `lastMs`. */
  readonly ended: number;
  readonly isPersistent: boolean;
  /** The latest failure was in a maintenance period. */
  readonly isSilenced: boolean;
  /** The end of the job's latest acknowledgement. A success ends that earlier, but not for stray failures. */
  readonly acknowledgedUntilMs: number;
  readonly latest: RunError;
  /** Consecutive failures with the latest error. */
  readonly sameInRow: number;
  /** The prevailing error. Null once a new error has ended an acknowledgement; `latest` then takes its place. */
  readonly cause: RunError | null;
  /** The cause has occurred more than once. */
  readonly isConfirmed: boolean;
  /** The time since the previous streak, if that was recent and the job runs often. */
  readonly gapMs: number | null;
  /** The stray failures before this streak. */
  readonly strays: StrayFailures | null;
  /** The error with which the previous streak ended. */
  readonly earlier?: RunError;
  /** The latest two failures have the same text. */
  readonly isVerbatim?: boolean;
  /** Most recent first. They outlast the streak. */
  readonly tallies?: readonly ErrorTally[];
}

/** See `error-tallies.ts`. */
export interface ErrorTally extends RunError {
  readonly sinceMs: number;
  readonly lastMs: number;
  readonly count: number;
  /** The number of the job's runs that had ended before `sinceMs`. */
  readonly endedBefore: number;
  /** The error was occurring when the job was last acknowledged. */
  readonly isAcknowledged?: true;
}

export interface StrayFailures {
  readonly sinceMs: number;
  readonly lastMs: number;
  readonly count: number;
  readonly longestGapMs: number;
  /** The latest different errors, newest first. */
  readonly errors: readonly RunError[];
}

/** Scheduled times that were missed in quick succession. A run that catches up hides them from the overview at once. */
export interface RecentMisses {
  readonly sinceMs: number;
  /** When the last of them was recorded. */
  readonly lastMs: number;
  readonly count: number;
  readonly reason: string;
}
