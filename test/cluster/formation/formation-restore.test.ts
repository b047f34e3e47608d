import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { successorUuid } from '../../../src/cluster/discovery/announcement.ts';
import { saveIdentity } from '../../../src/cluster/identity.ts';
import { TestNode, type TestNodeOptions, World } from '../formation-world.ts';

test('an agent switches to a restored cluster only if that cluster has jobs and the original cluster is gone, and never switches back', async () => {
  const world = new World(seededRandom(4));
  const start = async (options: TestNodeOptions): Promise<TestNode> => {
    const node = new TestNode(world, options);
    node.start();
    await world.until(() => node.formed !== undefined);
    return node;
  };
  const addJobs = ({ formed }: TestNode) => Object.assign(formed?.presence ?? {}, { hadJobs: () => true });
  let clusterSwitches = 0;
  const originalServer = await start({ name: 'old', expect: 1 });
  const agent = await start({ name: 'a1', isServer: false, discardWork: async () => void clusterSwitches++ });
  world.cuts.add('old new').add('new old');
  const restoredServer = await start({ name: 'new', expect: 1 });
  const restartWithout = async (server: string, unreachableMs: number): Promise<number> => {
    agent.crash();
    world.cuts.add(`${server} a1`);
    agent.start();
    await world.advance(unreachableMs);
    world.cuts.delete(`${server} a1`);
    await world.advance(5_000);
    return clusterSwitches;
  };

  assert.equal(await restartWithout('old', 5_000), 0);
  [originalServer, restoredServer].forEach(addJobs);
  assert.equal(await restartWithout('old', 1_000), 0);
  assert.equal(await restartWithout('old', 5_000), 1);
  assert.equal(agent.formed?.identity.clusterUuid, restoredServer.formed?.identity.clusterUuid);
  assert.equal(await restartWithout('new', 5_000), 1);
});

test('an agent that starts together with the server of a recovered or migrated cluster joins it', async () => {
  const world = new World(seededRandom(4));
  const server = new TestNode(world, { name: 's1', expect: 1 });
  const agent = new TestNode(world, { name: 'a1', isServer: false });
  for (const node of [server, agent]) node.start();
  await world.until(() => agent.formed !== undefined);
  const identity = server.identity ?? assert.fail();
  const clusterUuid = successorUuid(identity.clusterUuid ?? '', identity.nodeId);
  for (const node of [server, agent]) node.crash();
  const saved = saveIdentity(server.directory, { ...identity, clusterUuid, hadJobs: true });
  await world.advance(2_000);
  await saved;

  for (const node of [server, agent]) node.start();

  await world.until(() => agent.formed !== undefined, 5_000);
  assert.equal(agent.formed?.identity.clusterUuid, clusterUuid);
});
