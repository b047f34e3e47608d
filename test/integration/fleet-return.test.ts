/** Running agents return by themselves after an expiry or a restore, and revoked ones do not. The tests build on each other. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  credentialsFile,
  credentialsOf,
  FLEET_TOKEN,
  restartServers,
  startForAgents,
  untilWorking,
} from '../helpers/agent-identities.ts';
import { secretFile } from '../helpers/cluster.ts';
import { type DevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';

const TIMEOUT_MS = 90_000;
const cluster = await startForAgents(1);
const tokenFile = await secretFile(await cluster.createJoinToken({ ...FLEET_TOKEN, max_offline: '5s' }));
const token = ['--join-token-file', tokenFile];
const backup = join(await temporaryDirectory(), 'backup.jsonl.gz');
const web = await cluster.startAgent('web', [...token, '--http-addr', '127.0.0.1:0']);
const revoked = await cluster.startAgent('revoked', token);

const untilLogged = (agent: DevNode, line: RegExp) =>
  until(String(line), async () => line.exec(agent.log()) ?? undefined, TIMEOUT_MS);
const list = async (path: string) => (await cluster.call('GET', path)).items;

async function restore(keys?: string[]): Promise<void> {
  await restartServers(cluster, keys, true);
  const { code, error } = await cluster.cli('restore', backup);
  assert.equal(code, 0, error);
  assert.match(error, /revoked after the backup are valid again/);
}

test('an agent whose identity expired while it was suspended rejoins, and a revoked one does not', async () => {
  await untilWorking(cluster, 'revoked', 'web');
  for (const { pid } of [web, revoked]) process.kill(pid, 'SIGSTOP');
  await cluster.call('POST', '/v1/nodes/revoked/revoke');
  await until('both are forgotten', async () => (await list('/v1/members')).length === 1 || undefined, TIMEOUT_MS);
  assert.deepEqual(await list('/v1/identities'), []);

  for (const { pid } of [web, revoked]) process.kill(pid, 'SIGCONT');

  await untilLogged(revoked, /cannot rejoin: this node ID has been revoked/);
  await untilWorking(cluster, 'web');
});

test('after a restore with the same cluster key all agents reconnect, even if they joined or renewed their key since the backup', async () => {
  const stopped = await cluster.startAgent('db', ['--join-token', await cluster.createJoinToken()]);
  await stopped.stop();
  assert.equal((await cluster.cli('backup', backup)).code, 0);
  await writeFile(credentialsFile(stopped), JSON.stringify({ ...(await credentialsOf(stopped)), sinceMs: 0 }));
  const [db] = await Promise.all([cluster.startAgent('db', token), cluster.startAgent('late', token)]);
  await untilLogged(db, /has renewed its key/);

  await restore();

  await untilWorking(cluster, 'db', 'late', 'web');
  assert.match(db.log(), /know only an earlier key/);
});

test('after a restore with a new cluster key all agents reconnect once their token file has a new token', async () => {
  await restore(['--cluster-key-file', await secretFile()]);
  const states = (await list('/v1/join-tokens')).map(({ state }) => state);

  await writeFile(tokenFile, await cluster.createJoinToken(FLEET_TOKEN));

  await untilWorking(cluster, 'db', 'late', 'web');
  assert.deepEqual(states, ['used', 'expired']);
  for (const agent of [web, revoked]) assert.equal((await agent.stop()).code, 0);
});
