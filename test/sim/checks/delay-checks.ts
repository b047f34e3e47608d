/**
 * Checks that delayed runs never start early, and that their deduplication keys are unique. Runs with the same
 * concurrency key start within the key's limits; `key-order-checks.ts` checks their order. In stored rows, `line` is
 * the concurrency key and `later` is the timer index.
 */
import { hashKey, parseAttemptId, parseRunId, partsOfRun } from '../../../src/jobs/ids.ts';
import { queuesAllRuns } from '../../../src/jobs/job.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import type { SerialQueueRow } from '../../../src/scheduler/state/model/queue-rows.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { type RunRow, stateOf } from '../../../src/scheduler/state/model/run-row.ts';
import { openRunsOf } from './active-runs.ts';
import { check } from './violation.ts';

/** Allows for committing an entry and for a failover. */
const LATE_MS = 20_000;

export class DelayChecks {
  /** By job, type and key. */
  readonly #delayed = new Map<string, string>();

  /** Gathering runs that lost their key to a newer run after an edit of `gather_payloads`. They keep their events. */
  readonly #superseded = new Set<string>();

  /** By job, generation and concurrency key: the start times of its runs. */
  readonly #starts = new Map<string, readonly number[]>();

  record(state: State, event: StateEvent): void {
    const execution = event.type === 'assigned' ? parseAttemptId(event.execution) : undefined;
    if (execution !== undefined) this.#checkStart(state, execution.run);
    if (execution?.ordinal === 0 && execution.attempt === 1) this.#checkLimits(state, execution.run);
    if (event.type !== 'later' || parseRunId(event.id) === undefined) return;
    const run = state.get(keys.run(...partsOfRun(event.id)));
    if (run?.key === undefined || this.#superseded.has(event.id)) return;
    const key = `${partsOfRun(event.id)[0]} ${run.options?.type ?? ''} ${run.key}`;
    const other = this.#delayed.get(key);
    if (event.atMs === null) {
      // A moved timer is added before the old one is removed.
      if (other === event.id && run.phase !== 'delayed') this.#delayed.delete(key);
      return;
    }
    const earlier = other === undefined ? undefined : state.get(keys.run(...partsOfRun(other)));
    const hasPayloadList = (row: RunRow | undefined): boolean => row?.change?.storedPayload?.count !== undefined;
    if (earlier !== undefined && stateOf(earlier) === 'delayed' && other !== event.id) {
      const isEdited = run.key === '' && hasPayloadList(earlier) !== hasPayloadList(run);
      check(isEdited, () => `delayed runs ${event.id} and ${other} have the same key`);
      this.#superseded.add(earlier.id);
    }
    this.#delayed.set(key, event.id);
  }

  #checkLimits(state: State, id: string): void {
    const [uid, key] = partsOfRun(id);
    const { loggedMs } = state.meta;
    const { job, generation } = state.get(keys.job(uid)) ?? {};
    const run = state.get(keys.run(uid, key));
    if (job === undefined || run === undefined || stateOf(run) !== 'running') return;
    const running = openRunsOf(state, uid).filter((other) => stateOf(other) === 'running');
    check(!queuesAllRuns(job) || running.length <= 1, () => `${id} overlaps another run despite queue-all`);
    if (run.line === undefined || run.line === '') return;
    const runningWithKey = running.filter(({ line }) => line === run.line).length;
    check(
      runningWithKey <= job.keyConcurrency,
      () => `${id}: ${runningWithKey} runs with its key are running; the limit is ${job.keyConcurrency}`,
    );
    if (job.keyRate === null) return;
    const { count, perMs } = job.keyRate;
    const name = `${uid} ${generation} ${run.line}`;
    const starts = [...(this.#starts.get(name) ?? []).filter((atMs) => atMs > loggedMs - perMs), loggedMs];
    check(starts.length <= count, () => `${id} exceeds the rate of its key with starts at ${starts}`);
    this.#starts.set(name, starts);
  }

  #checkStart(state: State, id: string): void {
    const [uid, key] = partsOfRun(id);
    const { beginsMs = 0, line } = state.get(keys.run(uid, key)) ?? {};
    const admittedRuns = line === undefined ? [key] : (queueOf(state, uid, line)?.turns ?? []);
    check(admittedRuns.includes(key), () => `${id} started ahead of ${admittedRuns}`);
    check(
      beginsMs <= state.meta.loggedMs,
      () => `${id} started at ${state.meta.loggedMs}, but was delayed until ${beginsMs}`,
    );
  }
}

function queueOf(state: State, uid: string, line: string): SerialQueueRow | undefined {
  return state.get(keys.line(uid, hashKey(line)));
}

/** Once the leader is stable, every overdue delayed run must have been released, unless backpressure applies. */
export function checkNoneLate({ meta }: State, rowKeys: Iterable<string>): void {
  if (meta.waits >= meta.settings.pendingRunsMax / 2 || meta.shortage !== undefined) return;
  for (const key of rowKeys) {
    const [index, dueMs] = key.split('/');
    const isLate = index === 'later' && Number(dueMs) < meta.loggedMs - LATE_MS;
    check(!isLate, () => `overdue timer ${key} still exists at ${meta.loggedMs}`);
  }
}
