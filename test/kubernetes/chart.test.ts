/** A Helm release on a real API server, whose pods run according to their specs. */
import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { after, before, test } from 'node:test';
import { carillon, MAIN_COMMAND, until } from '../helpers/dev-node.ts';
import { findNatsServer } from '../helpers/nats-server.ts';
import { installChart } from './chart.ts';
import { type KubernetesCluster, startKubernetes } from './kubernetes-cluster.ts';

const NAMESPACE = '/api/v1/namespaces/shop';
let cluster: KubernetesCluster;
before(async () => {
  cluster = await startKubernetes();
});
after(() => cluster.stop());

test("a Helm release starts, reads environment variables from secrets, and runs Jobs with the chart's permissions", async () => {
  const { api, kubelet } = cluster;
  const path = `${dirname(await findNatsServer())}:${process.env['PATH']}`;
  kubelet.machine.images.set('carillon:', ['env', 'CARILLON_DATA_DIR=/data', ...MAIN_COMMAND]);
  kubelet.machine.names.push('carillon-0.carillon-peers');
  const disk = { capacity: { storage: '10Gi' }, accessModes: ['ReadWriteOnce'], hostPath: { path: '/disk' } };
  await api.call('POST', '/api/v1/persistentvolumes', { metadata: { name: 'disk' }, spec: disk });
  await api.call('POST', '/api/v1/namespaces', { metadata: { name: 'shop' } });
  await api.call('POST', `${NAMESPACE}/secrets`, {
    metadata: { name: 'agents' },
    stringData: { tags: 'my_role=secret' },
  });
  const tags = { valueFrom: { secretKeyRef: { name: 'agents', key: 'tags' } } };

  await installChart(cluster, 'shop', {
    encryption: 'off',
    servers: { replicas: 1, env: { PATH: path } },
    // Both pods have the address of this machine.
    agents: { replicas: 1, env: { CARILLON_TAG: tags, CARILLON_HTTP_ADDR: '127.0.0.1:8081' } },
    kubernetesJobs: { enabled: true },
  });
  const { data } = await api.call<{ readonly data: Readonly<Record<string, string>> }>(
    'GET',
    `${NAMESPACE}/secrets/carillon`,
  );
  const token = Buffer.from(data['api-token'] ?? '', 'base64').toString();
  const cli = (...args: readonly string[]) =>
    carillon(args, { CARILLON_URL: 'http://127.0.0.1:8080', CARILLON_TOKEN: token });
  const job = ['--name', 'hello', '--schedule', '@manually', '--tag', 'my_role=secret:1', '--executor', 'kubernetes'];
  const config = ['--executor-config', 'image=busybox', '--executor-config', `command=sh -c 'echo "$CARILLON_JOB"'`];
  await until(
    'the job is saved',
    async () => ((await cli('job', 'put', ...job, ...config)).code === 0 ? true : undefined),
    120_000,
  );
  await until(
    'the agent has joined',
    async () => ((await cli('node', 'list')).out.includes('carillon-agent') ? true : undefined),
    60_000,
  );
  const run = await cli('job', 'run', 'hello');

  assert.equal(run.code, 0, `${run.out}${run.error}`);
  assert.match(run.out, /^hello$/m);
});
