import assert from 'node:assert/strict';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type DevNode, MODULES_COMMAND, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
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

test('npm start runs a schedule, a queue and a workflow, and a restart keeps them without repeating or undoing anything', {
  slow: true,
}, async () => {
  const clone = await temporaryDirectory();
  const node = await npmStart(clone);
  const successes: string[] = [];
  for (const list of ['runs?job=hello', 'runs?job=thumbnails', 'workflows?job=sales-report'])
    successes.push(
      await until(`a success in ${list}`, async () => {
        const { body } = await node.call('GET', `/v1/${list}&state=succeeded`);
        return (body['items'] as readonly { readonly id: string }[])[0]?.id;
      }),
    );
  await node.call('DELETE', '/v1/jobs/sales-report');
  await node.call('POST', '/v1/jobs', { body: { name: 'hello', schedule: '@daily', command: 'date' } });
  const first = await node.stop('SIGINT');

  const restarted = await npmStart(clone);

  const { items: jobs } = await restarted.call('GET', '/v1/jobs');
  const { items: runs } = await restarted.call('GET', '/v1/jobs/sales/runs');
  const { body: queue } = await restarted.call('GET', '/v1/queues/thumbnails');
  const kept = await Promise.all(successes.slice(0, 2).map((id) => restarted.call('GET', `/v1/runs/${id}`)));
  const second = await restarted.stop();
  assert.deepEqual(
    jobs.map(({ name }) => name),
    ['hello', 'sales', 'sales-by-product', 'sales-by-region', 'thumbnails'],
  );
  assert.equal(jobs[0]?.['schedule'], '@daily');
  assert.equal(runs.filter(({ cause }) => cause !== 'schedule').length, 1);
  // The demo has 180 delayed runs, of which one falls due every ten seconds.
  assert.ok(Number(queue['delayed']) > 150 && Number(queue['delayed']) <= 180, JSON.stringify(queue));
  assert.deepEqual(
    kept.map(({ status }) => status),
    [200, 200],
  );
  assert.match(first.out, /queue show thumbnails/);
  assert.doesNotMatch(second.out, /hello|thumbnails/);
  const ignored = (await readFile(join(projectRoot(), '.gitignore'), 'utf8')).split('\n');
  for (const name of await readdir(clone)) assert.ok(ignored.includes(`/${name}/`), `git does not ignore ${name}`);
});

/** Starts the node as the script does after its build, on a free port. */
async function npmStart(clone: string): Promise<DevNode> {
  const { scripts } = JSON.parse(await readFile(join(projectRoot(), 'package.json'), 'utf8'));
  const [, flags = ''] = /main\.js dev (.*)$/.exec(scripts.start) ?? assert.fail(scripts.start);
  return startDevNode({ command: MODULES_COMMAND, args: flags.split(' '), workingDirectory: clone });
}

function sampleExecution(node: DevNode): Promise<Readonly<Record<string, unknown>>> {
  return until('an execution of the sample job with its output', async () => {
    const { items } = await node.call('GET', '/v1/jobs/hello/executions');
    return items.find(({ outcome, output }) => outcome === 'succeeded' && typeof output === 'string');
  });
}
