/** A second state machine that applies the server's log, so that rows can be inspected without touching the server's cache. */

import assert from 'node:assert/strict';
import type { Entry } from '../../src/raft/model/raft-protocol.ts';
import { apply } from '../../src/scheduler/state/apply.ts';
import type { State } from '../../src/scheduler/state/core/state.ts';
import { decodeCommand } from '../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import type { FireRow } from '../../src/scheduler/state/model/rows.ts';
import type { RunRow } from '../../src/scheduler/state/model/run-row.ts';
import type { StateRow } from '../../src/scheduler/state/model/state-row.ts';
import { checkState } from '../scheduler/invariants.ts';
import { Machine } from '../scheduler/machine.ts';

export class Replica {
  /** Every run that was ever created, oldest first. */
  readonly runIds: string[] = [];
  readonly createdRuns: RunRow[] = [];
  /** How each run has ended, and in which entry. */
  readonly ends = new Map<string, { readonly state: string; readonly index: number }>();
  readonly #machine = new Machine();
  readonly #violations: string[] = [];

  constructor() {
    const { state } = this.#machine;
    const create = state.create.bind(state);
    const seenRunIds = new Set<string>();
    state.create = (key, row) => {
      if (state.has(key)) this.#violations.push(`${key} was created over an existing row`);
      if (row.type === 'run') {
        if (seenRunIds.has(row.id)) this.#violations.push(`run id ${row.id} was used twice`);
        seenRunIds.add(row.id);
        this.runIds.push(row.id);
        this.createdRuns.push(row);
      }
      create(key, row);
    };
  }

  /** Call before the first entry if the server starts below the newest feature level. */
  startAtLevel(featureLevel: number): void {
    this.patchMeta({ featureLevel });
  }

  /** Repeats a change that a test has made to the server's state. */
  patchMeta(fields: Partial<State['meta']>): void {
    const { state } = this.#machine;
    state.meta = { ...state.meta, ...fields };
  }

  /** Called after the server has applied an entry, also when it replays its log after a crash. */
  follow(server: State, entry: Entry, events: readonly StateEvent[]): void {
    const { state } = this.#machine;
    if (entry.index <= state.meta.appliedIndex) return;
    apply(state, entry, entry.kind === 'command' ? decodeCommand(entry.data) : null);
    assert.deepEqual(this.#violations, []);
    for (const event of events) if (event.type === 'apply-failed') assert.fail(`apply threw: ${event.stack}`);
    for (const event of events)
      if (event.type === 'run-ended') this.ends.set(event.run, { state: event.state, index: entry.index });
    assert.equal(server.rowHash(), state.rowHash(), `the replicas differ after entry ${entry.index}`);
  }

  fires(job: string): readonly FireRow[] {
    const uid = this.#machine.uid(job);
    return uid === undefined ? [] : this.#machine.fires(uid);
  }

  rows(): ReadonlyMap<string, StateRow> {
    return this.#machine.rows();
  }

  /** Checks counters, lists and indexes. Returns false without checking while a purge is under way, since it leaves them incomplete. */
  check(): boolean {
    if ([...this.rows().values()].some(({ type }) => type === 'purge')) return false;
    checkState(this.#machine);
    return true;
  }
}
