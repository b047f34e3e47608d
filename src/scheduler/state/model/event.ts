/**
 * Events emitted by `apply`. They alone keep the leader's cache current, so every change to due jobs, waiting runs,
 * unfinished attempts or nodes needs an event. A new leader reads the rows instead of past events.
 */

import type { AttemptOutcome } from '../../../jobs/execution.ts';
import type { FireOutcome, FireReason } from '../../../jobs/fire.ts';
import type { RunState } from '../../../jobs/run.ts';
import type { FinishedRun, Result } from './intent.ts';
import type { ScheduleId } from './key-parts.ts';
import type { JobRow } from './rows.ts';
import type { RunRow, Wait } from './run-row.ts';
import type { ScheduleFire } from './schedule-rows.ts';
import type { StatusRow } from './status-row.ts';

export type StateEvent =
  /** The job's next scheduled time. Also emitted after a rejected fire, so that the leader plans it again. */
  | { readonly type: 'due-moved'; readonly uid: string; readonly nextMs: number | null }
  | { readonly type: 'job-deleted'; readonly uid: string; readonly name: string; readonly hasOpenRuns: boolean }
  /** A range of scheduled times has an outcome. If that is `open` (its run has not started), a second event follows. */
  | {
      readonly type: 'fired';
      readonly uid: string;
      readonly firstMs: number;
      readonly count: number;
      readonly outcome: FireOutcome;
      readonly reason: FireReason;
      /** Triggered by a parent instead of a schedule. */
      readonly isTrigger?: true;
    }
  /** The same for a queue schedule. `ran` means that the run was enqueued, and no second event follows. */
  | ({ readonly type: 'schedule-fired'; readonly uid: string } & ScheduleId & ScheduleFire)
  | { readonly type: 'waiting'; readonly wait: Wait }
  /** A timer is set to `atMs`, or removed if that is null. */
  | { readonly type: 'later'; readonly id: string; readonly atMs: number | null }
  | { readonly type: 'delays-ended' }
  /** The last wait has left one of a job's lanes. */
  | { readonly type: 'lane-closed'; readonly uid: string; readonly lane: string }
  | { readonly type: 'offer-ended'; readonly offer: number }
  | { readonly type: 'wait-ended'; readonly run: string; readonly ordinal: number | null }
  | {
      readonly type: 'assigned';
      readonly execution: string;
      readonly node: string;
      readonly session: number;
      /** The entry's term, which identifies the leader that proposed it. */
      readonly term: number;
    }
  | {
      readonly type: 'finished';
      readonly execution: string;
      readonly node: string;
      readonly outcome: AttemptOutcome;
      readonly latenessMs: number | null;
      readonly reason: string;
    }
  /** The attempt must be killed, or must not start. */
  | { readonly type: 'stopped'; readonly execution: string; readonly node: string }
  /** A result for an unknown or already finished attempt. The node may discard it. */
  | { readonly type: 'late-finish'; readonly execution: string }
  | {
      readonly type: 'run-ended';
      readonly run: string;
      readonly job: string;
      readonly state: RunState;
      readonly reason: string;
      /**
       * The final state for waiting clients, since the run or its job may be deleted before they are notified. Null for
       * a large run (`large-run.ts`), whose rows they read instead, and if the event has `rows`.
       */
      readonly finished: FinishedRun | null;
      /** For a plain success: the rows from which to build that state. */
      readonly rows: { readonly run: RunRow; readonly job: JobRow; readonly status: StatusRow } | null;
    }
  | { readonly type: 'session-opened'; readonly node: string; readonly boot: number; readonly session: number }
  | { readonly type: 'session-closed'; readonly node: string; readonly session: number; readonly hasLeft: boolean }
  /** The node was drained or undrained, or its executors changed. */
  | { readonly type: 'node-changed'; readonly node: string }
  | { readonly type: 'node-forgotten'; readonly node: string; readonly name: string }
  | { readonly type: 'follow-up-refused'; readonly batch: string; readonly job: string; readonly message: string }
  /** Only for a failed run. */
  | { readonly type: 'payload-evicted'; readonly job: string; readonly run: string }
  | { readonly type: 'purge-left'; readonly uid: string }
  | { readonly type: 'purge-continued' }
  /** A new notification is due. Retries have no event; the leader's periodic scan finds them. */
  | { readonly type: 'message-due'; readonly key: string }
  | { readonly type: 'message-settled'; readonly key: string; readonly nextKey: string | null }
  /** All rows of a backup have arrived; its active runs must now be ended. */
  | { readonly type: 'restore-complete' }
  /** The restore has finished, and the leader must reload its cache. */
  | { readonly type: 'restored' }
  /** A step threw and was rolled back. `job` is the name of the job that is now quarantined. */
  | {
      readonly type: 'apply-failed';
      readonly index: number;
      readonly command: string;
      readonly job: string | null;
      readonly stack: string;
    }
  /** The result was not recorded because of a quarantine. Its node keeps it and sends it again. */
  | { readonly type: 'finish-deferred'; readonly execution: string }
  /** The job was released from quarantine or deleted. */
  | { readonly type: 'quarantine-ended'; readonly uid: string }
  /** A client command was applied. With `isStale` it was outdated, and the leader must build it again. */
  | {
      readonly type: 'answered';
      readonly scope: string;
      readonly bodyHash: string;
      readonly callId: string;
      readonly result: Result;
      readonly isStale: boolean;
    };
