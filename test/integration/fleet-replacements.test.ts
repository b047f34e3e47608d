/** An autoscaled fleet of real agents, whose machines are replaced under recurring names. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FLEET_TOKEN, startForAgents, untilWorking } from '../helpers/agent-identities.ts';
import { secretFile } from '../helpers/cluster.ts';
import { until } from '../helpers/dev-node.ts';
import { bySize } from '../helpers/size.ts';

const SMALL = { servers: 1, agents: 2, rounds: 1 };
const { servers, agents, rounds } = bySize({ quick: SMALL, all: SMALL, long: { servers: 3, agents: 5, rounds: 40 } });

test(`${agents * rounds} agent replacements that reuse names leave no stale identity or node`, async () => {
  const cluster = await startForAgents(servers);
  const token = ['--join-token-file', await secretFile(await cluster.createJoinToken(FLEET_TOKEN))];
  const names = Array.from({ length: agents }, (_, index) => `web${index}`);
  const list = async (path: string) => (await cluster.call('GET', `${path}?consistent=true`)).items;
  const start = async (name: string) => {
    cluster.wipe(name);
    const agent = await cluster.startAgent(name, token);
    await cluster.untilAlive(name);
    return agent;
  };
  const killLeader = async (): Promise<void> => {
    const leader = String((await cluster.call('GET', '/v1/leader')).body['Name']);
    await cluster.stop(leader, 'SIGKILL');
    await cluster.startServer(leader);
  };

  const replacing = names.map(async (name, index) => {
    let agent = await start(name);
    for (let round = 1; round <= rounds; round += 1) {
      await agent.stop((round + index) % 3 === 0 ? 'SIGKILL' : 'SIGTERM');
      if (round === 10 && index === 0) await killLeader();
      agent = await start(name);
    }
  });
  await Promise.all(replacing);

  await untilWorking(cluster, ...names);
  assert.deepEqual(
    (await list('/v1/identities')).map((identity) => [identity['name'], identity['is_online']]),
    names.map((name) => [name, true]),
  );
  assert.equal((await list('/v1/join-tokens'))[0]?.['uses'], agents * (rounds + 1));
  await until(
    'only live nodes are listed',
    async () => (await list('/v1/members')).length === servers + agents || undefined,
  );
});
