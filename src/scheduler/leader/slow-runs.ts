/** Finds the runs for which a `slow` notification is due: they exceed `notify.slower_than`, or take much longer than usual. */

import { parseAttemptId, partsOfRun } from '../../jobs/ids.ts';
import { jobRow } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import { keys } from '../state/model/row-keys.ts';
import type { MetaRow } from '../state/model/rows.ts';
import { defaultSlowLimits, firstAssignedMs, SLOW_MS_MIN } from '../state/model/slow-limits.ts';
import { hasSubscribers } from '../state/notifications/subscribers.ts';
import type { LeaderCache } from './cache/leader-cache.ts';

/** Younger attempts are ignored; most end before this. */
const MIN_AGE_MS = 4_000;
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
  /** By run id, while the run has an open attempt. */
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
      const run = parseAttemptId(execution)?.run;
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
  return { beganMs, limitMs: nowMs - beganMs > SLOW_MS_MIN ? defaultSlowLimits(state, uid, job).usualMs : SLOW_MS_MIN };
}
