/** The warning of a manual run agrees with the joins that then start. */
import assert from 'node:assert/strict';
import { fc } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';
import { workflowFixture } from '../workflow-fixture.ts';

const SLOW = { slow: true } as const;
const CLAIM = /(not start|may complete|has completed) the join (\w+)/g;

interface Scenario {
  /** Each job's `after`; empty for a root. */
  readonly graph: Readonly<Record<string, string>>;
  /** The jobs that fail when the roots run. */
  readonly failing: readonly string[];
  /** Run one after another. Without a delay, the warning is written while the workflow run is under way. */
  readonly manual: readonly { readonly job: string; readonly isDelayed: boolean }[];
}

/** Returns the claims of each manual run's warning, after comparing them with the outcome. */
async function checkWarnings({ graph, failing, manual }: Scenario): Promise<readonly string[]> {
  const entries = Object.entries(graph);
  const fixture = await workflowFixture(
    Object.fromEntries(entries.map(([job, after]) => [job, after ? { after } : {}])),
  );
  const { cluster, call } = fixture;
  for (const job of failing) fixture.failing.add(job);
  const roots = entries.filter(([, after]) => after === '');
  for (const [job] of roots) await fixture.start(job);
  await cluster.runFor(2_000);
  fixture.failing.clear();
  const claims: string[] = [];
  for (const { job, isDelayed } of manual) {
    const before = cluster.replica.createdRuns.length;
    const { headers } = await call('POST', `/v1/jobs/${job}/run?wait=${!isDelayed}`, isDelayed ? { delay: '1s' } : {});
    await cluster.runFor(3_000);
    const started = cluster.replica.createdRuns.slice(before).map((run) => run.job);
    const warning = String(headers['carillon-warning'] ?? '');
    const found = [...warning.matchAll(CLAIM)];
    // Behind a join of several roots, the parents of a later join may wait in different slots, so it only may start.
    const certain = found.filter(([, claim]) => claim !== 'may complete' || roots.length === 1);
    for (const [, claim, join = ''] of certain)
      assert.equal(started.includes(join), claim !== 'not start', `${job} started ${started}: ${claim} ${join}`);
    claims.push(found.map(([, claim, join]) => `${claim} ${join}`).join(', '));
  }
  return claims;
}

const STEPS = { orders: 'start', stock: 'start', load: 'orders, stock' };
const CHAIN = { start: '', ...STEPS, publish: 'load, orders' };
const delayed = (...jobs: string[]) => jobs.map((job) => ({ job, isDelayed: true }));

test('a manual run announces a later join whose other parent waits behind an earlier one', SLOW, async () => {
  const claims = await checkWarnings({
    graph: CHAIN,
    failing: ['orders', 'stock'],
    manual: delayed('orders', 'stock'),
  });

  assert.deepEqual(claims, ['not start load', 'may complete load, may complete publish']);
});

test('a manual run does not announce a join behind one that it does not start', SLOW, async () => {
  const graph = { start: '', prices: 'start', ...STEPS, publish: 'load, prices' };

  const claims = await checkWarnings({ graph, failing: ['orders', 'stock'], manual: delayed('stock') });

  assert.deepEqual(claims, ['not start load, not start publish']);
});

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f', 'g'];
const scenarios = fc.record({
  graph: fc
    .tuple(
      ...NAMES.map((_name, at) =>
        fc.subarray(NAMES.slice(0, at), { minLength: at < 2 ? 0 : 1, maxLength: Math.min(at, 3) }),
      ),
    )
    .map((parents) => Object.fromEntries(NAMES.map((name, at) => [name, parents[at]?.join(', ') ?? '']))),
  failing: fc.subarray(NAMES.slice(1), { maxLength: 3 }),
  manual: fc.array(fc.record({ job: fc.constantFrom(...NAMES.slice(1, -1)), isDelayed: fc.boolean() }), {
    minLength: 3,
    maxLength: 6,
  }),
});

test(
  'in any graph, a manual run starts the joins that its warning announces, and none that it denies',
  SLOW,
  async () => {
    await fc.assert(
      fc.property(scenarios, async (scenario) => void (await checkWarnings(scenario))),
      { numRuns: 40 },
    );
  },
);
