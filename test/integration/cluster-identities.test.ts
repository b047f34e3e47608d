/** Agents that join with a token, in a cluster of three servers. `threats/agent.test.ts` covers what they cannot do. */
import assert from 'node:assert/strict';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { AuthorizationError } from 'nats';
import { dialNats } from '../../src/cluster/nats/nats-dial.ts';
import { credentialsFile, credentialsOf, refusedAgent, startForAgents } from '../helpers/agent-identities.ts';
import { secretFile } from '../helpers/cluster.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';

const cluster = await startForAgents(3);
const TIMEOUT_MS = 90_000;

const cli = (...args: readonly string[]) => cluster.cli(...args);

async function assertJobSucceeds(job: string): Promise<void> {
  const { run } = (await cluster.call('POST', `/v1/jobs/${job}/run`, { timeoutMs: TIMEOUT_MS })).body;
  assert.equal((run as { state: string }).state, 'succeeded', JSON.stringify(run));
}

const tokenFile = await secretFile((await cli('join-token', 'create', '--tag', 'role=db')).out);
const usedToken = (await readFile(tokenFile, 'utf8')).trim();
let a1 = await cluster.startAgent('a1', ['--join-token-file', tokenFile, '--tag', 'role=admin']);

test("an agent that joined with a token gets the token's tags, receives job secrets, and delivers long output", async () => {
  const member = await cluster.untilAlive('a1');
  await cluster.call('PUT', '/v1/secrets/db', { body: { value: 'pässword "1"' } });
  const job = ['--name', 'dump', '--schedule', '@manually', '--tag', 'role=db', '--env', 'PW=secret:db'];
  await cli('job', 'put', ...job, '--command', `test "$PW" = 'pässword "1"'`);

  await assertJobSucceeds('dump');
  const exec = await cli('exec', '--', 'seq', '30000');

  assert.deepEqual([member['credential'], (member['Tags'] as { role: string }).role], ['identity', 'db']);
  assert.equal(exec.out.trim().split('\n').length, 30_000, exec.error);
  assert.match(a1.log(), /the servers ignore the tags role=admin/);
  assert.doesNotMatch((await cli('doctor')).out, /a1 did not|a1 does not/);
});

test('an agent is refused with the reason if its token is used, expired, wrong or from another cluster', async () => {
  const [valid, expired] = [await cluster.createJoinToken(), await cluster.createJoinToken({ expires: '1s' })];
  const cases = [
    ['b1', [], /cluster-key-file: is required with join, unless you pass --join-token/],
    ['b2', ['--join-token', usedToken], /used/],
    ['b3', ['--join-token', valid.slice(0, -1)], /is not a complete join token/],
    ['b4', ['--join-token', `${valid.slice(0, -64)}${'0'.repeat(64)}`], /another CA/],
    ['b5', ['--join-token', valid, '--cluster', 'other'], /belongs to cluster demo/],
    ['b6', ['--join-token', valid, '--node-name', 'a1'], /carillon node revoke a1/],
    ['b7', ['--join-token', valid, '--node-name', 's1'], /server/],
    ['b8', ['--join-token', expired], /expired/],
  ] as const;

  for (const [name, args, reason] of cases) {
    const { code, error } = await refusedAgent(cluster, name, ...args);

    assert.match(error, reason);
    assert.equal(code, 2, error);
    assert.ok(!error.includes(valid.slice(27, 75)), 'the secret is not shown');
  }
});

test('an agent renews its key when the key is old or the clock was set back, and needs no token to restart', async () => {
  await a1.stop();
  await rm(tokenFile);
  const before = await credentialsOf(a1);
  await writeFile(credentialsFile(a1), JSON.stringify({ ...before, sinceMs: Date.now() + 400 * 86_400_000 }));

  a1 = await cluster.startAgent('a1', ['--join-token-file', tokenFile]);
  await until(
    'the agent has renewed its key',
    async () => /has renewed its key/.exec(a1.log()) ?? undefined,
    TIMEOUT_MS,
  );

  const oldCredential = { servers: cluster.peers, tls: { ca: before.authorities }, nkeySeed: () => before.seed };
  const isRejected = () =>
    dialNats(oldCredential, 'copy').then(
      (client) => client.close().then(() => undefined),
      (error) => error instanceof AuthorizationError || undefined,
    );
  await until('the old key is rejected', isRejected, TIMEOUT_MS);
  await assertJobSucceeds('dump');
});

test('an agent switches from the shared cluster key to a per-agent identity without terminating its jobs', async () => {
  const key = ['--cluster-key-file', cluster.keyFile];
  const agentFlags = ['--tag', 'role=old', '--survive-restarts'];
  const [gate, token] = [
    join(await temporaryDirectory(), 'gate'),
    await cluster.createJoinToken({ tags: { role: 'old' } }),
  ];
  const before = await cluster.startAgent('a2', [...key, ...agentFlags]);
  const command = `touch ${gate}.started; until test -e ${gate}; do sleep 0.05; done`;
  await cli('job', 'put', '--name', 'long', '--schedule', '@manually', '--tag', 'role=old', '--command', command);
  const running = assertJobSucceeds('long');
  await until('the job has started', () => readFile(`${gate}.started`).catch(() => undefined), TIMEOUT_MS);
  await before.stop();

  const refused = await refusedAgent(cluster, 'a2', '--join-token', token, ...agentFlags);
  await (await cluster.startAgent('a2', ['--join-token', token, ...key, ...agentFlags])).stop();
  const migratedAgent = await cluster.startAgent('a2', agentFlags);
  await writeFile(gate, '');

  await running;
  assert.match(refused.error, /both the cluster key and the join token/);
  assert.equal((await cluster.untilAlive('a2'))['credential'], 'identity');
  await migratedAgent.stop('SIGINT');
});

test('agents keep working after a cluster key rotation, and an agent that was offline rejoins with a new token', async () => {
  const [oldCredential, newKey] = [cluster.keyFile, await secretFile()];
  const restartAll = async (key: string, other?: string): Promise<void> => {
    for (const name of ['s1', 's2', 's3']) {
      const keys = ['--cluster-key-file', key, ...(other === undefined ? [] : ['--other-cluster-key-file', other])];
      await cluster.restart(name, keys);
      await cluster.call('GET', '/v1/jobs?consistent=true');
    }
  };

  await restartAll(oldCredential, newKey);
  await until('a1 has both CAs', async () => (await credentialsOf(a1)).authorities[1], TIMEOUT_MS);
  await restartAll(newKey, oldCredential);
  await cluster.call('POST', '/v1/secrets/rekey');
  await assertJobSucceeds('dump');

  const staleAgent = await cluster.spawn('agent', 'a2', []);
  await until(
    'a2 logs the reason',
    async () => /restart this agent with a new join token/.exec(staleAgent.log()) ?? undefined,
    TIMEOUT_MS,
  );
  staleAgent.kill();
  await staleAgent.ended;
  await cluster.startAgent('a2', ['--join-token', await cluster.createJoinToken()]);
  await cluster.untilAlive('a2');
});

test('a revoked agent is disconnected from every server, and its name can join again', async () => {
  const revoked = await cli('node', 'revoke', 'a1');

  assert.equal(revoked.code, 0, revoked.error);
  await until('a1 logs the reason', async () => /the agent was revoked/.exec(a1.log()) ?? undefined, TIMEOUT_MS);
  await a1.stop('SIGKILL');
  cluster.wipe('a1');
  await cluster.startAgent('a1', ['--join-token', await cluster.createJoinToken({ tags: { role: 'db' } })]);
  await assertJobSucceeds('dump');
});
