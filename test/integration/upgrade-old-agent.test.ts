/** A real agent that is too old. The latest release plays it, and reports the level before its own. */
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { Cluster } from '../helpers/cluster.ts';
import { MAIN_COMMAND, until } from '../helpers/dev-node.ts';
import { releasedMain } from '../helpers/released-build.ts';

const LOWER_LEVEL = `
import { registerHooks } from 'node:module';
registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (!url.endsWith('/feature-level.js')) return loaded;
    return { ...loaded, source: String(loaded.source).replace(/KNOWN_LEVEL = \\d+/, 'KNOWN_LEVEL = ${OLDEST_LEVEL - 1}') };
  },
});`;

test('an old agent finishes its running attempt under an upgraded leader, and is then refused until its own upgrade', async (t) => {
  const main = await releasedMain();
  const cluster = await Cluster.start({ servers: 1, command: [process.execPath, main] });
  t.after(() => cluster.close());
  await writeFile(cluster.path('lower-level.mjs'), LOWER_LEVEL);
  const agent = await cluster.startAgent(
    'a1',
    [],
    [process.execPath, '--import', cluster.path('lower-level.mjs'), main],
  );
  await cluster.untilAlive('a1');
  const command = `until [ -e ${cluster.path('end')} ]; do sleep 0.1; done`;
  await cluster.call('POST', '/v1/jobs', { body: { name: 'long', schedule: '@manually', command }, status: 201 });
  await cluster.call('POST', '/v1/jobs/long/run?wait=false', { status: 202 });
  const successes = async () => (await cluster.call('GET', '/v1/jobs/long')).body['success_count'];
  const attempts = async () => (await cluster.call('GET', '/v1/jobs/long/executions')).items.length;
  await until('the attempt runs', async () => (await attempts()) === 1 || undefined);

  const server = await cluster.restart('s1', undefined, MAIN_COMMAND);
  await cluster.untilNewestLevel();
  await writeFile(cluster.path('end'), '');

  await until('the attempt has succeeded', async () => (await successes()) === 1 || undefined);
  await until('the server logs the remedy', async () => /too old.*upgrade it to version/.exec(server.log())?.[0]);
  await until('the agent logs the remedy', async () => /refused-upgrade-this-node/.exec(agent.log())?.[0]);
  await cluster.untilMembers(1);
  await cluster.restart('a1');
  await cluster.untilAlive('a1');
});
