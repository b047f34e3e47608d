/** Interfaces between the scheduler actor, which runs on the leader, and the components that it hosts. */

import type { AskOutcome } from '../../actors/actor.ts';
import type { Timer } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import type { Finish } from '../../jobs/execution.ts';
import type { RaftAnswer, RaftRequest } from '../../raft/model/raft-protocol.ts';
import type { Command, SlotOffer } from '../state/model/command.ts';
import type { StateEvent } from '../state/model/event.ts';
import type { WriteCall } from '../state/model/intent.ts';
import type { EventsMessage, LeadingMessage } from '../storage/state-actor.ts';
import type { Burst } from './burst-pace.ts';
import type { LeaderCache } from './cache/leader-cache.ts';
import type { LeaderQuarantine } from './leader-quarantine.ts';

export interface CompleteMessage {
  readonly type: 'complete';
  readonly call: WriteCall;
}

/** `NodeMessage` is the type of the messages that nodes send to the dispatcher. */
export type SchedulerMessage<NodeMessage> =
  | LeadingMessage
  | EventsMessage
  | CompleteMessage
  | { readonly type: 'from-node'; readonly message: NodeMessage }
  /** A timer or reply callback; dropped if leadership has changed. */
  | { readonly type: 'run'; readonly epoch: number; readonly run: () => void };

/** The services that the scheduler actor offers its components. */
export interface Leader {
  readonly cache: LeaderCache;
  readonly quarantine: LeaderQuarantine;
  readonly term: number;
  /** The timestamp for a command proposed now. */
  readonly nowMs: number;
  readonly burst: Burst;
  /** `settled` receives Raft's response, unless leadership changes first. */
  propose(command: Command, settled?: (outcome: AskOutcome<RaftAnswer>) => void): void;
  askRaft(request: RaftRequest, deadlineMs: number, answered: (outcome: AskOutcome<RaftAnswer>) => void): void;
  /** `run` executes inside the actor, and is dropped if leadership has changed. `looseMs` is the timer slack. */
  after(delayMs: number, run: () => void, looseMs?: number): Timer;
  /** Wraps `run` so that it can be called from outside the actor. */
  bindToActor(run: () => void): () => void;
  /** Gives freed slots to waiting runs first, then to due jobs. */
  fillSlots(): void;
  /** Reserves the worker slots that `apply` should fill after these finishes. */
  refill(finishes: readonly Finish[]): readonly SlotOffer[];
  /** Whether the job is in a blackout period, during which none of its runs may start. */
  isBlackout(uid: string): boolean;
  /** Schedules a scheduling pass. Calls are coalesced, since a pass may have to examine every node. */
  pollSoon(): void;
}

/** The dispatcher, which sends assigned work to nodes and collects results. It is implemented in a higher layer. */
export interface Dispatching<NodeMessage> {
  /** Called before each message is handled. */
  awake(): void;
  restart(isLeading: boolean): void;
  /** Called after the leader's cache has been updated with the event. */
  onEvent(event: StateEvent): void;
  take(nodeMessage: NodeMessage): void;
  /** Called before a client's write is proposed. */
  beforeWrite?(call: WriteCall): void;
  /** Called after each periodic scan of the state. `isFirst`: the leader's cache has just been loaded. */
  review(isFirst: boolean): void;
  /** True if this server is stopping and no node takes work, so due jobs are left to the next leader. */
  readonly isLeftToNext: boolean;
  /** Returns the value of `unlogged` for a command that is proposed now. */
  unlogged?(): Command['unlogged'];
}

/** Returns a callback for a state read, which passes the result to `handle` in the actor's turn or throws there. */
export function afterRead<Found extends unknown[]>(
  leader: Pick<Leader, 'bindToActor'>,
  handle: (...found: Found) => void,
): (error: Error | null, ...found: Found) => void {
  let then = (): void => {};
  // Wrap now, so that the result is dropped if leadership changes during the read.
  const resume = leader.bindToActor(() => then());
  return (error, ...found) => {
    then = () => {
      if (error !== null) throw new CodedError('storage-failed', `the state could not be read: ${error.message}`);
      handle(...found);
    };
    resume();
  };
}
