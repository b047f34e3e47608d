/**
 * Upgrades the latest release in the middle of an outage, with the feature level held. Each upgraded server is then killed, and comes
 * back with the release, which must read the log that the crash has left. A second upgrade ends the hold.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { type Cluster, SERVERS } from '../helpers/cluster.ts';
import { MAIN_COMMAND } from '../helpers/dev-node.ts';
import { LATEST_RELEASE_LEVEL, releasedBuild, releasedMain } from '../helpers/released-build.ts';
import { checkArchive, ROUND_MS, verifyWithRelease } from './upgrade-incidents/archive.ts';
import { RECEIVERS, textsOf } from './upgrade-incidents/inbox.ts';
import { REPORTS, runJobs, startOutage } from './upgrade-incidents/outage.ts';
import { startRelease } from './upgrade-incidents/start-release.ts';

type Command = readonly [string, ...string[]];

const RELEASE = await releasedBuild();
const OLD_MAIN = await releasedMain(RELEASE);
const HOLD: Command = ['env', `CARILLON_HOLD_FEATURE_LEVEL=${LATEST_RELEASE_LEVEL}`];
const PHASES: readonly (readonly [name: string, stop: NodeJS.Signals, command: Command])[] = [
  ['upgrade', 'SIGTERM', [...HOLD, ...MAIN_COMMAND]],
  ['rollback', 'SIGKILL', [...HOLD, process.execPath, OLD_MAIN]],
  ['second upgrade', 'SIGTERM', [...HOLD, ...MAIN_COMMAND]],
  ['end of the hold', 'SIGTERM', MAIN_COMMAND],
];

test('an upgrade and a rollback after SIGKILL lose and repeat no work, and neither reopen nor close an incident', async (t) => {
  const { cluster, workload, inbox } = await startRelease(t, RELEASE);
  await startOutage(cluster);
  await inbox.expect(
    RECEIVERS,
    /20 jobs have been failing.*refused/,
    /token deploy/,
    /mail (has|failed) .*invalid address/,
  );
  // A notification is sent again if its sender stops before the delivery is recorded.
  await inbox.untilDelivered();
  for (const receiver of RECEIVERS) inbox.take(receiver);

  const upgradeMs = Date.now();
  for (const [phase, signal, command] of PHASES) {
    await replaceServers(cluster, signal, command);
    if (command === MAIN_COMMAND) await cluster.untilNewestLevel();
    else assert.equal((await cluster.status())['feature_level'], LATEST_RELEASE_LEVEL);
    await runJobs(cluster, REPORTS);
    await Promise.all([pause(ROUND_MS), phase === 'rollback' && verifyWithRelease(OLD_MAIN)]);
    await inbox.untilDelivered();

    for (const receiver of RECEIVERS) assert.equal(textsOf(inbox.take(receiver)), '', `${receiver}, ${phase}`);
  }

  await workload.finish();
  t.diagnostic(await workload.assertExactlyOnce(cluster));
  await checkArchive(t, cluster, workload, upgradeMs);
});

async function replaceServers(cluster: Cluster, signal: NodeJS.Signals, command: Command): Promise<void> {
  for (const name of SERVERS) {
    await cluster.stop(name, signal);
    await cluster.startServer(name, undefined, command);
    await cluster.untilAlive(name);
  }
}
