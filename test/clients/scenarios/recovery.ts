/** Faults that must cost a producer at most one call, and a worker at most one queue. */
import assert from 'node:assert/strict';
import { openTcpProxy } from '../proxies.ts';
import { range, type Scenarios } from '../scenario-context.ts';
import { enqueueUntilStreamed } from './request-stream.ts';

/** Shorter than any library's timeout for a request on a pooled connection. */
const RECOVERY_MS = 9_000;

export const RECOVERY_SCENARIOS: Scenarios = {
  async 'a worker serves its other queues while one is missing, warns once, and picks it up later'(context) {
    const { queue } = context;
    const late = `${queue}-late`;
    const driver = context.driver();
    await driver.call('queue', { queue });

    await driver.call('work', { queue, slots: 1, pool: [{ queue: late, weight: 2 }, { queue }] });

    await driver.untilEvent({ event: 'warning' });
    assert.equal(await driver.run(queue, 'served'), 'served');
    await driver.call('queue', { queue: late });
    assert.equal(await driver.run(late, 'picked up'), 'picked up');
    const warnings = driver.events({ event: 'warning' }).filter((event) => JSON.stringify(event).includes(late));
    assert.equal(warnings.length, 1);
  },

  async 'with one address, half-open connections fail only one call'(context, node) {
    const { queue } = context;
    const proxy = await context.use(openTcpProxy(node.url));
    const driver = context.driver([proxy]);
    await driver.call('queue', { queue });
    await Promise.all(range(6).map((index) => driver.call('queue', { queue: `${queue}-${index}` })));
    await enqueueUntilStreamed(context, driver, proxy);

    proxy.freeze();
    await driver.try('enqueue', { queue, run: { payload: 1 }, deadline_ms: 500 });
    const second = await driver.try('enqueue', { queue, run: { payload: 2 }, deadline_ms: RECOVERY_MS });

    assert.equal(second.error, undefined);
  },

  async 'interim responses such as 103 Early Hints are skipped'(context, node) {
    const hints = 'HTTP/1.1 103 Early Hints\r\nLink: </a.css>; rel=preload\r\n\r\n';
    const driver = await context.worker({}, [await context.use(openTcpProxy(node.url, hints.repeat(2)))]);

    assert.equal(await driver.run(context.queue, 'reached'), 'reached');
  },
};
