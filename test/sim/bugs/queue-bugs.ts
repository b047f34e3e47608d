/** Planted bugs that the payload checks and the queue scenario reveal. They are included in `field-bugs.ts`. */
import type { PlantedBug } from './patch.ts';

const SEEDS_MAX = 60;

const BUG_PATCHES: readonly Omit<PlantedBug, 'seedsMax'>[] = [
  {
    name: 'an update of a waiting run keeps its old payload',
    file: 'jobs/runs/merge-overrides.js',
    find: '...update,',
    replace: '...update, ...(waiting.payload && { payload: waiting.payload }),',
  },
  {
    name: 'a task that was never sent counts as delivered',
    file: 'api/workers/remote-attempts.js',
    find: "return deliveries === 'received' || deliveries.length > 0;",
    replace: 'return true;',
  },
  {
    name: 'a closing worker reports an attempt that it did not start as successful',
    file: 'client/work/attempts.js',
    find: "this.#add(spec).handBack('unstarted');",
    replace: 'void this.#add(spec).run(() => {}, spec);',
  },
  {
    name: 'runs with different tags share a lane',
    file: 'scheduler/state/queue/lanes.js',
    find: 'node, tags, targets, latestPauseMs',
    replace: 'node, targets, latestPauseMs',
  },
  {
    name: 'runs with different types share a lane',
    file: 'scheduler/state/queue/lanes.js',
    find: 'laneOfType(common, run.options?.type)',
    replace: 'common',
  },
  {
    name: 'a backoff ends a minute late',
    file: 'scheduler/state/model/run-index.js',
    find: '`, fromMs, wait.pendingJump);',
    replace: '`, fromMs + 60_000, wait.pendingJump);',
  },
  {
    name: 'the newest run of a concurrency key is released first',
    file: 'scheduler/state/model/run-index.js',
    find: 'timeText(linedUpMs)',
    replace: 'timeText(1e14 - linedUpMs)',
  },
  {
    name: 'a new run of a concurrency key claims an earlier position without an undo',
    file: 'scheduler/state/runs/apply-enqueue.js',
    find: 'const stored = { ...admitted };',
    replace: 'const stored = { ...admitted, linedUpMs: applying.loggedMs - (applying.loggedMs % 60_000) * 2 };',
  },
  {
    name: 'delayed runs of a concurrency key are ordered by creation instead of due time',
    file: 'scheduler/state/apply-timers.js',
    find: 'linedUpMs: beginsMs',
    replace: 'linedUpMs: run.createdMs',
  },
  {
    name: 'delayed runs of a concurrency key that are due together are released in reverse',
    file: 'scheduler/state/apply-timers.js',
    find: 'for (const id of command.ids)',
    replace: 'for (const id of [...command.ids].reverse())',
    // Otherwise each run is deferred until the earlier ones have been released, which restores the order.
    also: [
      {
        file: 'scheduler/state/apply-timers.js',
        find: 'hasEarlierDelay(state, row.uid,',
        replace: 'false && hasEarlierDelay(state, row.uid,',
      },
    ],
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
  {
    name: 'a failed run counts as cancelled in the statistics',
    file: 'scheduler/state/history/count-statistics.js',
    find: 'failed: 5,',
    replace: 'failed: 8,',
  },
];

export const QUEUE_BUGS: readonly PlantedBug[] = BUG_PATCHES.map((bug) => ({
  ...bug,
  seedsMax: SEEDS_MAX,
}));
