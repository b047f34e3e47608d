/** Checks that a deletion keeps a run's outcome, spares the runs that others need, and leaves no copy of the payload. */
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { Command } from '../../../src/scheduler/state/model/command.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { findRun, findUndeletedRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../../../src/scheduler/state/model/run-row.ts';
import type { StateRow } from '../../../src/scheduler/state/model/state-row.ts';
import type { Write } from './row-writes.ts';
import { check } from './violation.ts';

/** The unique payloads of `withPayloads`. A stored one has this text as its ID. */
const PAYLOAD = /payload-[\w.:-]+/g;

export class DeletionChecks {
  /** The latest row of each run that has not been deleted. */
  readonly #runs = new Map<string, RunRow>();
  /** The payloads of the deleted runs, by ID. */
  readonly #deleted = new Map<string, readonly string[]>();

  applied(state: State, commands: readonly Command[], writes: readonly Write[]): void {
    for (const { row } of writes) {
      if (row.type !== 'run' || row.isDeleted) continue;
      check(!this.#deleted.has(row.id), () => `${row.id} is written again after its deletion`);
      this.#runs.set(row.id, row);
    }
    for (const command of commands)
      if (command.type === 'act-on-runs' && command.action === 'delete')
        for (const id of command.runs) if (findUndeletedRun(state, id) === undefined) this.#onDeleted(state, id);
  }

  /** A retry is a run of its own, and may have the same payload. */
  checkRows(rows: ReadonlyMap<string, StateRow>): void {
    const deleted = new Set([...this.#deleted.values()].flat());
    for (const row of rows.values())
      if (row.type === 'run' && !row.isDeleted) for (const payload of payloadsIn(row.change)) deleted.delete(payload);
    for (const [key, row] of rows)
      for (const payload of payloadsIn([key, row]))
        check(!deleted.has(payload), () => `${key} still has ${payload}, whose run was deleted`);
  }

  #onDeleted(state: State, id: string): void {
    const [before, stub] = [this.#runs.get(id), findRun(state, id)];
    if (before === undefined) return;
    this.#runs.delete(id);
    this.#deleted.set(id, payloadsIn(before.change));
    // Without a stub, retention may have dropped the run before the request arrived.
    if (stub === undefined) return;
    const isSame = stub.phase === before.phase && stub.finishedMs === before.finishedMs;
    check(isSame, () => `${id} was ${before.phase}, but is ${stub.phase} after its deletion`);
    const batch = before.batch === undefined ? undefined : state.get(keys.batch(before.batch));
    const workflow = before.workflow && state.get(keys.workflow(before.workflow.id));
    check(batch?.endedMs !== null, () => `${id} was deleted before its batch had finished`);
    check(workflow?.endedMs !== null, () => `${id} was deleted before its workflow run had finished`);
  }
}

function payloadsIn(value: unknown): readonly string[] {
  return JSON.stringify(value ?? null).match(PAYLOAD) ?? [];
}
