/**
 * Checks that a job's counters match its attempts since its runs were last deleted, and are at least the imported
 * counts.
 */
import { mayHaveStarted } from '../../../src/jobs/execution.ts';
import { parseAttemptId, partsOfRun } from '../../../src/jobs/ids.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { Command } from '../../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { StatusRow } from '../../../src/scheduler/state/model/status-row.ts';
import { check } from './violation.ts';

interface Counts {
  readonly succeeded: number;
  readonly failed: number;
}

const NONE: Counts = { succeeded: 0, failed: 0 };

export class CounterChecks {
  readonly #counts = new Map<string, Counts>();
  readonly #lostAttempts = new Set<string>();

  /** `isNew` is set if the command takes effect, rather than repeating an earlier request. */
  applied(state: State, command: Command, events: readonly StateEvent[], isNew: boolean): void {
    // Jobs whose counters were copied from the state after the whole entry.
    const copiedJobs = new Set<string>();
    for (const event of events) {
      if (event.type === 'finished') this.#finished(state, event, copiedJobs);
      if (event.type === 'late-finish') this.#finishedLate(state, event.execution, copiedJobs);
      if (event.type === 'job-deleted') this.#counts.delete(event.uid);
    }
    if (!isNew) return;
    if (command.type === 'forget-runs') this.#change(state, command.name, () => NONE);
    if (command.type !== 'note-results') return;
    for (const { name, successCount, errorCount } of command.results) {
      this.#change(state, name, ({ succeeded, failed }) => ({
        succeeded: Math.max(succeeded, successCount),
        failed: Math.max(failed, errorCount),
      }));
    }
  }

  /** `state` must be at the last recorded index. */
  compare(state: State): void {
    for (const [uid, { succeeded, failed }] of this.#counts) {
      const { successCount, errorCount } = statusOf(state, uid) ?? {};
      check(
        successCount === succeeded && errorCount === failed,
        () =>
          `${uid} has counters ${successCount} and ${errorCount}, expected ${succeeded} successes and ${failed} failures`,
      );
    }
  }

  /** Initialises the counters from a restored backup. */
  restored(state: State, uids: Iterable<string>): void {
    for (const uid of uids) this.#copyFromState(state, uid);
  }

  /** A lost attempt's late success counts as well if it is accepted, which the event does not say. */
  #finishedLate(state: State, execution: string, copiedJobs: Set<string>): void {
    if (!this.#lostAttempts.has(execution)) return;
    const [uid] = partsOfRun(parseAttemptId(execution)?.run ?? '');
    copiedJobs.add(uid);
    this.#copyFromState(state, uid);
  }

  #finished(
    state: State,
    { execution, outcome }: Extract<StateEvent, { readonly type: 'finished' }>,
    copiedJobs: Set<string>,
  ): void {
    const [uid] = partsOfRun(parseAttemptId(execution)?.run ?? '');
    if (outcome === 'lost') this.#lostAttempts.add(execution);
    if (!mayHaveStarted(outcome) || copiedJobs.has(uid)) return;
    // A cancelled attempt may count as a failure, depending on how it started, which the event does not say.
    if (outcome === 'cancelled') {
      copiedJobs.add(uid);
      this.#copyFromState(state, uid);
      return;
    }
    const { succeeded, failed } = this.#counts.get(uid) ?? NONE;
    this.#counts.set(
      uid,
      outcome === 'succeeded' ? { succeeded: succeeded + 1, failed } : { succeeded, failed: failed + 1 },
    );
  }

  #change(state: State, name: string, change: (before: Counts) => Counts): void {
    const uid = state.get(keys.name(name))?.uid;
    if (uid !== undefined) this.#counts.set(uid, change(this.#counts.get(uid) ?? NONE));
  }

  #copyFromState(state: State, uid: string): void {
    const status = statusOf(state, uid);
    if (status !== undefined) this.#counts.set(uid, { succeeded: status.successCount, failed: status.errorCount });
  }
}

function statusOf(state: State, uid: string): StatusRow | undefined {
  return state.get(keys.status(uid));
}
