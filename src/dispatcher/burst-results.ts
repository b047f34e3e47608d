/**
 * Paces results during a burst of due jobs. Recording a result costs twice as much as a fire, and every commit costs
 * each server a synced write.
 *
 * - While due jobs have free slots, they fire before results are recorded.
 * - While they wait for slots, a node's freed slots are refilled together, and results fill whole entries.
 */

import type { Clock } from '../base/clock.ts';
import type { Finish } from '../jobs/execution.ts';
import { causeOfRun, parseAttemptId, partsOfRun } from '../jobs/ids.ts';
import { CAUSE } from '../jobs/run.ts';
import { isRetriedWhenLost } from '../jobs/runs/retry.ts';
import type { Leader } from '../scheduler/leader/leader.ts';
import { jobRow, statusRow } from '../scheduler/state/core/apply-context.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { recordsActivity } from '../scheduler/state/model/activity-rows.ts';
import { FINISHES_MAX } from '../scheduler/state/model/command.ts';
import { add, type PendingFinishes } from './batches.ts';

export interface BurstResultsOptions {
  /** The leader's node id. */
  readonly node: string;
  readonly voters: () => readonly string[];
  readonly state: State;
  readonly clock: Clock;
  readonly leader: Leader;
  readonly finishes: PendingFinishes;
  /** Must lead to calls of `takeFreedSlots` and `drain`. */
  readonly flushSoon: () => void;
}

/** How long due jobs with free slots take precedence over any result. */
const DEFER_MS_MAX = 1_000;
/** The same for each routine result. They expire one by one, since all at once would delay the remaining fires. */
const DEFER_ROUTINE_MS_MAX = 5_000;
/** The same while due jobs wait for slots, which can last. Nodes would resend the results after two seconds. */
const BATCH_MS_MAX = 1_500;
/** At this many held results, all are recorded. */
const HELD_MAX = 10_000;
/** How long a freed slot waits for the node's other slots. */
const GATHER_MS_MAX = 10;
const RECHECK_MS = 10;
const RECHECK_HELD_MS = 50;

export class BurstResults {
  readonly #options: BurstResultsOptions;
  /** By node: the ended attempts whose slots have not been released yet. */
  readonly #ended = new Map<string, string[]>();
  #hasFreedSlots = false;
  #isRecheckScheduled = false;
  /** The monotonic time since which jobs have been due. */
  #dueSinceMs: number | null = null;

  constructor(options: BurstResultsOptions) {
    this.#options = options;
  }

  take(node: string, reported: readonly Finish[]): void {
    const { state, leader, clock, finishes } = this.#options;
    const burst = this.#couldResend(node) ? leader.burst : null;
    const isGathering = this.#ended.has(node);
    for (const finish of reported) {
      const isHeld = burst !== null && !finishes.has(finish.execution) && isRoutine(state, finish);
      finishes.take(node, finish, isHeld ? clock.monotonic() : undefined);
      if (isHeld && burst === 'backlog') add(this.#ended, node, finish.execution);
      else this.#releaseSlot(node, finish.execution);
    }
    const ended = this.#ended.get(node);
    if (ended === undefined) return;
    const slots = leader.cache.roster.node(node);
    const busy = slots === undefined ? 0 : slots.open.size + slots.reserved;
    if (ended.length >= Math.min(busy, FINISHES_MAX)) this.#releaseSlotsOf(node);
    else if (!isGathering)
      leader.after(GATHER_MS_MAX, () => {
        if (this.#ended.get(node) !== ended) return;
        this.#releaseSlotsOf(node);
        this.#options.flushSoon();
      });
  }

  /** Whether slots were released since the last call. */
  takeFreedSlots(): boolean {
    const hasFreedSlots = this.#hasFreedSlots;
    this.#hasFreedSlots = false;
    return hasFreedSlots;
  }

  /** Proposes the results whose turn has come. */
  drain(propose: (finishes: readonly Finish[]) => void): void {
    const { leader, clock, finishes } = this.#options;
    const { cache, burst } = leader;
    const nowMs = clock.monotonic();
    const hasDueJobs = cache.due.nextMs <= leader.nowMs && cache.roster.freeSlots > 0;
    this.#dueSinceMs = hasDueJobs ? (this.#dueSinceMs ?? nowMs) : null;
    const isWithin = (sinceMs: number | null, limitMs: number): boolean =>
      sinceMs !== null && nowMs - sinceMs < limitMs;

    const isBatching = burst !== null && isWithin(finishes.heldSinceMs ?? nowMs, BATCH_MS_MAX);
    const mayHold = isBatching || burst === 'firing';
    finishes.releaseHeld(mayHold && finishes.held < HELD_MAX ? nowMs - DEFER_ROUTINE_MS_MAX : nowMs);

    const isDeferring = isWithin(this.#dueSinceMs, DEFER_MS_MAX);
    if (!isDeferring) finishes.drain(propose);
    if (isDeferring || finishes.held > 0) this.#recheckAfter(isDeferring ? RECHECK_MS : RECHECK_HELD_MS);
  }

  /** Whether the next leader would get the node's results if this one died. */
  #couldResend(node: string): boolean {
    const { leader, voters } = this.#options;
    return leader.cache.roster.node(node)?.isLive === true && (node !== this.#options.node || voters().length === 1);
  }

  #releaseSlot(node: string, execution: string): void {
    this.#options.leader.cache.releaseSlot(node, execution);
    this.#hasFreedSlots = true;
  }

  #releaseSlotsOf(node: string): void {
    for (const execution of this.#ended.get(node) ?? []) this.#releaseSlot(node, execution);
    this.#ended.delete(node);
  }

  #recheckAfter(delayMs: number): void {
    if (this.#isRecheckScheduled) return;
    this.#isRecheckScheduled = true;
    this.#options.leader.after(delayMs, () => {
      this.#isRecheckScheduled = false;
      this.#options.flushSoon();
    });
  }
}

/**
 * Whether this is the success of a scheduled run on which no other run, deadline or job notification depends, and which
 * would not run again if its result were lost.
 */
function isRoutine(state: State, { execution, outcome }: Finish): boolean {
  const run = outcome === 'succeeded' ? parseAttemptId(execution)?.run : undefined;
  const row = run !== undefined && causeOfRun(run) === CAUSE.schedule ? jobRow(state, partsOfRun(run)[0]) : undefined;
  if (row === undefined) return false;
  const { concurrency, ephemeral, limits, notify, mustStartWithinMs, mustSucceedBy } = row.job;
  return (
    (concurrency === 'allow' || concurrency === '') &&
    !ephemeral &&
    !isRetriedWhenLost(row.job, 1) &&
    !recordsActivity(row.job) &&
    (limits ?? notify ?? mustStartWithinMs ?? mustSucceedBy) === null &&
    statusRow(state, row.uid).children.length === 0
  );
}
