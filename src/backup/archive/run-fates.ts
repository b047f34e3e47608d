/**
 * Follows the runs of a job's snapshot through the later log (see `lost-runs.ts`).
 *
 *   settled     It has succeeded, or was retried, discarded, replaced or restored. It does not return.
 *   uncertain   It may have run, or was cancelled by its ID. It returns as missed, so it starts only on request.
 *
 * A run that returns has its latest payload and options.
 */

import { partsOfRun } from '../../jobs/ids.ts';
import type { Entry } from '../../raft/model/raft-protocol.ts';
import type { State } from '../../scheduler/state/core/state.ts';
import { payloadParts } from '../../scheduler/state/events/payload-store.ts';
import type { Command } from '../../scheduler/state/model/command.ts';
import type { StateEvent } from '../../scheduler/state/model/event.ts';
import type { Result } from '../../scheduler/state/model/intent.ts';
import { type RestoreRuns, restoreSourceOf } from '../../scheduler/state/model/job-restore.ts';
import { workOfRun } from '../../scheduler/state/model/owed-work.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import { findAttempt, findRun } from '../../scheduler/state/model/run-lookup.ts';
import { hasEnded, type RunRow } from '../../scheduler/state/model/run-row.ts';
import { keyRowOf } from '../../scheduler/state/queue/run-keys.ts';

type Fate = 'settled' | 'uncertain';

/** The commands that can edit a run, or pass its work to another run. They all contain its ID. */
const BY_ID: ReadonlySet<Command['type']> = new Set(['settle-failures', 'act-on-runs', 'run-job', 'stop-run']);

export class RunFates {
  /** A job that has been deleted since has had runs of this snapshot restored into it. */
  wasRestored = false;
  /** The log was read up to the job's deletion, so no edit of its runs is unknown. */
  hasLatestPayloads = false;
  readonly #row: JobRow;
  readonly #liveUid: string | undefined;
  readonly #snapshotMs: number;
  readonly #fates = new Map<string, Fate>();
  readonly #edited = new Map<string, RunRow>();
  readonly #payloads = new Map<string, readonly string[]>();
  #hasUnnamedRestore = false;

  constructor(row: JobRow, snapshotMs: number, liveUid: string | undefined) {
    this.#row = row;
    this.#snapshotMs = snapshotMs;
    this.#liveUid = liveUid;
  }

  of(run: string): Fate | undefined {
    return this.#fates.get(run) ?? (this.#hasUnnamedRestore ? 'uncertain' : undefined);
  }

  /** Returns the run as it was after its last edit. */
  latest(run: RunRow): RunRow {
    return this.#edited.get(run.id) ?? run;
  }

  /** Returns the parts of an edited run's large payload, which the snapshot may lack. */
  partsOf(payloadId: string): readonly string[] | undefined {
    return this.#payloads.get(payloadId);
  }

  /** Call before an entry is applied, and the result afterwards. Only the events show whether it was refused. */
  watch(state: State, { data }: Entry, command: Command | null): (events: readonly StateEvent[]) => void {
    const text = command !== null && BY_ID.has(command.type) ? Buffer.from(data).toString() : '';
    // A request can be repeated even after retention has dropped its run.
    const again = command?.type === 'run-job' ? command.request.again : undefined;
    const named = (text.match(new RegExp(`${this.#row.uid}-\\w+`, 'g')) ?? []).filter(
      (id) => id === again || this.#isCandidate(state, id),
    );
    return (events) => {
      if (!events.some((event) => event.type === 'answered' && event.result.type === 'refused')) {
        if (command?.type === 'restore-runs') this.#noteRestore(command);
        else for (const id of named) this.#noteNamed(state, id, command?.type);
      }
      for (const event of events) this.#noteEvent(state, event);
    };
  }

  #noteRestore({ source, uid, runs }: RestoreRuns): void {
    for (const { original } of runs) if (original !== undefined) this.#fates.set(original, 'settled');
    // The live job has its own record of its restores.
    if (uid === this.#liveUid || source.split('+')[0] !== restoreSourceOf(this.#row)) return;
    this.wasRestored = true;
    // An archived restore may lack the original IDs of its runs.
    this.#hasUnnamedRestore ||= runs.some(({ original, isSettled }) => (original ?? isSettled) === undefined);
  }

  #noteNamed(state: State, id: string, type: Command['type'] | undefined): void {
    const run = findRun(state, id);
    // Cancelling a run also discards its latest copy, if that has been purged.
    const copy = type === 'stop-run' && run ? findRun(state, workOfRun(state, run).run ?? id) : undefined;
    if (copy?.isDiscarded) this.#fates.set(copy.id, 'settled');
    if (run?.retriedAs || run?.supersededBy || run?.isDiscarded) this.#fates.set(id, 'settled');
    else if (run === undefined || type === 'run-job' || (type === 'stop-run' && run.isStopped)) this.#markUncertain(id);
    else if (type === 'settle-failures') this.#noteEdit(state, id);
  }

  #noteEvent(state: State, event: StateEvent): void {
    if (event.type === 'answered') for (const id of runsOf(event.result)) this.#noteEdit(state, id);
    else if (event.type === 'job-deleted') this.hasLatestPayloads ||= event.uid === this.#row.uid;
    else if (event.type === 'assigned' && event.execution.startsWith(`${this.#row.uid}-`)) {
      const id = findAttempt(state, event.execution)?.run.id;
      if (id !== undefined && this.#isCandidate(state, id)) this.#markUncertain(id);
    } else if (event.type === 'run-ended' && (this.#fates.has(event.run) || this.#isCandidate(state, event.run))) {
      if (event.state === 'succeeded' || isReplaced(state, event.run)) this.#fates.set(event.run, 'settled');
    }
  }

  #noteEdit(state: State, id: string): void {
    const run = this.#isCandidate(state, id) ? findRun(state, id) : undefined;
    if (run === undefined || hasEnded(run) || run.phase === 'running') return;
    const earlier = this.#edited.get(id)?.change?.storedPayload;
    if (earlier !== undefined) this.#payloads.delete(earlier.id);
    this.#edited.set(id, run);
    const stored = run.change?.storedPayload;
    if (stored !== undefined) this.#payloads.set(stored.id, payloadParts(state, this.#row.uid, stored.id));
  }

  #isCandidate(state: State, id: string): boolean {
    return partsOfRun(id)[0] === this.#row.uid && (findRun(state, id)?.createdMs ?? Infinity) <= this.#snapshotMs;
  }

  #markUncertain(id: string): void {
    if (!this.#fates.has(id)) this.#fates.set(id, 'uncertain');
  }
}

/** A request that updates a run by its key has that run as its result. */
function runsOf(result: Result): readonly string[] {
  const outcomes = result.type === 'runs' ? result.runs : [result];
  return outcomes.flatMap((outcome) => (outcome.type === 'run' ? outcome.run.id : []));
}

/** Whether a newer run with the same key has cancelled the run. */
function isReplaced(state: State, id: string): boolean {
  const run = findRun(state, id);
  if (run?.phase !== 'cancelled' || run.key === undefined || run.stoppedBy !== undefined) return false;
  const [uid, own] = partsOfRun(id);
  return (keyRowOf(state, uid, run.key, run.options?.type)?.run ?? own) !== own;
}
