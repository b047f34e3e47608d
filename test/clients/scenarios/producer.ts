import assert from 'node:assert/strict';
import type { Outcome } from '../driver.ts';
import { IS_RELEASED_LIBRARY } from '../driver-programs.ts';
import { openTcpProxy } from '../proxies.ts';
import { ENQUEUE, range, type Scenarios } from '../scenario-context.ts';

const HOUR_MS = 3_600_000;

const VALUES = [
  { name: 'Zoë 北京 🔔', escapes: '"\\\n\t\u0000\u2028</script>', ключ: [[1, [2.5, { deep: [null] }]], {}, []] },
  [Number.MAX_SAFE_INTEGER, -1, 1e-7, true],
  // Multi-byte characters that span network packets.
  '🔔é'.repeat(3_000),
  'plain text',
  '{"looks": "like JSON"}',
  '123',
  '',
  0,
  false,
  null,
];

export const PRODUCER_SCENARIOS: Scenarios = {
  async 'payloads and results make the round trip unchanged'(context) {
    const driver = await context.worker({ slots: 4 });

    const results = await Promise.all(VALUES.map((value) => driver.run(context.queue, value)));

    assert.deepEqual(results, VALUES);
  },

  async 'a bulk enqueue accepts more runs than fit into one request, and returns the IDs in order'(context) {
    const { queue } = context;
    const driver = context.driver();
    await driver.call('queue', { queue });
    const payloads = range(1_100).map((index) => ({ index, filler: 'x'.repeat(index < 25 ? 50_000 : 0) }));
    const runs = payloads.map((payload) => ({ payload, delay_ms: HOUR_MS }));

    const ids = (await driver.call('enqueue_many', { queue, runs })) as string[];

    assert.equal(new Set(ids).size, runs.length);
    assert.equal((await context.counts()).delayed, runs.length);
    for (const index of [0, 24, 25, 499, 500, 1_099])
      assert.deepEqual((await context.run(ids[index] ?? '')).payload, payloads[index]);
    assert.deepEqual(await driver.call('enqueue_many', { queue, runs: [] }), []);
  },

  async 'a bulk enqueue fails if one of its runs is rejected'(context) {
    const { queue } = context;
    const driver = context.driver();
    await driver.call('queue', { queue });
    const runs = [{ payload: 1 }, { payload: 2, key: 'k'.repeat(300) }];

    const { error } = await driver.try('enqueue_many', { queue, runs });

    assert.match(error?.message ?? 'no error', /key/);
  },

  async 'concurrent enqueue calls are batched into shared requests, and a rejected call does not fail the rest'(
    context,
    node,
  ) {
    const { queue } = context;
    const proxy = await context.use(openTcpProxy(node.url));
    const driver = context.driver([proxy]);
    await driver.call('queue', { queue });
    const refused = new Map<number, object>([
      [10, { key: 'k'.repeat(300) }],
      [50, { payload: 'x'.repeat(1_100_000) }],
      [90, { payload: 'x'.repeat(2_200_000) }],
    ]);
    const runs = range(100).map((index) => ({ payload: index, ...refused.get(index) }));

    const outcomes = (await driver.call('enqueue_each', { queue, runs })) as Outcome[];

    const failed = outcomes.flatMap(({ error }, index) => (error === undefined ? [] : [index]));
    assert.deepEqual(failed, [...refused.keys()]);
    assert.equal(outcomes[10]?.error?.code, 'invalid');
    const stored = new Map((await context.runs()).map(({ id, payload_preview }) => [id, Number(payload_preview)]));
    const accepted = outcomes.flatMap(({ value, error }, index) => (error ? [] : [[value, index] as const]));
    assert.deepEqual(stored, new Map(accepted));
    assert.ok(proxy.count(ENQUEUE) < runs.length, `${proxy.count(ENQUEUE)} requests`);
  },

  async 'a repeated key or request ID returns the same run'(context) {
    const { queue } = context;
    const driver = context.driver();
    await driver.call('queue', { queue });
    const enqueueBoth = () =>
      Promise.all([driver.enqueue(queue, 'a', { key: 'one' }), driver.enqueue(queue, 'b', { request_id: queue })]);

    const first = await enqueueBoth();
    const second = await enqueueBoth();

    assert.deepEqual(second, first);
    assert.equal((await context.counts()).waiting, 2);
  },

  async 'a refused call does not use up its request ID'(context) {
    const { queue } = context;
    const driver = context.driver();
    await driver.call('queue', { queue });
    const runs = [{ payload: 'a', key: 'k'.repeat(300), request_id: queue }];
    const [refused] = (await driver.call('enqueue_each', { queue, runs })) as Outcome[];
    assert.equal(refused?.error?.code, 'invalid');

    await driver.enqueue(queue, 'a', { request_id: queue });

    assert.equal((await context.counts()).waiting, 1);
  },

  async 'a delayed run can be cancelled, and waiting for it then fails'(context) {
    const { queue } = context;
    const driver = context.driver();
    await driver.call('queue', { queue });
    const run = await driver.enqueue(queue, 'later', { delay_ms: HOUR_MS });
    const result = driver.try('result', { queue, run });
    assert.equal((await context.run(run)).state, 'delayed');

    const cancelled = [await driver.call('cancel', { queue, run }), await driver.call('cancel', { queue, run })];

    const expected = ['cancelled', 'already-finished'].map((outcome) => ({ outcome, state: 'cancelled' }));
    if (!IS_RELEASED_LIBRARY) assert.deepEqual(cancelled, expected);
    const { error } = await result;
    assert.deepEqual([error?.code, error?.state], ['run-failed', 'cancelled']);
  },
};
