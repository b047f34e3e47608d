// What `npm run check` does for docs/internals/common-changes.md. Hundreds of tests import these tables, so the nearest
// ones need not include those that check each entry. If a file that matches `sources` has changed, the check always runs `tests`,
// and prints `steps` after a failure. The steps omit what a compiler error already points to.

const HEADING = 'list it under a heading in src/cli/help/headings.ts';
const GATE = 'name its feature in src/base/features.ts, and add a case to test/helpers/gated-features.ts';
const DRAW = 'draw it in test/api/field-draws.ts';

export const RECIPES = {
  'job field': {
    sources: /^src\/jobs\/(fields\/|job-fields|field-sources)/,
    tests: [
      'released/promises',
      'jobs/job-fields',
      'api/jobs/source-scenarios',
      'cli/help/help',
      'client/options',
      'manual/links',
      'web/editor/options',
    ],
    steps: [
      'append its key to src/jobs/fields/field-order.ts',
      GATE,
      HEADING,
      'if it is a duration, list it in src/client/options.ts',
      'if only some sources of runs use it, add it to test/api/jobs/source-scenarios.ts',
      DRAW,
    ],
  },
  'enqueue option': {
    sources: /^src\/jobs\/runs\/enqueue-options/,
    tests: ['released/promises', 'api/selectors', 'cli/help/help', 'cli/every-command', 'client/options'],
    steps: [
      GATE,
      HEADING,
      'add it to src/client/options.ts (a duration also to serializeRun), clients/go/options.go and clients/python/src/carillon/_options.py',
      DRAW,
    ],
  },
  'run attribute': {
    sources: /^src\/jobs\/runs\/run-attributes/,
    tests: ['released/promises', 'api/selectors', 'cli/help/help', 'client/options', 'integration/run-attributes'],
    steps: [GATE, 'add it to clients/go/options.go and clients/python/src/carillon/_options.py', DRAW],
  },
  'API operation': {
    sources: /^src\/api\/.*(definitions|schemas|operation-table)\.ts$/,
    tests: [
      'released/promises',
      'released/client-types',
      'integration/access',
      'api/access/roles',
      'api/access/token-scopes',
      'api/ignored-input',
      'api/openapi',
      'api/selectors',
      'api/transports/truncate-response',
      'chaos/workload/coverage',
    ],
    steps: [
      'list it under its role in test/api/access/roles.test.ts',
      'list each field of a write in src/api/selectors.ts if it selects what to change, or else in test/api/selectors.test.ts',
      'call a write in test/chaos/workload/steps/, or exempt it in test/chaos/workload/coverage.ts',
      "supply a read's required parameters in test/integration/access.test.ts and test/chaos/workload/reads.ts",
      'draw it in test/api/request-draws.ts',
    ],
  },
  'kind of row': {
    sources: /^src\/scheduler\/state\/model\/row-kinds/,
    tests: ['scheduler/invariants/check-row', 'scheduler/rewind/rewind-state'],
    steps: [
      GATE,
      'create a row in test/scheduler/invariants/busy-state.ts, and add an invariant that detects its loss',
    ],
  },
  setting: {
    sources: /^src\/startup\/settings\//,
    tests: ['released/promises', 'cli/help/help'],
    steps: [HEADING],
  },
  command: {
    sources: /^src\/cli\/(commands|help)\//,
    tests: ['released/promises', 'cli/help/help', 'cli/every-command', 'manual/links'],
    steps: [
      HEADING,
      'link it in src/cli/help/manual.ts',
      'give a command group two examples in src/cli/help/examples.ts',
    ],
  },
  executor: {
    sources: /^src\/jobs\/executor-kinds\//,
    tests: ['jobs/executor-kinds/executor-kinds', 'api/runs/run-options', 'manual/links', 'web/editor/options'],
    steps: ['list its labels in test/jobs/executor-kinds/executor-kinds.test.ts'],
  },
  'link to the manual': {
    sources: /^(src\/jobs\/manual-sections|web\/.*\.tsx$|docs\/)/,
    tests: ['manual/links'],
    steps: [],
  },
  metric: {
    sources: /^src\/base\/metrics\/table\//,
    tests: ['released/promises', 'base/metrics/metric-names', 'base/metrics/prom-metrics'],
    steps: [],
  },
};

export function requiredTests(changedFiles) {
  return [...new Set(recipesFor(changedFiles).flatMap(([, { tests }]) => tests))];
}

/** Returns a checklist for each changed table. */
export function checklists(changedFiles) {
  return recipesFor(changedFiles)
    .filter(([, { steps }]) => steps.length > 0)
    .map(([name, { steps }]) => [`For a new ${name}:`, ...steps].join('\n  - '));
}

function recipesFor(changedFiles) {
  return Object.entries(RECIPES).filter(([, { sources }]) => changedFiles.some((file) => sources.test(file)));
}
