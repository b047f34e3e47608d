/**
 * Graceful shutdown: drains a node before it stops.
 *
 *   start nothing new, wait for running attempts ─► drain timeout: TERM, grace, KILL ─► deliver results ─► leave
 *                      └ on a restart: attempts that can outlive the node do, and it keeps its session
 */
import type { ActorRef } from '../actors/actor.ts';
import { askPromise } from '../actors/ask.ts';
import { type Clock, pauseOn } from '../base/clock.ts';
import type { Executor } from '../executors/executor.ts';
import type { ExecutorMessage, ExecutorReply } from '../executors/executor-message.ts';
import type { Consensus } from './consensus.ts';

const OUTBOX_POLL_MS = 20;
const SURVIVORS_POLL_MS = 50;
/** Time for the leader to acknowledge the last results, and for a server to store their output. */
const DELIVERY_MS = 3_000;
/** Longer than the executor's own timeout for leaving. */
const LEAVE_MS = 2_000;
const STORED_MS = 2_000;

type ExecutorRef = ActorRef<ExecutorMessage, ExecutorReply>;

export interface DrainOptions {
  readonly executor: ExecutorRef;
  /** Null on an agent. */
  readonly stateActor: Consensus['stateActor'] | null;
  readonly clock: Clock;
  /** How long running attempts may continue. */
  readonly timeoutMs: number;
  /** The node will restart soon, so attempts that can outlive it are left running. */
  readonly isRestart?: boolean;
  /** The executors with `survivors`. A restart does not wait for those attempts. */
  readonly survivable?: readonly Pick<Executor, 'survivors'>[];
  /** Called with their longest grace period when the remaining attempts are terminated after the timeout. */
  readonly onEnding: (graceMs: number) => void;
}

/** Returns true if all attempts have ended or were detached, and all results were delivered. */
export async function drain(options: DrainOptions): Promise<boolean> {
  const { executor, stateActor, clock, timeoutMs, isRestart, survivable = [], onEnding } = options;
  const untilMs = clock.monotonic() + timeoutMs;
  const idle = waitUntilIdle(executor, timeoutMs);
  let hasEnded = await (isRestart && survivable.length > 0 ? waitExceptForSurvivors(idle, options) : idle);
  const left = !hasEnded && isRestart ? await detachRunning(executor) : { count: 0, running: 1 };
  if (left.running === 0) hasEnded = await waitUntilIdle(executor, DELIVERY_MS);
  if (!hasEnded) {
    const ending = await askPromise(executor, { type: 'end-running' }, DELIVERY_MS);
    const graceMs = ending.type === 'answer' && ending.answer.type === 'ending' ? ending.answer.graceMs : 0;
    onEnding(graceMs);
    hasEnded = await waitUntilIdle(executor, graceMs + DELIVERY_MS);
  }
  const isDrained =
    hasEnded && (await waitUntilDelivered(executor, clock, Math.max(untilMs, clock.monotonic() + DELIVERY_MS)));
  if (isDrained && left.count === 0) await askPromise(executor, { type: 'leave' }, LEAVE_MS);
  // A clean shutdown also persists the entry that closes this node's session.
  if (stateActor !== null) await askPromise(stateActor, { type: 'await-stored' }, STORED_MS);
  return isDrained;
}

async function waitUntilIdle(executor: ExecutorRef, timeoutMs: number): Promise<boolean> {
  return (await askPromise(executor, { type: 'drain' }, timeoutMs)).type === 'answer';
}

/** Returns the result of `idle`, or false as soon as all remaining attempts are survivors. */
async function waitExceptForSurvivors(idle: Promise<boolean>, options: DrainOptions): Promise<boolean> {
  const { executor, clock, survivable = [] } = options;
  let isIdle: boolean | undefined;
  void idle.then((result) => (isIdle = result));
  while (isIdle === undefined) {
    const status = await askPromise(executor, { type: 'inspect' }, DELIVERY_MS);
    const running = status.type === 'answer' && status.answer.type === 'state' ? status.answer.running : [];
    const survivors = new Set(survivable.flatMap((one) => one.survivors?.() ?? []));
    if (running.length > 0 && running.every((execution) => survivors.has(execution))) return false;
    await pauseOn(clock, SURVIVORS_POLL_MS);
  }
  return isIdle;
}

/** Detaches attempts that can outlive the node. Returns their `count`, and how many others are `running`. */
async function detachRunning(executor: ExecutorRef): Promise<{ readonly count: number; readonly running: number }> {
  const left = await askPromise(executor, { type: 'leave-running' }, DELIVERY_MS);
  return left.type === 'answer' && left.answer.type === 'left-running' ? left.answer : { count: 0, running: 1 };
}

/** Waits until every result is acknowledged by a committed entry and its output is stored on a server. */
async function waitUntilDelivered(executor: ExecutorRef, clock: Clock, untilMs: number): Promise<boolean> {
  while (clock.monotonic() < untilMs) {
    const status = await askPromise(executor, { type: 'inspect' }, DELIVERY_MS);
    if (status.type === 'failed') return false;
    if (status.answer.type === 'state' && status.answer.owed === 0) return true;
    await pauseOn(clock, OUTBOX_POLL_MS);
  }
  return false;
}
