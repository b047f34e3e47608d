/** The commands for join tokens and agent identities, against a real server and agent. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { agentSubject } from '../../src/cluster/agents/agent-subjects.ts';
import { dialNats } from '../../src/cluster/nats/nats-dial.ts';
import { account } from '../../src/startup/nats-logins.ts';
import { readKey } from '../../src/startup/secret-bytes.ts';
import { CLUSTER, startForAgents } from '../helpers/agent-identities.ts';
import { until } from '../helpers/dev-node.ts';

test('an admin creates a join token, sees the agent that joined with it, and revokes both', async (t) => {
  const cluster = await startForAgents(1);
  t.after(() => cluster.stop('s1'));
  const cli = (line: string) => cluster.cli(...line.split(' '));
  await cluster.createJoinToken({ any_tags: true, expires: 'never', uses: 'unlimited' });

  const created = await cli('join-token create --tag role=web --uses 2 --description rack-7');
  const [token = '', id = ''] = /^carillon_join_(\w{12})_\w{48}_\w{64}(?=\n$)/.exec(created.out) ?? [];
  const command = `carillon agent --join ${cluster.peers[0]} --cluster ${CLUSTER} --join-token-file join-token\n`;
  assert.ok(created.error.endsWith(command), created.error);
  assert.ok(!created.error.includes(token));
  const agent = await cluster.startAgent('web1', ['--join-token', token]);
  t.after(() => agent.stop('SIGKILL'));
  await until('the agent is listed', async () => (await cluster.call('GET', '/v1/members')).items[1]);

  const lists = await Promise.all(['join-token list', 'node identities', 'cluster members'].map(cli));
  const [tokens = '', identities = '', members = ''] = lists.map(({ out }) => out);
  assert.match(tokens, new RegExp(`${id} +active +1/2 .* role=web .* rack-7 +permanent\n.* 0/unlimited +never +any `));
  assert.match(identities, new RegExp(`^web1 +\\w{32} +role=web .* ${id} +online +permanent$`, 'm'));
  assert.match(members, /^web1 +agent \(identity\) +alive/m);

  assert.match((await cli('node list')).out, /^web1 +alive .* role=web$/m);

  const revoked = await cli('node revoke web1');
  assert.equal(revoked.out, 'agent web1 is revoked\n');
  assert.match(revoked.error, new RegExp(`^warning: its join token still works.* join-token revoke ${id}`));
  assert.equal((await cli(`join-token revoke ${id}`)).code, 0);
  assert.match((await cli(`join-token revoke ${id}`)).error, /there is no join token .*carillon join-token list/);
});

test('with encryption off, a server creates no join token and does not listen for unsigned frames', async (t) => {
  const cluster = await startForAgents(1, 'off');
  t.after(() => cluster.stop('s1'));
  const { nodeId } = JSON.parse(await readFile(join(cluster.node('s1').directory, 'node.json'), 'utf8'));
  const key = readKey(await readFile(cluster.keyFile));
  assert.ok(typeof key === 'object');
  const client = await dialNats({ servers: cluster.peers, ...account('node', key.value) }, 'test');
  t.after(() => client.close());

  const refused = await cluster.call('POST', '/v1/join-tokens', { body: {}, status: 409 });

  assert.match(refused.text, /join tokens need encryption/);
  for (const topic of ['alive', `report.${nodeId}`, `exec.${nodeId}`])
    await assert.rejects(client.request(agentSubject(CLUSTER, nodeId, topic)), /no responders/);
});
