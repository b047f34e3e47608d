/** From level 18, a deduplication key never makes a request share or cancel a run of another type. */
import { partsOfRun } from '../../../src/jobs/ids.ts';
import type { EnqueueOptions } from '../../../src/jobs/runs/enqueue-options.ts';
import { jobRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import type { RunView } from '../../../src/scheduler/state/model/views.ts';
import { check } from './violation.ts';

export class TypedKeyChecks {
  /** Runs that types shared below level 18. A stored response may still return one. */
  readonly #shared = new Set<string>();

  /** `run` is the response to a request with the options `requested`. */
  answered(state: State, { id, key, options }: RunView, requested: EnqueueOptions = {}): void {
    if (key === undefined || key !== requested.key || options?.type === requested.type) return;
    if (!hasFeature(state, 'typed-keys')) this.#shared.add(id);
    check(this.#shared.has(id), () => `a request of type ${requested.type} got ${id} of type ${options?.type}`);
  }

  /** `events` are those of one request, which enqueues runs with these options. */
  applied(state: State, requested: readonly (EnqueueOptions | undefined)[], events: readonly StateEvent[]): void {
    if (!hasFeature(state, 'typed-keys')) return;
    for (const event of events) {
      const run = event.type === 'run-ended' ? findRun(state, event.run) : undefined;
      if (run?.phase !== 'cancelled' || run.key === undefined || run.wasPurged) continue;
      const job = jobRow(state, partsOfRun(run.id)[0])?.job;
      const rivals = requested.filter((options) => (options?.key ?? job?.key) === run.key);
      if (job?.concurrency !== 'allow' || rivals.length === 0) continue;
      check(
        rivals.some((options) => options?.type === run.options?.type),
        () => `${run.id} of type ${run.options?.type} was cancelled by a request of another type`,
      );
    }
  }
}
