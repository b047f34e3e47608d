/**
 * A data directory on which release 9c52d5a6 exits at every start. One request id was used for a batch of 40 delayed runs of the job `mail`
 * and then for a single run, which overwrote one of them. The log ends with the entry that ends their delay, and throws.
 */

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

export async function startCrashLoopNode(context: TestContext): Promise<DevNode> {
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
