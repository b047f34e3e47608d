import assert from 'node:assert/strict';
import { type DevNode, MODULES_COMMAND, startDevNode, until } from '../helpers/dev-node.ts';
import { test } from '../helpers/slow.ts';

test('the sample job fires, and its output is visible by CLI and HTTP', async () => {
  const node = await startDevNode({ command: MODULES_COMMAND, args: ['--sample'] });

  const execution = await sampleExecution(node);
  const health = await node.call('GET', '/health');
  const fires = await node.call('GET', '/v1/jobs/hello/fires');
  const listed = await node.cli('job', 'executions', 'hello', '--output');
  const single = await node.cli('job', 'executions', 'hello', String(execution['id']));
  const healthy = await node.cli('health');
  const result = await node.stop();

  const output = `hello from hello, due at ${String(execution['scheduled_at']).replace('Z', '.000Z')}\n`;
  assert.equal(execution['output'], output);
  assert.equal(health.body['status'], 'healthy');
  assert.ok((fires.body['items'] as { outcome: string }[]).some(({ outcome }) => outcome === 'ran'));
  assert.match(listed.out, /succeeded[\s\S]*hello from hello, due at /);
  assert.ok(single.out.includes(output), single.out);
  assert.match(healthy.out, /^healthy\n/);
  assert.deepEqual([result.code, listed.code, single.code, healthy.code], [0, 0, 0, 0]);
});

test('the demo runs a schedule, a queue and a workflow, and a restart neither reruns the workflow nor recreates deleted demo jobs', {
  slow: true,
}, async () => {
  const node = await startDevNode({ args: ['--demo'] });
  for (const list of ['runs?job=hello', 'runs?job=thumbnails', 'workflows?job=sales-report'])
    await until(`a success in ${list}`, async () => {
      const { body } = await node.call('GET', `/v1/${list}&state=succeeded`);
      return (body['items'] as readonly object[])[0];
    });
  for (const job of ['hello', 'sales-report']) await node.call('DELETE', `/v1/jobs/${job}`);
  const first = await node.stop();

  const restarted = await startDevNode({ args: ['--demo'], directory: node.directory });

  const { items: jobs } = await restarted.call('GET', '/v1/jobs');
  const { items: runs } = await restarted.call('GET', '/v1/jobs/sales/runs');
  const second = await restarted.stop();
  assert.deepEqual(
    jobs.map(({ name }) => name),
    ['sales', 'sales-by-product', 'sales-by-region', 'thumbnails'],
  );
  assert.equal(runs.filter(({ cause }) => cause !== 'schedule').length, 1);
  assert.match(first.out, /queue show thumbnails/);
  assert.doesNotMatch(second.out, /hello|thumbnails/);
});

function sampleExecution(node: DevNode): Promise<Readonly<Record<string, unknown>>> {
  return until('an execution of the sample job with its output', async () => {
    const { items } = await node.call('GET', '/v1/jobs/hello/executions');
    return items.find(({ outcome, output }) => outcome === 'succeeded' && typeof output === 'string');
  });
}
