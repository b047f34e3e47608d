/**
 * What the state machine says has happened. The leader's picture follows the rows by these alone: whatever changes what is due,
 * waits, is open or is registered needs its event. Replay emits none, and a new leader reads the rows.
 */

import type { ExecutionOutcome } from '../../jobs/execution.ts';
import type { FireOutcome, FireReason } from '../../jobs/fire.ts';
import type { RunState } from '../../jobs/run.ts';
import type { FinishedRun, Result } from './intent.ts';
import type { WaitRow } from './rows.ts';

export type StateEvent =
  /** The job's next instant is this now (also after a refused fire, so that it is planned anew). */
  | { readonly type: 'due-moved'; readonly uid: string; readonly nextMs: number | null }
  | { readonly type: 'job-deleted'; readonly uid: string; readonly name: string; readonly hasOpenRuns: boolean }
  /** A stretch got this outcome; `open` ones come again when they are resolved. */
  | {
      readonly type: 'fired';
      readonly uid: string;
      readonly firstMs: number;
      readonly count: number;
      readonly outcome: FireOutcome;
      readonly reason: FireReason;
      /** A parent has succeeded; no schedule names the instant. */
      readonly isTrigger?: true;
    }
  | { readonly type: 'waiting'; readonly wait: WaitRow }
  /** A run begins then; null: it has begun, or never will. */
  | { readonly type: 'later'; readonly id: string; readonly atMs: number | null }
  /** An `end-delays` was applied. */
  | { readonly type: 'delays-ended' }
  | { readonly type: 'wait-ended'; readonly run: string; readonly ordinal: number | null }
  | {
      readonly type: 'assigned';
      readonly execution: string;
      readonly node: string;
      readonly session: number;
      /** Of the entry: who led then has proposed it. */
      readonly term: number;
    }
  | {
      readonly type: 'finished';
      readonly execution: string;
      readonly node: string;
      readonly outcome: ExecutionOutcome;
      readonly latenessMs: number | null;
      readonly reason: string;
    }
  /** It is to end, and must not begin any more. */
  | { readonly type: 'stopped'; readonly execution: string; readonly node: string }
  /** A finish for an execution that is unknown or has ended already: let the node forget it. */
  | { readonly type: 'late-finish'; readonly execution: string }
  | {
      readonly type: 'run-ended';
      readonly run: string;
      readonly job: string;
      readonly state: RunState;
      readonly reason: string;
      /**
       * For those who wait for it: when they hear of it, the run may be trimmed, or its job deleted. Null: it is too large to be read for
       * nobody (`large-run.ts`), and those who wait read its rows.
       */
      readonly finished: FinishedRun | null;
    }
  | { readonly type: 'session-opened'; readonly node: string; readonly boot: number; readonly session: number }
  | { readonly type: 'session-closed'; readonly node: string; readonly session: number; readonly hasLeft: boolean }
  /** An operator has drained it, or wants it to take work again; or it has other executors. */
  | { readonly type: 'node-changed'; readonly node: string }
  | { readonly type: 'node-forgotten'; readonly node: string; readonly name: string }
  | { readonly type: 'purge-left'; readonly uid: string }
  /** A `start-children` was applied; more may be left (`children-left.ts`). */
  | { readonly type: 'children-started' }
  /** All servers know more than the cluster did. */
  | { readonly type: 'level-raised' }
  /** A new message has this key. Those that are to be tried again are found by sweeps. */
  | { readonly type: 'message-due'; readonly key: string }
  /** All rows of a backup are here, and what is open among them is to be ended. */
  | { readonly type: 'restore-complete' }
  /** It is done: the leader reads all rows anew. */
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
  /** The job was released or deleted. */
  | { readonly type: 'quarantine-ended'; readonly uid: string }
  /** A client's command was applied; `isStale`: its completion was out of date, complete it anew. */
  | {
      readonly type: 'answered';
      readonly scope: string;
      readonly bodyHash: string;
      readonly callId: string;
      readonly result: Result;
      readonly isStale: boolean;
    };
