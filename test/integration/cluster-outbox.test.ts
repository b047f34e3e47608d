import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { Cluster } from '../helpers/cluster.ts';
import { until } from '../helpers/dev-node.ts';
import { createGate, createMarker } from '../helpers/marker.ts';

test('a result that no server has acknowledged survives a kill of its agent, and is delivered', async (t) => {
  const cluster = await Cluster.start({ servers: 1, agents: { a1: 'on=a1' } });
  t.after(() => cluster.close());
  const [started, gate] = [await createMarker(), await createGate()];
  const command = `${started.command}; ${gate.command}; echo result-$((6 * 7))`;
  const job = { name: 'job', schedule: '@manually', tags: { on: 'a1:1' }, command };
  await cluster.call('POST', '/v1/jobs', { body: job, status: 201 });
  const { body } = await cluster.call('POST', '/v1/jobs/job/run?wait=false', { status: 202 });
  const path = `/v1/jobs/job/runs/${(body['run'] as { id: string }).id}`;
  const directory = await cluster.directoryOf('a1');
  await started.untilCreated();

  await cluster.stop('s1', 'SIGKILL');
  await gate.open();
  await until(
    'the result is on disk',
    async () => spawnSync('grep', ['-rq', 'result-42', directory]).status === 0 || undefined,
  );
  await cluster.stop('a1', 'SIGKILL');
  await cluster.startServer('s1');
  await cluster.startAgent('a1');

  const run = await until('the run has finished', async () => {
    const reply = await cluster.call('GET', path);
    return reply.body['finished_at'] === null ? undefined : reply.body;
  });
  assert.equal(run['state'], 'succeeded');
  await until(
    'the output has arrived',
    async () => (await cluster.call('GET', path)).text.includes('result-42') || undefined,
  );
});
