/** Messages and replies of the calls actor, which forwards a server's client requests to the leader. */
import type { ClientResult, FinishedRun, Submission } from '../scheduler/state/model/intent.ts';
import type { EventsMessage, Progress } from '../scheduler/storage/state-actor.ts';
import type { ForwardedMessage } from './forwards.ts';
import type { MembershipAnswer, MembershipRequest } from './membership-requests.ts';

export type CallsMessage =
  /** Replies with {@link SubmitAnswer}. With `waitMs`, also waits up to that long for a started run to finish. */
  | { readonly type: 'submit'; readonly submission: Submission; readonly waitMs?: number }
  /** Replies with {@link MembershipAnswer}. */
  | { readonly type: 'membership'; readonly request: MembershipRequest }
  /** Replies with {@link WaitAnswer} when the run has finished, if it is unknown here, or after `waitMs`. */
  | { readonly type: 'await-run'; readonly run: string; readonly waitMs: number }
  | EventsMessage
  | Progress
  | ForwardedMessage
  /** Internal: runs the callback of a timer or reply. */
  | { readonly type: 'run'; readonly run: () => void }
  /** Sent when the server shuts down: every client that is waiting for a run gets a response now, as on a timeout. */
  | { readonly type: 'let-go' };

export type SubmitAnswer =
  | {
      readonly type: 'done';
      readonly result: ClientResult;
      readonly index: number;
      /** The awaited run. Null if it no longer exists; absent if the wait timed out. */
      readonly finished?: FinishedRun | null;
    }
  | {
      readonly type: 'failed';
      readonly code: 'no-leader' | 'outcome-unknown' | 'overloaded' | 'storage-low';
      readonly message: string;
    };

export interface WaitAnswer {
  readonly type: 'over';
  /** Null if the run no longer exists; undefined if the wait timed out. */
  readonly finished: FinishedRun | null | undefined;
  readonly index: number;
}

export type CallsAnswer = SubmitAnswer | MembershipAnswer | WaitAnswer;
