/**
 * Delayed runs begin at their time and not before it, and of those with the same key there is one. Runs of one line go one after another,
 * in the order in which they came.
 */
import { hashKey, parseExecutionId, partsOfRun } from '../../src/jobs/ids.ts';
import { isFinished } from '../../src/jobs/run.ts';
import type { State } from '../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import type { SerialQueueRow } from '../../src/scheduler/state/model/queue-rows.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { NEVER_MS, type RunRow } from '../../src/scheduler/state/model/rows.ts';
import { isBatch } from '../../src/scheduler/state/queue/batches.ts';
import { isKey } from '../../src/scheduler/state/queue/run-keys.ts';
import { check } from './violation.ts';

/** For an entry, and for a leader that has just begun. */
const LATE_MS = 20_000;

export class DelayChecks {
  /** By job and key. */
  readonly #delayed = new Map<string, string>();

  /** By job and concurrency key: who waits, the oldest first. */
  readonly #lines = new Map<string, string[]>();

  record(state: State, event: StateEvent): void {
    if (event.type === 'assigned') this.#checkBegin(state, parseExecutionId(event.execution)?.run ?? '');
    if (event.type !== 'later' || isKey(event.id) || isBatch(event.id)) return;
    const run = state.get<RunRow>(keys.run(...partsOfRun(event.id)));
    if (run?.line !== undefined) this.#checkOrder(run, event.atMs);
    if (run?.key === undefined) return;
    const key = `${partsOfRun(event.id)[0]} ${run.key}`;
    const other = this.#delayed.get(key);
    if (event.atMs === null) {
      if (other === event.id) this.#delayed.delete(key);
      return;
    }
    const isDelayed = other !== undefined && state.get<RunRow>(keys.run(...partsOfRun(other)))?.state === 'delayed';
    check(other === event.id || !isDelayed, () => `${event.id} is delayed beside ${other}, which has the same key`);
    this.#delayed.set(key, event.id);
  }

  #checkOrder({ id, line, state }: RunRow, atMs: number | null): void {
    const name = `${partsOfRun(id)[0]} ${line}`;
    const waiting = this.#lines.get(name) ?? [];
    const place = waiting.indexOf(id);
    if (atMs === null && place !== -1) {
      check(place === 0 || isFinished(state), () => `${id} has its turn before ${waiting[0]}, which came first`);
      waiting.splice(place, 1);
    }
    if (atMs === NEVER_MS) waiting.push(id);
    this.#lines.set(name, waiting);
  }

  #checkBegin(state: State, id: string): void {
    const [uid, key] = partsOfRun(id);
    const { beginsMs = 0, line } = state.get<RunRow>(keys.run(uid, key)) ?? {};
    const turn = line === undefined ? key : state.get<SerialQueueRow>(keys.line(uid, hashKey(line)))?.turn;
    check(turn === key, () => `${id} begins, and it is the turn of ${turn}`);
    check(
      beginsMs <= state.meta.loggedMs,
      () => `${id} begins at ${state.meta.loggedMs}, and was to wait until ${beginsMs}`,
    );
  }
}

/** In the end, when a leader has led for long enough: all that is late has begun, as far as there is room to wait. */
export function checkNoneLate({ meta }: State, rowKeys: Iterable<string>): void {
  if (meta.waits >= meta.settings.pendingRunsMax / 2 || meta.shortage !== undefined) return;
  for (const key of rowKeys) {
    const [index, at] = key.split('/');
    const isLate = index === 'later' && Number(at) < meta.loggedMs - LATE_MS;
    check(!isLate, () => `${key} is there at ${meta.loggedMs}`);
  }
}
