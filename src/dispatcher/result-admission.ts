/**
 * Admits large results to the log only as far as a quorum has disk space for them. The others are dropped, and their nodes
 * resend them. Their slots stay taken meanwhile, so no further work starts in them.
 */
import type { Finish, ResultPart } from '../jobs/execution.ts';
import { uidOfAttempt } from '../jobs/ids.ts';
import { jobRow } from '../scheduler/state/core/apply-context.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { UNBUDGETED_BYTES_MAX } from '../store/write-budget.ts';
import type { DiskShortages } from './disk-shortages.ts';

export class ResultAdmission {
  readonly #state: State;
  readonly #disks: Pick<DiskShortages, 'takeSpace'>;
  /** The attempts of which a part was dropped, until the finish that follows the parts. */
  readonly #incomplete = new Set<string>();

  constructor(state: State, disks: Pick<DiskShortages, 'takeSpace'>) {
    this.#state = state;
    this.#disks = disks;
  }

  admitPart({ execution, text }: ResultPart): boolean {
    if (this.#disks.takeSpace(Buffer.byteLength(text))) return true;
    this.#incomplete.add(execution);
    return false;
  }

  admitFinishes(finishes: readonly Finish[]): readonly Finish[] {
    const admitted: Finish[] = [];
    for (const finish of finishes) {
      const { execution, result, resultParts } = finish;
      if (resultParts !== undefined && this.#incomplete.delete(execution)) continue;
      if (result === null || result.length <= UNBUDGETED_BYTES_MAX || this.#disks.takeSpace(Buffer.byteLength(result)))
        admitted.push(finish);
      // Deleting a job must also free the outboxes.
      else if (jobRow(this.#state, uidOfAttempt(execution) ?? '') === undefined)
        admitted.push({ ...finish, result: null });
    }
    return admitted;
  }

  /** Call periodically, since a finish may never arrive. `apply` defers a finish that lacks a part. */
  forget(): void {
    this.#incomplete.clear();
  }
}
