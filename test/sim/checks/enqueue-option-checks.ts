/**
 * A manual run has the delay, key and priority that its caller sets, or else the job's defaults. Backfills and events get no defaults.
 * With `gather`, an event's run is delayed, and later events share it until it starts.
 */
import { partsOfRun } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { CAUSE } from '../../../src/jobs/run.ts';
import type { EnqueueOptions } from '../../../src/jobs/runs/enqueue-options.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { stateOf } from '../../../src/scheduler/state/model/run-row.ts';
import type { RunView } from '../../../src/scheduler/state/model/views.ts';
import { check } from './violation.ts';

export class EnqueueOptionChecks {
  readonly #seen = new Set<string>();
  /** By job uid: the newest run that gathers events. */
  readonly #gathering = new Map<string, string>();

  /** `run` is the response to a request with the options `requested`. It may be an existing run. */
  record(state: State, run: RunView, requested: EnqueueOptions = {}): void {
    const { loggedMs } = state.meta;
    const [uid] = partsOfRun(run.id);
    const job = state.get(keys.job(uid))?.job;
    if (job === undefined || run.createdMs !== loggedMs || this.#seen.has(run.id)) return;
    this.#seen.add(run.id);
    const { atMs, delayMs = 0, key, priority = 0 } = { ...defaultsOf(job, run), ...requested };
    const beginsMs = atMs ?? loggedMs + delayMs;
    const expected = `start ${Math.max(beginsMs, loggedMs)}, key ${key}, priority ${priority}`;
    const actual = `start ${run.beginsMs ?? loggedMs}, key ${run.key}, priority ${run.priority ?? 0}`;
    check(actual === expected, () => `${run.id} of ${job.name} has ${actual} instead of ${expected}`);
    if (run.cause === CAUSE.event && delayMs > 0) this.#checkGathered(state, run.id);
  }

  #checkGathered(state: State, id: string): void {
    const [uid] = partsOfRun(id);
    const earlierId = this.#gathering.get(uid);
    const [earlier, current] = [earlierId, id].map((runId) =>
      runId === undefined ? runId : state.get(keys.run(...partsOfRun(runId))),
    );
    // After an edit of `gather_payloads`, events no longer fit the waiting run.
    const isSameForm =
      (earlier?.change?.storedPayload === undefined) === (current?.change?.storedPayload === undefined);
    check(
      earlier === undefined || stateOf(earlier) !== 'delayed' || !isSameForm,
      () => `an event starts ${id} while ${earlierId} still gathers events`,
    );
    this.#gathering.set(uid, id);
  }
}

function defaultsOf({ delayMs, key, priority, gatherMs }: Job, { cause, change }: RunView): EnqueueOptions {
  if (cause === CAUSE.hand) return { delayMs: delayMs ?? 0, priority, ...(key === '' ? {} : { key }) };
  // An event that targets one node comes from a machine boot, and always gets its own run.
  return cause === CAUSE.event && change?.node === undefined ? { delayMs: gatherMs ?? 0 } : {};
}
