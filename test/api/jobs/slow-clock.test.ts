/** Resuming a job ends its pause at the log's time, which is in the future for a server whose clock is behind. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refreshQueueMetrics } from '../../../src/monitoring/telemetry/queue-metrics.ts';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { at } from '../http-transport.ts';
import { workflowFixture } from '../workflow-fixture.ts';

/** A resumed job, and a resumed queue with one waiting run and no worker. */
async function setup() {
  const { cluster, ok } = await workflowFixture({ report: { schedule: '@yearly' } });
  await ok('PUT', '/v1/queues/mail', {});
  const run = at(await ok('POST', '/v1/jobs/mail/run?wait=false'), 'run.id');
  await cluster.runFor(75_000);
  for (const name of ['mail', 'report']) {
    await ok('POST', `/v1/jobs/${name}/pause`);
    await ok('POST', `/v1/jobs/${name}/resume`);
  }
  cluster.server.skewMs = -10_000;
  return { cluster, ok, run };
}

test('a server whose clock is behind does not give an ended pause as a reason', async () => {
  const { ok, run } = await setup();

  const [why, shown] = [await ok('GET', '/v1/jobs/report/why'), await ok('GET', `/v1/runs/${run}`)];

  assert.doesNotMatch(String(at(why, 'answer')), /pause/);
  assert.equal(at(shown, 'blocked_by'), 'executor');
});

test('a server whose clock is behind reports the backlog of a resumed queue', async () => {
  const { ok } = await setup();

  const attention = await ok('GET', '/v1/attention');

  assert.equal(at(attention, 'items.0.kind'), 'unattended-backlog');
});

test('a server whose clock is behind does not export a resumed queue as paused', async () => {
  const { cluster } = await setup();
  const metrics = createPromMetrics();

  await cluster.settled(refreshQueueMetrics({ ...cluster.context, metrics, queuesMax: 1, isLeader: () => true }));

  assert.match(await metrics.text(), /^carillon_queue_paused\{job_name="mail"\} 0$/m);
});

test('a server whose clock is behind omits an ended pause from an enqueue response once its state is flushed', async () => {
  const { cluster, ok } = await setup();
  await cluster.settled(cluster.context.backend.catchUp());

  const job = await ok('POST', '/v1/jobs/mail/run?wait=false');

  assert.equal(at(job, 'paused'), null);
});
