/** Mistakes that the checks of workflow runs reveal. They run with all fields, as part of `field-mistakes.ts`. */
import type { Mistake } from './mistakes.ts';

const SEEDS_MAX = 60;

const WITHOUT_BUDGET: readonly Omit<Mistake, 'seedsMax'>[] = [
  {
    name: 'a join does not wait for a parent that is still running in its workflow run',
    file: 'scheduler/state/workflows/join.js',
    find: 'branch) : isUnfinished(step)',
    replace: 'branch) : isUnfinished(step) && (names.length === 1 || isEach)',
  },
  {
    name: 'an upstream failure is not passed on to further descendants',
    file: 'scheduler/state/runs/start-children.js',
    find: 'if (required === undefined)',
    replace: "if (required === undefined || parent.state === 'upstream-failed')",
  },
  {
    name: 'parents of different dates are matched',
    file: 'scheduler/state/workflows/matching.js',
    find: 'Math.max(0, logicalDayOf(workflow, afterWindowMs ?? 0))',
    replace: '0',
  },
];

export const WORKFLOW_MISTAKES: readonly Mistake[] = WITHOUT_BUDGET.map((mistake) => ({
  ...mistake,
  seedsMax: SEEDS_MAX,
}));
