import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServerBackend } from '../../../src/api/server-backend.ts';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { refreshDelayedRuns } from '../../../src/monitoring/telemetry/queue-metrics.ts';
import { at } from '../../api/http-transport.ts';
import { VirtualCluster } from '../../api/virtual-cluster.ts';

test('carillon_delayed_runs counts runs, and not the timers that cancelled runs leave for keys and batches', async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const post = async (url: string, body?: unknown) => (await cluster.send([{ method: 'POST', url, body }]))[0]?.json;
  await post('/v1/jobs', { name: 'mail', schedule: '@manually', executor: 'worker' });
  const ids: unknown[] = [];
  for (const key of ['a', 'b', 'c'])
    ids.push(at(await post('/v1/jobs/mail/runs', [{ delay: '1h', key, key_for: '2h' }]), 'runs.0.id'));

  for (const id of ids.slice(1)) await post(`/v1/runs/${id}/stop`);

  const metrics = createPromMetrics();
  await cluster.settled(refreshDelayedRuns(cluster.server.running?.backend as ServerBackend, metrics));
  assert.match(await metrics.text(), /^carillon_delayed_runs 1$/m);
  assert.ok((cluster.state.meta.later ?? 0) >= 6, 'one run, three keys and two batches have timers');
});
