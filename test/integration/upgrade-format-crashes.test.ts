/** `kill -9` at each stage of an upgrade from data format 1. `runScenario` supplies the load and the shared checks. */
import assert from 'node:assert/strict';
import { readdir, rm } from 'node:fs/promises';
import { test } from 'node:test';
import { dataFormatOf } from '../helpers/data-format.ts';
import { until } from '../helpers/dev-node.ts';
import { eventually, type MixedCluster, WAIT_MS } from '../helpers/format-upgrade/mixed-cluster.ts';
import {
  checkStaysInFormat1,
  runScenario,
  type Scenario,
  type Upgrade,
  untilFormat,
} from '../helpers/format-upgrade/scenario.ts';

/** A server compacts its log once it has 9,216 entries. */
const COMPACTED_AT_INDEX = 9_500;

const SCENARIOS: readonly Scenario[] = [
  {
    title: 'a mixed-version cluster fails over from an upgraded leader, and from the last server on the old release',
    async steps({ cluster, load, attempts }) {
      await cluster.rollingRestart(['s1', 's2']);
      await attempts.start(['s1', 's2']);
      for (const name of ['s2', 's3']) {
        await cluster.makeLeader(name);
        await cluster.kill(name);
        await checkStaysInFormat1({ cluster, load });
        await cluster.start(name);
      }
    },
  },
  {
    title:
      'a server killed while preparing to convert a large state can be rolled back, and the cluster converts later',
    async steps({ cluster, load, attempts }) {
      await load.enlargeState();
      await cluster.rollingRestart(['s1', 's2']);
      await attempts.start(['s1', 's2']);
      await cluster.stop('s3');
      await cluster.makeLeader('s2');
      const isPreparing = async () => cluster.node('s2').log().includes('preparing the switch') || undefined;
      await Promise.all([
        until('s2 prepares', isPreparing, WAIT_MS).then(() => cluster.kill('s2')),
        cluster.start('s3'),
      ]);
      await cluster.start('s2', 'released');
      await checkStaysInFormat1({ cluster, load });
      await cluster.rollingRestart(['s2']);
      await untilFormat(cluster, 2);
      for (const [name, server] of cluster.servers) {
        const rowsAt = (step: string) => Number(new RegExp(`"rows":(\\d+).*"msg":"${step} `).exec(server.log())?.[1]);
        assert.ok(rowsAt('converted') < rowsAt('prepared') / 2, `${name} did not reuse the rows that it had prepared`);
      }
    },
  },
  {
    title: 'the upgrade completes if the leader is killed during its format conversion',
    async steps(upgrade) {
      await upgrade.cluster.start(await upgradeAndKill(upgrade, 'leader', 'converting'));
    },
  },
  {
    title:
      'with built-in NATS, a follower recovers from a kill during its conversion and from losing its converted state',
    nats: 'built-in',
    async steps(upgrade) {
      const { cluster } = upgrade;
      const victim = await upgradeAndKill(upgrade, 'follower', 'converting');
      await cluster.start(victim);
      await untilFormat(cluster, 2);
      await cluster.kill(victim);
      // The log is not compacted, so it still starts with format-1 entries.
      await removeStateFolders(cluster, victim);
      await cluster.start(victim);
    },
  },
  {
    title: 'a leader that is killed just after its format conversion cannot be rolled back',
    async steps(upgrade) {
      const victim = await upgradeAndKill(upgrade, 'leader', 'converted');
      await checkReleaseRefuses(upgrade.cluster, victim);
      await upgrade.cluster.start(victim);
    },
  },
  {
    title: 'a format-2 snapshot stops a server on the old release with exit code 5, and repairs an upgraded server',
    async steps(upgrade) {
      const { cluster } = upgrade;
      await compactLogs(cluster);
      const victim = await upgradeAndKill(upgrade, 'follower', 'converting');
      await removeStateFolders(cluster, victim);
      assert.match(await checkReleaseRefuses(cluster, victim), /until it has received a snapshot/);
      await cluster.start(victim);
      await cluster.untilLogged(victim, 'installed a snapshot');
      await cluster.makeLeader(victim);
    },
  },
];

for (const scenario of SCENARIOS) test(scenario.title, (t) => runScenario(scenario, t));

/** Upgrades all servers, kills one at that stage, and returns its name once the others work without it. */
async function upgradeAndKill(
  { cluster, load, attempts }: Upgrade,
  role: 'leader' | 'follower',
  stage: 'converting' | 'converted',
): Promise<string> {
  await cluster.rollingRestart(['s1', 's2']);
  await attempts.start(['s1', 's2']);
  await cluster.stop('s3');
  const leader = await cluster.leader();
  const victim = { leader, follower: leader === 's1' ? 's2' : 's1' }[role];
  const isConverted = (): boolean => dataFormatOf(cluster.path(victim)) === 2;
  const isConverting = (): boolean => cluster.node(victim).log().includes('converting the state to data format 2');
  const isReached = { converting: isConverting, converted: isConverted }[stage];
  const reached = until(`${victim} is ${stage}`, async () => isReached() || undefined, WAIT_MS);
  await Promise.all([reached.then(() => cluster.kill(victim)), cluster.start('s3')]);
  assert.equal(isConverted(), stage === 'converted', 'the kill came too late');
  await untilFormat(cluster, 2);
  await load.untilProgress();
  return victim;
}

/** Returns the log of the released server. */
async function checkReleaseRefuses(cluster: MixedCluster, name: string): Promise<string> {
  const { ended } = await cluster.launch(name, 'released');
  const { code, error } = await until(`${name} exits`, () => Promise.race([ended, undefined]), WAIT_MS);
  assert.equal(code, 5, error);
  return error;
}

async function compactLogs(cluster: MixedCluster): Promise<void> {
  const server = await cluster.leader();
  const write = (_: unknown, units: number) => cluster.call('PUT', `/v1/limits/filler?units=${units}`, { server });
  while (Number((await cluster.status())['commit_index']) < COMPACTED_AT_INDEX)
    await Promise.all(Array.from({ length: 100 }, write));
  await eventually('the log is compacted', async () => Number((await cluster.status())['first_index']) > 1);
}

async function removeStateFolders(cluster: MixedCluster, server: string): Promise<void> {
  for (const entry of await readdir(cluster.path(server), { withFileTypes: true }))
    if (entry.isDirectory() && entry.name.startsWith('state'))
      await rm(cluster.path(server, entry.name), { recursive: true });
}
