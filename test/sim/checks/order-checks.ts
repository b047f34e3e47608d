/**
 * Checks that a job's waiting runs start in priority order, with each minute of waiting worth one priority level,
 * across failovers and whatever blocked the job.
 */

import { causeOfRun, parseAttemptId, partsOfRun } from '../../../src/jobs/ids.ts';
import { activeTypePauses } from '../../../src/jobs/pause.ts';
import { takesType } from '../../../src/jobs/placement/worker-types.ts';
import { priorityOfCause } from '../../../src/scheduler/leader/cache/priorities.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../src/scheduler/state/model/rows.ts';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import type { Wait } from '../../../src/scheduler/state/model/run-row.ts';
import { check } from './violation.ts';

const STEP_MS = 60_000;
/** Longer than any simulation. */
const STRICT_STEP_MS = 1e13;
/** The time within which the leader learns of a waiting run. */
const PROPAGATION_MS = 10_000;

interface WaitingRun extends Wait {
  readonly priority: number | undefined;
  readonly queuedMs: number;
  readonly runType: string | undefined;
  /** As of the previous entry, its type was paused or being purged. */
  readonly isTypeHeld?: boolean;
}

export class OrderChecks {
  /** Waiting runs with no assigned target, by ID. */
  readonly #waits = new Map<string, WaitingRun>();

  /**
   * Takes all events of one entry, whose starts are unordered. `isHeld` identifies paused jobs, which block only some
   * runs.
   */
  record(state: State, events: readonly StateEvent[], isHeld: (row: JobRow) => boolean): void {
    const { loggedMs } = state.meta;
    const started = new Map<WaitingRun, string>();
    for (const event of events) {
      if (event.type === 'waiting' && event.wait.ordinal === null)
        this.#waits.set(event.wait.run, {
          ...event.wait,
          priority: findRun(state, event.wait.run)?.priority,
          runType: findRun(state, event.wait.run)?.options?.type,
          queuedMs: loggedMs,
        });
      const run = event.type === 'assigned' ? (parseAttemptId(event.execution)?.run ?? '') : undefined;
      const wait = run === undefined ? undefined : this.#waits.get(run);
      if (wait !== undefined && event.type === 'assigned') started.set(wait, event.node);
    }
    for (const event of events)
      if (event.type === 'wait-ended' && event.ordinal === null) this.#waits.delete(event.run);
    this.#noteHeldTypes(state);
    for (const [wait, node] of started) this.#checkPriorityOrder(state, wait, node, isHeld);
  }

  /** A held run competes again only once the leader can know of its release. */
  #noteHeldTypes(state: State): void {
    const { loggedMs } = state.meta;
    for (const [id, wait] of this.#waits) {
      const status = wait.runType === undefined ? undefined : state.get(keys.status(partsOfRun(id)[0]));
      if (status === undefined) continue;
      const holds = [...activeTypePauses(status, loggedMs), ...(status.purge?.cursor ? [status.purge] : [])];
      const isTypeHeld = holds.some(({ runType }) => runType === wait.runType);
      if (isTypeHeld || wait.isTypeHeld) this.#waits.set(id, { ...wait, isTypeHeld, queuedMs: loggedMs });
    }
  }

  #checkPriorityOrder(state: State, wait: WaitingRun, node: string, isHeld: (row: JobRow) => boolean): void {
    const { loggedMs } = state.meta;
    const [uid] = partsOfRun(wait.run);
    const row = state.get(keys.job(uid));
    if (row === undefined || isHeld(row) || overridesPlacement(state, row, wait.run)) return;
    for (const other of this.#waits.values()) {
      const isCompetitor = partsOfRun(other.run)[0] === uid && priorityOf(other.run) === priorityOf(wait.run);
      const isKnown = Math.max(other.queuedMs, other.fromMs) <= loggedMs - PROPAGATION_MS;
      const hasPriority = wait.priority !== undefined || other.priority !== undefined;
      // A run may have passed its key's turn on, and undelivered runs return to the front of their lane in any order.
      const isOutOfOrder = other.isBehind === true || wait.attempt > 1 || other.attempt > 1;
      if (isOutOfOrder || !isCompetitor || !isKnown || !hasPriority || overridesPlacement(state, row, other.run))
        continue;
      if (!takesType(state.get(keys.node(node)) ?? {}, row.job.name, findRun(state, other.run)?.options?.type))
        continue;
      check(
        rankOf(row, wait) <= rankOf(row, other),
        () => `${wait.run} started before ${other.run}, which has a higher priority`,
      );
    }
  }
}

/** Whether the run overrides its job's placement, and so may have no matching node. */
function overridesPlacement(state: State, row: JobRow, id: string): boolean {
  const run = state.get(keys.run(...partsOfRun(id)));
  const { node, tags, targets, executor = row.job.executor } = run?.change ?? {};
  return executor !== row.job.executor || (node ?? tags ?? targets ?? run?.leftOut) !== undefined;
}

function priorityOf(run: string): number {
  return priorityOfCause(causeOfRun(run));
}

function rankOf({ job }: JobRow, { fromMs, priority = 0 }: WaitingRun): number {
  return fromMs - priority * (job.priorityOrder === 'strict' ? STRICT_STEP_MS : STEP_MS);
}
