/** The two procedures of docs/secrets.md that replace the cluster key. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import {
  FLEET_TOKEN,
  refusedAgent,
  restartServers,
  startForAgents,
  untilWorking,
} from '../../helpers/agent-identities.ts';
import { secretFile } from '../../helpers/cluster.ts';
import { carillon, until } from '../../helpers/dev-node.ts';
import { authorize, ROLE_MAPPINGS, startIdentityProvider } from '../../helpers/identity-provider.ts';

const cluster = await startForAgents(1);
const leakedKey = await secretFile();

test('a join token cannot be used after a key rotation', async () => {
  const oldToken = await cluster.createJoinToken(FLEET_TOKEN);
  await restartServers(cluster, ['--cluster-key-file', cluster.keyFile, '--other-cluster-key-file', leakedKey]);
  assert.match((await cluster.cli('join-token', 'list')).out, / active /);

  await restartServers(cluster, ['--cluster-key-file', leakedKey]);

  assert.match((await cluster.cli('join-token', 'list')).out, / expired \(earlier key\) /);
  const pin = (await carillon(['cluster', 'ca', '--pin', leakedKey])).out.trim();
  const { error } = await refusedAgent(cluster, 'a0', '--join-token', oldToken.slice(0, -64) + pin);
  assert.match(error, /has expired with an earlier cluster key/);
});

test('nobody can use a token, session, identity or webhook secret that was issued before the recovery from a leaked key', async (t) => {
  const publicUrl = 'http://127.0.0.1:3799';
  const provider = await startIdentityProvider(publicUrl);
  t.after(() => provider.stop());
  const ssoFile = await secretFile(JSON.stringify({ oidc: provider.settings, roles: ROLE_MAPPINGS }));
  const sso = ['--sso-file', ssoFile, '--public-url', publicUrl];
  await restartServers(cluster, ['--cluster-key-file', leakedKey, ...sso]);
  const { url, flow } = (await cluster.call('POST', '/v1/sign-in/start', { body: {} })).body;
  const response = (await authorize(String(url), 'ann')).search;
  const session = String(
    (await cluster.call('POST', '/v1/sign-in/finish', { body: { flow, response } })).body['token'],
  );
  const created = await cluster.call('POST', '/v1/tokens/planted', { body: { role: 'admin' }, status: 201 });
  const attackerToken = String(created.body['token']);
  const tokenFile = await secretFile(await cluster.createJoinToken(FLEET_TOKEN));
  const agent = await cluster.startAgent('web', ['--join-token-file', tokenFile]);
  await cluster.call('PUT', '/v1/secrets/hook', { body: { value: 'stored-secret' } });
  for (const [name, secret] of Object.entries({ stored: 'secret:hook', literal: 'literal-secret' }))
    await cluster.cli('job', 'put', '--name', name, '--webhook-secret', secret, '--command', 'true');
  const status = async (method: string, path: string, bearer: string) =>
    (await cluster.servers.get('s1')?.call(method, path, { headers: { Authorization: `Bearer ${bearer}` } }))?.status;
  const statuses = () =>
    Promise.all([
      ...[attackerToken, session].map((bearer) => status('GET', '/v1/tokens', bearer)),
      ...['stored', 'literal'].map((job) => status('POST', `/v1/hooks/${job}`, `${job}-secret`)),
    ]);
  const command = ['cluster', 'revoke-credentials'];
  assert.match((await cluster.cli(...command)).error, /nothing was revoked: add --yes/);
  assert.match(
    (await cluster.cli(...command, '--yes', '--token-file', await secretFile(attackerToken))).error,
    /revoke itself/,
  );
  assert.deepEqual(await statuses(), [200, 200, 202, 202]);

  await restartServers(cluster, ['--cluster-key-file', await secretFile(), ...sso]);
  const { out, error } = await cluster.cli(...command, '--yes');

  assert.match(out, /tokens: 1, join tokens: 2, agent identities: 1\n.*: literal\n.*: hook\n$/, error);
  assert.deepEqual(await statuses(), [401, 401, 404, 404]);
  assert.deepEqual((await cluster.call('GET', '/v1/join-tokens')).items, []);
  assert.match((await cluster.cli('secret', 'list')).out, /^hook .* earlier {2}/m);
  await writeFile(tokenFile, await cluster.createJoinToken(FLEET_TOKEN));
  await until('the agent is refused', async () => /ID has been revoked/.exec(agent.log()) ?? undefined, 90_000);

  await agent.stop('SIGKILL');
  cluster.wipe('web');
  await cluster.startAgent('web', ['--join-token-file', tokenFile]);
  await cluster.call('PUT', '/v1/secrets/hook', { body: { value: 'changed-secret' } });
  await until(
    'the old node is gone',
    async () =>
      (await cluster.call('GET', '/v1/members')).items.every((node) => node['credential'] !== 'revoked') || undefined,
    90_000,
  );
  await untilWorking(cluster, 'web');
  assert.equal(await status('POST', '/v1/hooks/stored', 'changed-secret'), 202);
});
