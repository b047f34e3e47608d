/** Stuck, throttled and missed runs, for the on-call tests of both the CLI and the web UI. */
import { once } from 'node:events';
import type { TestContext } from 'node:test';
import { connect } from '../../src/client/connect.ts';
import { type DevNode, until } from './dev-node.ts';

/** In the queue `render`, the worker `pdf-2` hangs on invoice 77, and `pdf-1` is idle. */
export async function startStuckWorker(t: TestContext, node: DevNode): Promise<void> {
  const carillon = await connect(node.url);
  const queue = await carillon.queue('render');
  let hasStarted: true | undefined;
  const stuckWorker = queue.work(
    async (_, { signal }) => {
      hasStarted = true;
      await once(signal, 'abort');
    },
    { name: 'pdf-2', slots: 1 },
  );
  await queue.enqueue({ invoice: 77 });
  await until('the worker has the run', async () => hasStarted);
  const idleWorker = queue.work(() => 'done', { name: 'pdf-1', slots: 1 });
  t.after(async () => {
    await Promise.all([stuckWorker.close({ timeout: '1ms' }), idleWorker.close()]);
    await carillon.close();
  });
  await queue.run({ invoice: 78 });
}

/** Four runs of the queue `sync-crm` wait for the rate limit `crm-api`. */
export async function throttleQueue(node: DevNode): Promise<void> {
  await node.call('PUT', '/v1/limits/crm-api?units=5&rate=1/hour');
  await node.call('PUT', '/v1/queues/sync-crm', { body: { command: 'true', limits: { 'crm-api': 1 } } });
  await node.call('POST', '/v1/jobs/sync-crm/run');
  await node.call('POST', '/v1/queues/sync-crm/runs', { body: { runs: [{}, {}, {}, {}] } });
}

/** The job `backup` misses a scheduled time, because no node has its tag. Returns that time. */
export async function missScheduledTime(node: DevNode): Promise<Date> {
  const job = { name: 'backup', schedule: '* * * * * *', timezone: 'Asia/Tokyo', command: 'true' };
  await node.call('POST', '/v1/jobs', { body: { ...job, tags: { role: 'db' }, start_within: '1s' } });
  return until('a scheduled time is missed', async () => {
    const { body } = await node.call('GET', '/v1/jobs/backup/fires');
    // Missed times merge into a range, of which the web UI shows only the ends.
    const oldest = (body['items'] as readonly Record<string, string>[]).at(-1);
    return oldest?.['outcome'] === 'missed' ? new Date(String(oldest['first'] ?? oldest['scheduled_at'])) : undefined;
  });
}
