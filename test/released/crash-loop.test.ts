/**
 * A data directory on which 9c52d5a6 exits at every start. One request id was used for a batch of 40 delayed runs of the job `mail`
 * and then for a single run, which overwrote one of them. The log ends with the entry that ends their delay, and throws.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { KNOWN_LEVEL } from '../../src/scheduler/state/feature-level.ts';
import { type DevNode, metricOf, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

async function start(context: TestContext): Promise<DevNode> {
  const folder = await temporaryDirectory();
  const archive = join(projectRoot(), 'test', 'released', 'crash-loop-9c52d5a6.tgz');
  await promisify(execFile)('tar', ['xzf', archive, '-C', folder]);
  const node = await startDevNode({ directory: join(folder, 'single'), args: ['--node-name', 'one'] });
  context.after(() => node.stop());
  await until('the feature level has risen', async () =>
    (await node.call('GET', '/v1/cluster')).body['feature_level'] === KNOWN_LEVEL ? true : undefined,
  );
  return node;
}

const mail = async (node: DevNode) => (await node.call('GET', '/v1/jobs/mail?consistent=true')).body;

test('the node starts, quarantines the damaged job, and runs its remaining runs after the release', async (context) => {
  const node = await start(context);
  assert.deepEqual(((await mail(node))['quarantine'] as { commands: string[] }).commands, ['end-delays']);
  assert.equal((await node.call('POST', '/v1/jobs/report/run')).status, 200);

  assert.equal((await node.cli('job', 'unquarantine', 'mail')).code, 0);

  // Four single runs, and the batch without the run that was overwritten.
  await until('all runs have succeeded', async () => ((await mail(node))['success_count'] === 43 ? true : undefined));
  assert.equal((await node.call('POST', '/v1/jobs/mail/run', { body: { delay: '1h' } })).status, 202);
  assert.equal((await mail(node))['quarantine'], undefined);
});

test('the damaged job can be deleted', async (context) => {
  const node = await start(context);
  const errors = await metricOf(node, 'carillon_internal_errors_total');

  assert.equal((await node.call('DELETE', '/v1/jobs/mail')).status, 200);

  assert.equal((await node.call('GET', '/v1/jobs/mail?consistent=true')).status, 404);
  assert.equal(await metricOf(node, 'carillon_internal_errors_total'), errors);
});
