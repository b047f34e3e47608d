/**
 * Each success of a parent has one outcome for each of its children, in the entry that records the success or soon after it.
 * From feature level 10 on, `step-trigger-checks.ts` counts the triggers.
 */
import { parseExecutionId } from '../../src/jobs/ids.ts';
import type { State } from '../../src/scheduler/state/core/state.ts';
import { pendingTriggers } from '../../src/scheduler/state/dependencies/children.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import { isAtLevel } from '../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { JobRow, NameRow } from '../../src/scheduler/state/model/rows.ts';
import { check } from './violation.ts';

export class TriggerChecks {
  /** Runs that were told to end: their success triggers nothing. */
  readonly #stopped = new Set<string>();
  #index = 0;
  /** Later entries start more children. */
  #isLeft = false;
  /** By the uid of a child, since the last entry that has left none. */
  #wanted = new Map<string, number>();
  #found = new Map<string, number>();

  record(state: State, event: StateEvent): void {
    if (!isAtLevel(state, 7)) return;
    if (state.meta.appliedIndex !== this.#index && !this.#isLeft) this.#next(state.meta.appliedIndex);
    this.#isLeft = pendingTriggers(state) > 0;
    // The successes of level 9 may have children left, whose triggers cannot be told from newer ones.
    if (isAtLevel(state, 10)) return this.#wanted.clear();
    if (event.type === 'stopped') this.#stopped.add(parseExecutionId(event.execution)?.run ?? '');
    if (event.type === 'fired' && event.isTrigger === true) add(this.#found, event.uid);
    if (event.type !== 'run-ended') return;
    const wasStopped = this.#stopped.delete(event.run);
    if (event.state !== 'succeeded' || wasStopped) return;
    // It has done something else than its job.
    if (isAtLevel(state, 8) && event.finished?.run.change?.executorConfig?.['command'] !== undefined) return;
    for (const name of event.finished?.job?.dependentJobs ?? []) {
      const uid = state.get<NameRow>(keys.name(name))?.uid;
      // An ephemeral child may have gone with the same entry. `after-checks.ts` counts the triggers of jobs with `after`.
      if (uid !== undefined && state.get<JobRow>(keys.job(uid))?.job.after === null) add(this.#wanted, uid);
    }
  }

  #next(index: number): void {
    for (const [uid, wanted] of this.#wanted) {
      const found = this.#found.get(uid) ?? 0;
      check(found === wanted, () => `entry ${this.#index}: ${wanted} triggers of ${uid} have ${found} outcomes`);
    }
    this.#index = index;
    this.#wanted = new Map();
    this.#found = new Map();
  }
}

function add(counts: Map<string, number>, uid: string): void {
  counts.set(uid, (counts.get(uid) ?? 0) + 1);
}
