/**
 * How a node comes to rest before it stops.
 *
 *   drain: nothing new starts, what runs may go on ─► drain time is over: TERM, grace, KILL ─► results are taken ─► leave
 *                                                          └ restart: what can goes on without the node, which does not leave then
 */
import { askPromise } from '../actors/ask.ts';
import { type Clock, pauseOn } from '../base/time.ts';
import type { Consensus } from './consensus.ts';
import type { Work } from './work.ts';

const OUTBOX_LOOK_MS = 20;
/** For what has just ended: its result is to be taken by the leader, and its output by a server. */
const DELIVERY_MS = 3_000;
/** The executor answers sooner. */
const LEAVE_MS = 2_000;
const STORED_MS = 2_000;

export interface DrainOptions {
  readonly work: Work;
  /** Null on an agent. */
  readonly stateActor: Consensus['stateActor'] | null;
  readonly clock: Clock;
  /** How long running work may go on. */
  readonly timeoutMs: number;
  /** The node is to be started again soon: what can outlive it is not ended. */
  readonly isRestart?: boolean;
  /** That time is over, and what still runs is ended; the longest grace of it. */
  readonly onEnding: (graceMs: number) => void;
}

/** See `RunningNode.drain`. */
export async function drain(options: DrainOptions): Promise<boolean> {
  const { work, stateActor, clock, timeoutMs, isRestart, onEnding } = options;
  const { executor } = work;
  const untilMs = clock.monotonic() + timeoutMs;
  let hasEnded = await isAtRest(executor, timeoutMs);
  const left = !hasEnded && isRestart ? await leaveWork(executor) : { count: 0, running: 1 };
  if (left.running === 0) hasEnded = await isAtRest(executor, DELIVERY_MS);
  if (!hasEnded) {
    const ending = await askPromise(executor, { type: 'end-running' }, DELIVERY_MS);
    const graceMs = ending.type === 'answer' && ending.answer.type === 'ending' ? ending.answer.graceMs : 0;
    onEnding(graceMs);
    hasEnded = await isAtRest(executor, graceMs + DELIVERY_MS);
  }
  const isDrained =
    hasEnded && (await isDelivered(executor, clock, Math.max(untilMs, clock.monotonic() + DELIVERY_MS)));
  if (isDrained && left.count === 0) await askPromise(executor, { type: 'leave' }, LEAVE_MS);
  // The end of its own session is among the entries that a clean stop has on disk.
  if (stateActor !== null) await askPromise(stateActor, { type: 'await-stored' }, STORED_MS);
  return isDrained;
}

/** Whether all that ran has ended within this time. */
async function isAtRest(executor: Work['executor'], timeoutMs: number): Promise<boolean> {
  return (await askPromise(executor, { type: 'drain' }, timeoutMs)).type === 'answer';
}

/** How many executions go on without the node, and how many cannot. */
async function leaveWork(executor: Work['executor']): Promise<{ readonly count: number; readonly running: number }> {
  const left = await askPromise(executor, { type: 'leave-running' }, DELIVERY_MS);
  return left.type === 'answer' && left.answer.type === 'left-running' ? left.answer : { count: 0, running: 1 };
}

/** A result is taken when a committed entry has acknowledged it, and a server has what there is of output. */
async function isDelivered(executor: Work['executor'], clock: Clock, untilMs: number): Promise<boolean> {
  while (clock.monotonic() < untilMs) {
    const seen = await askPromise(executor, { type: 'inspect' }, DELIVERY_MS);
    if (seen.type === 'failed') return false;
    if (seen.answer.type === 'state' && seen.answer.owed === 0) return true;
    await pauseOn(clock, OUTBOX_LOOK_MS);
  }
  return false;
}
