/**
 * Detects runs that exceed `notify.slower_than` or take much longer than usual. The usual limit is three times the
 * longest of the last ten successful runs, but at least ten minutes and half the job's timeout. It requires three
 * successful runs.
 */

import { MINUTE_MS } from '../../base/time-units.ts';
import { timeLimitMs } from '../../jobs/executor-kinds/job-limits.ts';
import { parseExecutionId, partsOfRun } from '../../jobs/ids.ts';
import type { Job } from '../../jobs/job.ts';
import { jobRow } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import { keys } from '../state/model/row-keys.ts';
import type { MetaRow } from '../state/model/rows.ts';
import { retainedRuns } from '../state/model/run-history.ts';
import { attemptOf } from '../state/model/run-lookup.ts';
import type { RunRow } from '../state/model/run-row.ts';
import type { StatusRow } from '../state/model/status-row.ts';
import { hasSubscribers } from '../state/notifications/subscribers.ts';
import type { LeaderCache } from './cache/leader-cache.ts';

/** Younger attempts are ignored; most end before this. */
const MIN_AGE_MS = 4_000;
const USUAL_MS_MIN = 10 * MINUTE_MS;
const USUAL_FACTOR = 3;
const RUNS_MAX = 10;
const RUNS_MIN = 3;
/** Maximum runs examined to find `RUNS_MAX` successful ones. */
const EXAMINED_MAX = 30;
/** Maximum runs read per call, since reading blocks the thread. Later calls handle the rest. */
const READ_MAX = 50;

export interface SlowRun {
  readonly run: string;
  readonly limitMs: number;
}

/** A cached limit. The run's rows are reread once it is exceeded. */
interface Limit {
  readonly beganMs: number;
  readonly limitMs: number;
}

/** The limit for a run that has no subscribers or was already reported. */
const NEVER: Limit = { beganMs: 0, limitMs: Number.POSITIVE_INFINITY };

export class SlowRuns {
  /** By run id, while the run has an open execution. */
  #limits = new Map<string, Limit>();
  #subscriptions: MetaRow['wishes'];

  find(state: State, { open, roster }: Pick<LeaderCache, 'open' | 'roster'>, nowMs: number): readonly SlowRun[] {
    // The subscriptions have changed, so other runs may matter now.
    if (this.#subscriptions !== state.meta.wishes) this.#limits.clear();
    this.#subscriptions = state.meta.wishes;
    const limits = new Map<string, Limit>();
    const slow: SlowRun[] = [];
    let reads = 0;
    for (const [execution, { assignedMs, node }] of open) {
      if (nowMs - assignedMs < MIN_AGE_MS || roster.isSilent(node)) continue;
      const run = parseExecutionId(execution)?.run;
      if (run === undefined || limits.has(run)) continue;
      let limit = this.#limits.get(run);
      const isOver = limit !== undefined && nowMs - limit.beganMs > limit.limitMs;
      if ((limit === undefined || isOver) && reads < READ_MAX) {
        reads += 1;
        limit = limitOf(state, run, nowMs);
        if (nowMs - limit.beganMs > limit.limitMs) slow.push({ run, limitMs: limit.limitMs });
      }
      if (limit !== undefined) limits.set(run, limit);
    }
    this.#limits = limits;
    return slow;
  }
}

function limitOf(state: State, id: string, nowMs: number): Limit {
  const [uid, key] = partsOfRun(id);
  const job = jobRow(state, uid)?.job;
  if (job === undefined || !hasSubscribers(state, job, 'slow')) return NEVER;
  const run = state.get(keys.run(uid, key));
  const beganMs = run && firstAssignedMs(state, run);
  if (beganMs === undefined || run?.isSlow === true) return NEVER;
  const ownMs = job.notify?.slowerThanMs;
  if (ownMs !== undefined) return { beganMs, limitMs: ownMs };
  return { beganMs, limitMs: nowMs - beganMs > USUAL_MS_MIN ? usualMs(state, uid, job) : USUAL_MS_MIN };
}

function usualMs(state: State, uid: string, job: Job): number {
  const times: number[] = [];
  let examined = 0;
  for (const { run } of retainedRuns(state, uid, state.get(keys.status(uid)) as StatusRow)) {
    const beganMs = run?.phase === 'succeeded' ? firstAssignedMs(state, run) : undefined;
    if (run !== undefined && beganMs !== undefined) times.push((run.finishedMs ?? beganMs) - beganMs);
    examined += 1;
    if (times.length === RUNS_MAX || examined === EXAMINED_MAX) break;
  }
  if (times.length < RUNS_MIN) return Number.POSITIVE_INFINITY;
  const usual = Math.max(USUAL_MS_MIN, USUAL_FACTOR * Math.max(...times), (timeLimitMs(job) ?? 0) / 2);
  return Math.ceil(usual / MINUTE_MS) * MINUTE_MS;
}

/** Returns the run's first assignment time, since start times are recorded only when an attempt finishes. */
function firstAssignedMs(state: State, run: RunRow): number | undefined {
  return attemptOf(state, run, 0, 1)?.assignedMs;
}
