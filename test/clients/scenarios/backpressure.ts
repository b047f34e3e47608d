import assert from 'node:assert/strict';
import type { Outcome } from '../driver.ts';
import { openTcpProxy } from '../proxies.ts';
import { range, type Scenarios } from '../scenario-context.ts';

export const BACKPRESSURE_SCENARIOS: Scenarios = {
  async 'concurrent enqueue calls with one concurrency key keep their order at a full backlog'(context, node) {
    const { queue } = context;
    const proxy = await context.use(openTcpProxy(node.url));
    await context.call('PUT', `/v1/queues/${queue}`, { body: { max_backlog: 10 } });
    const worker = await context.worker();
    await worker.run(queue, 'connected');
    // Escapes make these runs fit into one request, but take several log entries.
    const filler = `$$${'\\'.repeat(3_000)}`;
    const runs = range(48).map((index) => ({ payload: [`<${index}>`, filler], concurrency_key: 'account-1' }));

    const outcomes = (await context.driver([proxy]).call('enqueue_each', { queue, runs })) as Outcome[];

    assert.deepEqual(
      outcomes.flatMap(({ error }) => error ?? []),
      [],
    );
    await worker.untilEvent({ event: 'started' }, 1 + runs.length);
    const payloads = new Map(outcomes.map(({ value }, index) => [value, runs[index]?.payload[0]]));
    const started = worker.events({ event: 'started' }).map(({ run }) => payloads.get(run));
    // Threads and goroutines call in any order, which shows in when each run is first sent.
    assert.deepEqual(started.slice(1), [...new Set(proxy.traffic.join('').match(/<\d+>/g))]);
  },
};
