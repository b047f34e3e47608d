/** A watcher is a client that waits for a run to finish. Watchers are limited in number, and each has a timeout. */
import { parseRunId, partsOfRun } from '../jobs/ids.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { isLarge, lastAttemptRows } from '../scheduler/state/history/large-run.ts';
import type { StateEvent } from '../scheduler/state/model/event.ts';
import type { FinishedRun } from '../scheduler/state/model/intent.ts';
import { finishedRun, finishedRunOf } from '../scheduler/state/model/reader.ts';
import { findUndeletedRun } from '../scheduler/state/model/run-lookup.ts';
import { hasEnded, type RunRow } from '../scheduler/state/model/run-row.ts';

interface Watcher {
  readonly untilMs: number;
  /** Called with null if the run no longer exists, and with no argument on a timeout or if too many are waiting. */
  readonly notify: (finished?: FinishedRun | null) => void;
}

const WATCHERS_MAX = 10_000;
const TARGETS_MAX = 1_000;

export class Watchers {
  readonly #state: State;
  readonly #byRun = new Map<string, Watcher[]>();
  #size = 0;
  #storageName = '';

  constructor(state: State) {
    this.#state = state;
  }

  get size(): number {
    return this.#size;
  }

  /** `isNew`: the run was started by the event being handled, so it can only end in a later event. */
  add(run: string, isNew: boolean, watcher: Watcher): void {
    const row = this.#rowOf(run);
    if (row !== undefined && hasEnded(row)) return watcher.notify(this.#read(run));
    // Events can lag behind the state. If a new run is already deleted, its `run-ended` event is still to come.
    if (row === undefined && !isNew) return watcher.notify(null);
    if (this.#size >= WATCHERS_MAX) return watcher.notify();
    const watchers = this.#byRun.get(run);
    if (watchers === undefined) this.#byRun.set(run, [watcher]);
    else watchers.push(watcher);
    this.#size += 1;
  }

  ended(event: Extract<StateEvent, { type: 'run-ended' }>): void {
    const { run } = event;
    if (this.#byRun.has(run)) this.#notify(run, finishedRunOf(this.#state, event) ?? this.#read(run) ?? null);
  }

  #notify(run: string, finished: FinishedRun | null): void {
    const watchers = this.#byRun.get(run);
    if (watchers === undefined) return;
    this.#byRun.delete(run);
    this.#size -= watchers.length;
    for (const watcher of watchers) watcher.notify(finished);
  }

  onJobDeleted(uid: string): void {
    for (const run of this.#byRun.keys()) if (run.startsWith(`${uid}-`)) this.#notify(run, null);
  }

  /** A new storage name means that a snapshot was installed, which emits no events, so recheck every run. */
  follow(storageName: string): void {
    if (storageName === this.#storageName) return;
    this.#storageName = storageName;
    for (const run of this.#byRun.keys()) {
      const row = this.#rowOf(run);
      if (row === undefined || hasEnded(row)) this.#notify(run, this.#read(run) ?? null);
    }
  }

  /** Releases expired watchers. Returns the next deadline (monotonic), or infinity if there is none. */
  dropOverdue(nowMs: number): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [run, watchers] of this.#byRun) {
      const kept = watchers.filter((watcher) => watcher.untilMs > nowMs);
      this.#size -= watchers.length - kept.length;
      if (kept.length === 0) this.#byRun.delete(run);
      else if (kept.length < watchers.length) this.#byRun.set(run, kept);
      for (const { untilMs } of kept) nextMs = Math.min(nextMs, untilMs);
      for (const watcher of watchers) if (watcher.untilMs <= nowMs) watcher.notify();
    }
    return nextMs;
  }

  #rowOf(run: string): RunRow | undefined {
    return parseRunId(run) && findUndeletedRun(this.#state, run);
  }

  /** For a large run, reads only the last attempt of each target, because the read blocks this thread. */
  #read(run: string): FinishedRun | undefined {
    const row = this.#rowOf(run);
    if (row === undefined) return undefined;
    const [uid] = partsOfRun(run);
    return isLarge(row)
      ? finishedRun(this.#state, uid, row, lastAttemptRows(this.#state, row, TARGETS_MAX))
      : finishedRun(this.#state, uid, row);
  }
}
