/** Network fault scenarios. They mostly wait for a library or server timeout, so they run concurrently. */
import assert from 'node:assert/strict';
import { type DevNode, until } from '../../helpers/dev-node.ts';
import { WAIT_MS_MAX } from '../driver.ts';
import { openBufferingProxy, openRefusingAddress, openSilentAddress, openTcpProxy } from '../proxies.ts';
import { ENQUEUE, range, type ScenarioContext, type Scenarios } from '../scenario-context.ts';

const STREAM = /GET \/v1\/work\/stream /;
const POLL = /POST \/v1\/work[ ?]/;
/** The minimum lease. */
const LEASE_MS = 15_000;
/** Also longer than a server keeps a duplex request open. */
const BLOCK_MS = 25_000;
const LONG_LEASE_MS = 600_000;

export const NETWORK_SCENARIOS: Scenarios = {
  async 'a handler that blocks its thread for longer than the lease keeps its attempt'(context) {
    // Without a retry, a lost attempt stays lost even if its result arrives later.
    const driver = await context.worker({ retries: 0, lease_ms: LEASE_MS });

    const result = await driver.run(context.queue, { do: 'block', ms: BLOCK_MS });

    assert.equal(result, 'unblocked');
    assert.equal(await driver.run(context.queue, 'next'), 'next');
  },

  async 'a worker uses the stream, and replaces a connection that has gone silent'(context, node) {
    const { queue } = context;
    const proxy = await context.use(openTcpProxy(node.url));
    const producer = context.driver();
    await producer.call('queue', { queue, lease_ms: LONG_LEASE_MS });
    const worker = context.driver([proxy]);
    await worker.call('work', { queue, slots: 1 });
    await until('the worker opens a stream', async () => proxy.count(STREAM) || undefined, WAIT_MS_MAX);
    const run = await producer.enqueue(queue, { do: 'wait' });
    await worker.untilEvent({ event: 'started', run });
    assert.equal(proxy.count(POLL), 0);

    proxy.freeze();
    await worker.call('release');

    assert.equal(await producer.result(queue, run), 'released');
    assert.equal(worker.events({ event: 'started' }).length, 1);
  },

  'a worker falls back to polling behind a proxy that buffers requests': (context, node) =>
    worksByPolling(context, node, 'buffer'),

  'a worker falls back to polling behind a proxy that refuses streams': (context, node) =>
    worksByPolling(context, node, 'refuse'),

  async 'a first address that refuses connections is skipped'(context, node) {
    const driver = await context.worker({}, [await context.use(openRefusingAddress()), node]);

    assert.equal(await driver.run(context.queue, 'reached'), 'reached');
  },

  async 'a first address that never responds is skipped'(context, node) {
    const driver = await context.worker({}, [await context.use(openSilentAddress()), node]);

    assert.equal(await driver.run(context.queue, 'reached'), 'reached');
  },

  async 'a lost response enqueues nothing twice'(context, node) {
    const { queue } = context;
    const proxy = await context.use(openTcpProxy(node.url));
    const driver = context.driver([proxy]);
    await driver.call('queue', { queue });
    const ids: string[] = [];

    for (const enqueue of [
      async () => [await driver.enqueue(queue, 'alone')],
      () => driver.enqueueEach(queue, range(20)),
      () => driver.call('enqueue_many', { queue, runs: range(20).map((payload) => ({ payload })) }),
    ]) {
      proxy.cuts.push({ lose: 'response-to', pattern: ENQUEUE });
      ids.push(...((await enqueue()) as string[]));
      assert.deepEqual(proxy.cuts, []);
    }

    assert.equal(ids.length, 41);
    assert.deepEqual((await context.runs()).map(({ id }) => id).sort(), ids.sort());
  },

  async 'a lost task, result or acknowledgement is sent again, and the handler runs once'(context, node) {
    const { queue } = context;
    const proxy = await context.use(openTcpProxy(node.url));
    const driver = await context.worker({ retries: 0, lease_ms: LONG_LEASE_MS }, [proxy]);
    proxy.cuts.push(
      { lose: 'response', pattern: /"start":\[\{/ },
      { lose: 'request', pattern: /"ended": ?true/ },
      { lose: 'response', pattern: /"done":\["/ },
    );

    const result = await driver.run(queue, 'once');
    await driver.call('close', { queue });

    assert.equal(result, 'once');
    assert.deepEqual(proxy.cuts, []);
    assert.equal(driver.events({ event: 'started' }).length, 1);
  },
};

async function worksByPolling(context: ScenarioContext, node: DevNode, streams: 'buffer' | 'refuse'): Promise<void> {
  const { queue } = context;
  const proxy = await context.use(openBufferingProxy(node.url, streams));
  const driver = await context.worker({ slots: 4, retries: 0 }, [proxy]);
  const cancelled = await driver.enqueue(queue, { do: 'wait' });
  await driver.untilEvent({ event: 'started', run: cancelled });

  const runs = await driver.enqueueEach(queue, range(10));
  const results = await Promise.all(runs.map((run) => driver.result(queue, run)));
  await driver.call('cancel', { queue, run: cancelled });

  await driver.untilEvent({ event: 'aborted', run: cancelled });
  assert.deepEqual(results, range(10));
  assert.equal(driver.events({ event: 'started' }).length, 11);
  assert.ok(proxy.count(POLL) > 0);
  const warnings = driver.events({ event: 'warning' }).filter((event) => JSON.stringify(event).includes('WebSocket'));
  assert.equal(warnings.length, 1);
}
