/** Mistakes that the payloads and the queue trial reveal. They run with all fields, as part of `field-mistakes.ts`. */
import type { Mistake } from './mistakes.ts';

const SEEDS_MAX = 60;

const WITHOUT_BUDGET: readonly Omit<Mistake, 'seedsMax'>[] = [
  {
    name: 'an update of a waiting run keeps its old payload',
    file: 'jobs/runs/merge-overrides.js',
    find: '...update,',
    replace: '...update, ...(waiting.payload && { payload: waiting.payload }),',
  },
  {
    name: 'a task that was in no response counts as delivered',
    file: 'executors/workers/remote-runs.js',
    find: "return deliveries === 'received' || deliveries.size > 0;",
    replace: 'return true;',
  },
  {
    name: 'a closing worker reports a task that it did not start as successful',
    file: 'client/work/attempts.js',
    find: "this.#add(task).handBack('unstarted');",
    replace: 'void this.#add(task).run(() => {}, task);',
  },
  {
    name: 'runs with different tags share a lane',
    file: 'scheduler/state/queue/lanes.js',
    find: 'node, tags, targets, latestPauseMs',
    replace: 'node, targets, latestPauseMs',
  },
  {
    name: 'a backoff ends a minute late',
    file: 'scheduler/state/queue/job-queue.js',
    find: 'return fromMs;',
    replace: 'return fromMs + 60_000;',
  },
  {
    name: 'blocked_by confuses a pause with a disabled job',
    file: 'scheduler/state/queue/blocker.js',
    find: "? 'disabled' : 'paused'",
    replace: "? 'paused' : 'disabled'",
  },
  {
    name: 'a run in backoff counts as running',
    file: 'scheduler/state/model/run-counts.js',
    find: 'openRuns - waiting - backoffRuns',
    replace: 'openRuns - waiting',
  },
  {
    name: "one job's backlog counts against another's cap",
    file: 'scheduler/state/limits/backlog-caps.js',
    find: 'status.waitingRuns + status.backoffRuns',
    replace: 'state.meta.waits',
  },
];

export const QUEUE_MISTAKES: readonly Mistake[] = WITHOUT_BUDGET.map((mistake) => ({
  ...mistake,
  seedsMax: SEEDS_MAX,
}));
