/** Checks that a batch's follow-up job starts once, after the batch's last run, and receives its counts and results. */
import { isDeepStrictEqual } from 'node:util';
import { partsOfRun } from '../../../src/jobs/ids.ts';
import { runOptionsOf } from '../../../src/jobs/runs/enqueue-options.ts';
import { jobRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import type { BatchRow, FollowUp } from '../../../src/scheduler/state/model/queue-rows.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { hasEnded, type RunRow } from '../../../src/scheduler/state/model/run-row.ts';
import { check } from './violation.ts';

export class FollowUpChecks {
  /** By batch: its follow-up's run, `refused`, or null while it has neither. */
  readonly #outcomes = new Map<string, string | null>();
  /** Set if `keep_results` is large enough and no runs are purged. */
  keepsAllResults = false;

  get undecided(): readonly string[] {
    return [...this.#outcomes].flatMap(([id, outcome]) => (outcome === null ? [id] : []));
  }

  record(state: State, event: StateEvent): void {
    if (event.type === 'answered' && event.result.type === 'runs') this.#verify(state, event.result.batch);
    if (event.type === 'later') this.#verify(state, event.id);
  }

  /** The backup may be from before a follow-up started. */
  restored(): void {
    this.#outcomes.clear();
  }

  #verify(state: State, id: string): void {
    const row = id.startsWith('m') ? state.get(keys.batch(id)) : undefined;
    if (row?.followUp === undefined) return;
    const { run, refusal } = row.followUp;
    const [before = null, outcome] = [this.#outcomes.get(id), run ?? (refusal === undefined ? null : 'refused')];
    check(before === null || before === outcome, () => `${id} has two follow-up outcomes: ${before} and ${outcome}`);
    this.#outcomes.set(id, outcome);
    const started = run === undefined ? undefined : state.get(keys.run(...partsOfRun(run)));
    if (before === null && started?.createdMs === state.meta.loggedMs) this.#checkStart(state, id, row, started);
  }

  #checkStart(state: State, id: string, { followUp }: BatchRow, run: RunRow): void {
    const { afterBatch } = run;
    const runs = Array.from({ length: (followUp as FollowUp).parts }, (_, number) =>
      keys.batchPart(id, number),
    ).flatMap((key) => state.get(key)?.runs ?? []);
    const rows = runs.map((run) => state.get(keys.run(...partsOfRun(run))));
    check(
      afterBatch?.id === id && afterBatch.runs === runs.length,
      () => `the follow-up of ${id} refers to the wrong batch`,
    );
    check(
      rows.every((row) => row === undefined || hasEnded(row)),
      () => `the follow-up of ${id} starts before its runs have ended`,
    );
    const { terms = {} } = state.get(keys.batchPart(id, 0)) ?? {};
    // Without a concurrency key, a run of a job with `queue-all` is in the job-wide queue, whose key is empty.
    const { priority = run.priority, concurrencyKey = '' } = terms;
    check(
      isDeepStrictEqual(
        [run.options, run.priority, run.line ?? ''],
        [runOptionsOf(terms).options, priority, concurrencyKey],
      ),
      () => `the follow-up of ${id} has the wrong options`,
    );
    check(
      followUp?.needsSuccess !== true || (afterBatch.succeeded === runs.length && afterBatch.refused === 0),
      () => `the follow-up of ${id} starts despite only_if`,
    );
    const isDeleted = runs.some((run) => jobRow(state, partsOfRun(run)[0]) === undefined);
    if (rows.includes(undefined)) return check(isDeleted || !this.keepsAllResults, () => `${id} has lost results`);
    const succeeded = rows.filter((row) => row?.phase === 'succeeded').length;
    check(afterBatch.succeeded === succeeded, () => `${id} has ${succeeded} successes, not ${afterBatch.succeeded}`);
  }
}
