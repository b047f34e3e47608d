/** Row types for queued work: batches, timers, lanes, run keys, serial queues and deferred children. */

import type { ParentRunEnd } from './status-row.ts';
import type { RunView } from './views.ts';

/** `batch/<id>`: the progress of the runs that one request enqueued. */
export interface BatchRow {
  readonly type: 'batch';
  readonly job: string;
  readonly createdMs: number;
  /** Runs created so far. */
  readonly runs: number;
  readonly succeeded: number;
  /** Failed on at least one node. */
  readonly failed: number;
  readonly cancelled: number;
  readonly missed: number;
  /** All parts of the request have been applied. */
  readonly isWhole: boolean;
  /** Null while runs are outstanding. */
  readonly endedMs: number | null;
}

/** `later/<ms>/<id>`: a timer for the delayed run, deduplication key or batch with that id. */
export interface TimerRow {
  readonly type: 'later';
}

/** `lane/<uid>/<id>`: the ends of a FIFO list of waits (`lanes.ts`). Since feature level 10. */
export interface LaneRow {
  readonly type: 'lane';
  readonly first: string;
  readonly last: string;
  readonly count: number;
  /** Since when the first run has been waiting. */
  readonly fromMs: number;
}

/** `deadline/<ms>/<run>[/<ordinal>]`: a wait's backoff or start deadline ends. Since feature level 10. */
export interface DeadlineRow {
  readonly type: 'deadline';
}

/** `key/<uid>/<hash of the key>`: the run that holds the key, as `<cause><key>`. */
export interface RunKeyRow {
  readonly type: 'key';
  readonly run: string;
  /** The key is reserved at least until this time, which has a timer in `later/…`. Absent: until the run ends. */
  readonly untilMs?: number;
  /** The run's final view, since retention may drop its row. */
  readonly ended?: RunView;
}

/** `line/<uid>/<hash of the key>`: runs that execute one at a time. `turn` is the run that may execute now. */
export interface SerialQueueRow {
  readonly type: 'line';
  readonly turn: string;
  /** Absent if no run is waiting. */
  readonly first?: string;
  readonly last?: string;
  /** The waiting scheduled or child run. Further ones are skipped. */
  readonly due?: string;
}

/** `trigger/<n>`: children still to be started after a run. Since feature level 9. */
export interface TriggerRow {
  readonly type: 'trigger';
  /** The parent's run. */
  readonly ended: ParentRunEnd;
  readonly children: readonly string[];
}

/** The bounds of the `trigger/…` list, stored in the cluster-wide `MetaRow`. */
export interface TriggerCounts {
  readonly first: number;
  readonly next: number;
}
