/** What Prometheus sees of an encrypted cluster, with a metrics token. The tests share the cluster, and run in order. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'node:tls';
import { startForAgents } from '../helpers/agent-identities.ts';
import { alertCounters } from '../helpers/alert-counters.ts';
import { secretFile } from '../helpers/cluster.ts';
import { carillon, type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';

const cluster = await startForAgents(3);
const flags = ['--job-metrics', '10', '--backup-dir', await temporaryDirectory()];
flags.push('--public-url', 'https://ui.example.com', '--tls-names', 'lb.example.com');
for (const name of ['s1', 's2', 's3']) await cluster.restart(name, flags);
const created = await cluster.call('POST', '/v1/tokens/prometheus', { body: { role: 'metrics' }, status: 201 });
const token = String(created.body['token']);
const headers = { Authorization: `Bearer ${token}` };
const agentFlags = ['--http-addr', '127.0.0.1:0', '--api-token-file', await secretFile(token)];
const agent = await cluster.startAgent('a1', ['--join-token', await cluster.createJoinToken(), ...agentFlags]);

async function scrape(node: DevNode): Promise<string[]> {
  const { status, text } = await node.call('GET', '/metrics', { headers });
  assert.equal(status, 200, text);
  return text.split('\n').filter((line) => !line.startsWith('#'));
}

/** Waits until `count` series match across all servers, and returns the server of each. */
function untilSeries(pattern: RegExp, count: number): Promise<string[]> {
  return until(
    `${count} series match ${pattern}`,
    async () => {
      const names: string[] = [];
      for (const [name, server] of cluster.servers)
        for (const line of await scrape(server)) if (pattern.test(line)) names.push(name);
      return names.length === count ? names : undefined;
    },
    90_000,
  );
}

test('new servers export every counter that an alert uses, initialised to 0', async () => {
  for (const server of cluster.servers.values()) {
    const lines = await scrape(server);

    for (const { alert, metric, label } of alertCounters()) {
      const counterLines = lines.filter((line) => line.startsWith(metric) && line.includes(label));
      assert.ok(
        counterLines.length > 0 && counterLines.every((line) => line.endsWith(' 0')),
        `${alert}: ${counterLines.join()}`,
      );
    }
  }
});

test('server certificates are valid for the hosts in `public-url` and `tls-names`, over HTTPS and NATS', async () => {
  const ca = (await carillon(['cluster', 'ca', cluster.keyFile])).out;
  const handshake = async (url: string, servername: string): Promise<void> => {
    const socket = createConnection(Number(new URL(url).port), '127.0.0.1');
    // NATS sends its INFO line before TLS starts.
    await once(socket, url.startsWith('nats:') ? 'data' : 'connect');
    const secure = connect({ socket, ca, servername });
    await once(secure, 'secureConnect').finally(() => secure.destroy());
  };

  for (const url of [cluster.node('s1').url, `nats://${cluster.peers[0]}`]) {
    for (const name of ['ui.example.com', 'lb.example.com']) await handshake(url, name);
    await assert.rejects(handshake(url, 'other.example.com'), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
  }
});

test('an agent with a per-agent identity serves /metrics only with the token from its local token file', async () => {
  assert.ok((await scrape(agent)).some((line) => line.startsWith('process_start_time_seconds ')));
  assert.equal((await agent.call('GET', '/metrics')).status, 401);
  assert.equal((await agent.call('GET', '/v1/jobs', { headers })).status, 404);
});

test('job metric series move to a new leader, and disappear when the job is deleted', async () => {
  const leaderSeries =
    /^carillon_(job_status.*"отчёт".*"failed"|queue_paused.*"mail"|node_up.*"a1"|backup_late_seconds)/;
  await cluster.untilAlive('a1');
  await cluster.call('PUT', '/v1/queues/mail');
  await cluster.call('POST', '/v1/jobs', {
    body: { name: 'отчёт', command: 'false', schedule: '@manually' },
    status: 201,
  });
  await cluster.call('POST', encodeURI('/v1/jobs/отчёт/run'));
  const [formerLeader] = await untilSeries(leaderSeries, 4);

  await cluster.call('POST', '/v1/cluster/transfer');
  await until(
    'only the new leader exports them',
    async () => (await untilSeries(leaderSeries, 4)).every((name) => name !== formerLeader) || undefined,
  );

  for (const name of ['отчёт', 'mail']) await cluster.call('DELETE', encodeURI(`/v1/jobs/${name}`));
  await untilSeries(/job_name=/, 0);
});

test('a metrics token keeps its role through a backup and a restore', async () => {
  const file = join(await temporaryDirectory(), 'backup.jsonl.gz');
  const url = cluster.servers.get('s1')?.url.replace('https:', 'http:') ?? '';
  const backup = await carillon(['backup', file, '--url', url], { CARILLON_TOKEN: cluster.token });
  assert.equal(backup.code, 0, backup.error);
  const node = await startDevNode();

  const restore = await node.cli('restore', file);

  assert.equal(restore.code, 0, restore.error);
  await scrape(node);
  assert.equal((await node.call('GET', '/v1/jobs', { headers })).status, 403);
  await node.stop();
});

test('a revoked agent has no metric series, so that no alert asks to restart it', async () => {
  await agent.stop('SIGKILL');
  await untilSeries(/^carillon_node_up.*"a1".* 0$/, 1);

  await cluster.call('POST', '/v1/nodes/a1/revoke');

  await untilSeries(/^carillon_node_up.*"a1"/, 0);
});

test('a metrics token works without a leader, also on a restarted server', async () => {
  for (const name of ['s2', 's3']) await cluster.stop(name, 'SIGKILL');
  await untilSeries(/^carillon_raft_leader 0$/, 1);
  await untilSeries(/^carillon_node_up/, 0);

  await cluster.stop('s1', 'SIGKILL');
  await cluster.startServer('s1', flags);

  await untilSeries(/^carillon_raft_leader 0$/, 1);
  await cluster.stop('s1', 'SIGKILL');
});
