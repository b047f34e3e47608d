/** Producers that enqueue over a WebSocket. */
import assert from 'node:assert/strict';
import { until } from '../../helpers/dev-node.ts';
import { type Driver, WAIT_MS_MAX } from '../driver.ts';
import { openBufferingProxy, openTcpProxy, type TcpProxy } from '../proxies.ts';
import { range, type ScenarioContext, type Scenarios, STREAMED_ENQUEUE } from '../scenario-context.ts';

export const REQUEST_STREAM_SCENARIOS: Scenarios = {
  async 'a request stream that breaks enqueues each run once'(context, node) {
    const { queue } = context;
    const proxy = await context.use(openTcpProxy(node.url));
    const driver = context.driver([proxy]);
    await driver.call('queue', { queue });
    const ids: string[] = [];

    for (const lose of ['request', 'response-to'] as const) {
      ids.push(...(await enqueueUntilStreamed(context, driver, proxy)));
      proxy.cuts.push({ lose, pattern: STREAMED_ENQUEUE });
      ids.push(...(await driver.enqueueEach(queue, range(20))));
      assert.deepEqual(proxy.cuts, []);
    }

    assert.deepEqual((await context.runs()).map(({ id }) => id).sort(), ids.sort());
  },

  async 'a request stream that has gone silent is replaced'(context, node) {
    const { queue } = context;
    const proxies = await Promise.all(range(2).map(() => context.use(openTcpProxy(node.url))));
    const driver = context.driver(proxies);
    await driver.call('queue', { queue });
    const ids = await enqueueUntilStreamed(context, driver, ...proxies);

    for (const proxy of proxies) proxy.freeze(STREAMED_ENQUEUE);
    ids.push(await driver.enqueue(queue, 'after'));

    assert.deepEqual((await context.runs()).map(({ id }) => id).sort(), ids.sort());
  },

  async 'a request stream returns the same errors as plain HTTP, including for a revoked token'(context, node) {
    const { queue } = context;
    await context.call('PUT', `/v1/queues/${queue}`, { body: {} });
    const grant = { role: 'runner', jobs: [queue, `${queue}-missing`] };
    const { body } = await context.call('POST', `/v1/tokens/${queue}`, { body: grant, status: 201 });
    const proxy = await context.use(openTcpProxy(node.url));
    const driver = context.driver([proxy], String(body['token']));
    await enqueueUntilStreamed(context, driver, proxy);
    const codeOf = async (name: string, options = {}) =>
      (await driver.try('enqueue', { queue: name, run: { payload: 1, ...options } })).error?.code;

    assert.equal(await codeOf(queue, { key: 'k'.repeat(300) }), 'invalid');
    assert.equal(await codeOf(`${queue}-missing`), 'not-found');
    assert.equal(await codeOf(`${queue}-other`), 'forbidden');
    await context.call('DELETE', `/v1/tokens/${queue}`);
    assert.equal(await codeOf(queue), 'unauthorized');
  },

  async 'a producer whose request stream is refused stays on HTTP without a warning'(context, node) {
    const { queue } = context;
    const proxy = await context.use(openBufferingProxy(node.url, 'buffer'));
    const driver = context.driver([proxy]);
    await driver.call('queue', { queue });
    const upgrades = () => proxy.count(/GET \/v1\/stream /);

    for (const payload of range(10)) await driver.enqueue(queue, payload);

    assert.equal(await until('the producer tries a stream', async () => upgrades() || undefined, WAIT_MS_MAX), 1);
    assert.equal((await context.counts()).waiting, 10);
    assert.deepEqual(driver.events({ event: 'warning' }), []);
  },
};

/** Returns the IDs of the runs that it has enqueued. */
export function enqueueUntilStreamed(
  context: ScenarioContext,
  driver: Driver,
  ...proxies: readonly TcpProxy[]
): Promise<string[]> {
  const count = () => proxies.reduce((sum, proxy) => sum + proxy.count(STREAMED_ENQUEUE), 0);
  const before = count();
  const ids: string[] = [];
  const enqueue = async () => {
    ids.push(await driver.enqueue(context.queue, 'before'));
    return count() > before ? ids : undefined;
  };
  return until('an enqueue uses the stream', enqueue, WAIT_MS_MAX);
}
